import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { KeyValue } from '../../src/proto/generated/mvccpb.js';
import type { EtcdClient } from '../support/etcd-client.js';
import { sized } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import { untilSaved } from './saved.js';

/** A write as its client knows it; without a revision nobody knows what became of it. */
export interface Write {
  readonly key: string;
  readonly value: string;
  readonly revision: number | undefined;
  readonly sentMs: number;
  /** When the test saw it in the backup, if it has looked. */
  savedMs?: number;
}

/** Writes to a key of its own until the member is gone. */
export async function writeUntilGone(
  client: EtcdClient,
  key: string,
  history: Write[],
  pauseMs = sized({ quick: 40, full: 0 }),
): Promise<void> {
  for (let count = 0; ; count++) {
    const value = `${count} ${'x'.repeat(count % 500)}`;
    if (pauseMs > 0) await delay(pauseMs);
    const sentMs = Date.now();
    try {
      const revision = await client.put(key, value);
      history.push({ key, value, revision, sentMs });
    } catch {
      history.push({ key, value, revision: undefined, sentMs });
      return;
    }
  }
}

/** Waits until the backup has a write that is yet to be sent, and notes that. Returns the time. */
export async function untilNextSaved(
  url: string,
  history: readonly Write[],
  variables: NodeJS.ProcessEnv = {},
): Promise<number> {
  const startMs = Date.now();
  const write = await waitUntil('a write', () =>
    history.find(({ sentMs, revision }) => sentMs > startMs && revision !== undefined),
  );
  await untilSaved(url, write.revision ?? assert.fail(), undefined, variables);
  write.savedMs = Date.now();
  return write.savedMs;
}

/**
 * The state of a time has all that was saved by then, and nothing that was sent later. How soon a
 * write is saved depends on the machine: backup.slow.test.ts shows that in virtual time.
 */
export function assertOfTime(history: readonly Write[], restored: number, unixMs: number): void {
  const saved = history.filter(({ savedMs = Infinity }) => savedMs <= unixMs);
  assert.notEqual(saved.length, 0, 'nothing is known of that time');
  const missing = saved.find(({ revision = 0 }) => revision > restored);
  assert.equal(missing, undefined, 'a write from before that time is missing');
  const later = history.find(
    ({ sentMs, revision = Infinity }) => sentMs > unixMs && revision <= restored,
  );
  assert.equal(later, undefined, 'a write from after that time is there');
}

/** What was restored must be what the writers know of that revision. */
export function assertAsKnown(
  kvs: readonly Pick<KeyValue, 'key' | 'value'>[],
  history: readonly Write[],
  restored: number,
): void {
  const found = new Map(kvs.map(({ key, value }) => [key.toString(), value.toString()]));
  for (const key of new Set(history.map((known) => known.key))) {
    const writes = history.filter((known) => known.key === key);
    const expected = writes.findLast(({ revision = Infinity }) => revision <= restored);
    const inDoubt = writes.find(({ revision }) => revision === undefined);
    const value = found.get(key);
    const isKnown = value === expected?.value || (value !== undefined && value === inDoubt?.value);
    assert.ok(isKnown, `${key} at revision ${restored}: ${value?.slice(0, 10)}`);
  }
}
