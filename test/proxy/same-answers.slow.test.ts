import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { generateProgram, type Theme } from '../compat/differential/generate.js';
import { putsBesideFromKeyDelete } from '../compat/differential/generate-txn.js';
import {
  capabilitiesOf,
  type isKnownDifference,
} from '../compat/differential/known-differences.js';
import { type Difference, ServerPair } from '../compat/differential/pair.js';
import type { Step } from '../compat/differential/program.js';
import type { PlainValue } from '../compat/differential/schema.js';
import { type Program as Executable, etcdVersion, serverUnderTest } from '../support/programs.js';
import { sized } from '../support/size.js';

const PROGRAMS = Number(process.env.KVORUM_PROXY_PROGRAMS ?? sized({ quick: 2, full: 16 }));
const FIRST_SEED = Number(process.env.KVORUM_TEST_SEED ?? '1');

/** Themes to run, separated by commas. */
const THEMES = (process.env.KVORUM_DIFFERENTIAL_THEMES?.split(',') ?? [
  'kv',
  'txn',
  'lease',
  'watch',
  'stream',
  'maintenance',
  'cluster',
  'auth',
  'users',
]) as Theme[];

for (const [round, namespace] of ['', 'tenant/'].entries()) {
  /** Each has programs of its own: what does not depend on the namespace is shown by all of them. */
  const firstSeed = FIRST_SEED + round * PROGRAMS;
  // Users have rights to keys as members know them, and hashes are made of those.
  const isDifferent = (theme: Theme): boolean => theme === 'users' || theme === 'maintenance';
  const themes = THEMES.filter((theme) => namespace === '' || !isDifferent(theme));
  const what = namespace === '' ? 'a proxy' : 'a proxy with a namespace';
  test(`random programs get the same answers through ${what} as from the member`, async () => {
    const member = serverUnderTest();
    const capabilities = capabilitiesOf(etcdVersion(member), etcdVersion(member));
    const pair = await ServerPair.start(behindProxy(member, namespace), member, isKnown);
    try {
      for (let seed = firstSeed; seed < firstSeed + PROGRAMS; seed++) {
        const program = generateProgram(seed, capabilities, themes);
        const steps = program.steps.filter((step) => namespace === '' || !isTakenOtherwise(step));
        const run = () => pair.run({ ...program, steps });
        // On a busy machine one of the two may answer too late; a true difference is there again.
        const difference = (await run()) && (await run());
        assert.ok(difference === undefined, describe(seed, difference));
      }
    } finally {
      await pair.close();
    }
  });
}

/**
 * Members find out that a key is put and deleted in one transaction, but not where the deletion has no end.
 * In a namespace it has one.
 */
function isTakenOtherwise(step: Step): boolean {
  return step.do === 'call' && step.method === 'Txn' && putsBesideFromKeyDelete(step.request);
}

/**
 * A proxy does not know the newest revision when a watch is cancelled; nobody needs it there. And members tell no
 * progress between the making of a watch and the next write: of a watch that is shared, the proxy knows it before.
 */
const isKnown: typeof isKnownDifference = (_versions, step, tested, expected) => {
  if (step?.do === 'progress' && expected.progress === 'none') return true;
  return isDeepStrictEqual(withoutCancelRevisions(tested), withoutCancelRevisions(expected));
};

function withoutCancelRevisions(value: PlainValue): PlainValue {
  if (typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map(withoutCancelRevisions);
  const { header, ...rest } = value;
  const kept = value.canceled === true || header === undefined ? rest : value;
  return Object.fromEntries(
    Object.entries(kept).map(([name, item]) => [name, withoutCancelRevisions(item)]),
  );
}

/** A member that is reached through a proxy, as a program that is started like a member. */
function behindProxy(member: Executable, namespace: string): Executable {
  const launcher = join(import.meta.dirname, 'support', 'member-behind-proxy.js');
  return {
    command: process.execPath,
    leadingArguments: [launcher, namespace],
    label: `${member.label} behind a proxy`,
  };
}

function describe(seed: number, difference: Difference | undefined): string {
  const { position, step, tested, expected } = difference ?? {};
  return [`seed ${seed}, step ${position}`, step, tested, expected]
    .map((part) => JSON.stringify(part))
    .join('\n');
}
