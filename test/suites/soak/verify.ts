/** Compares a member with the model. No write may be in progress, but leases may expire. */
import assert from 'node:assert/strict';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import type { KeyValue } from '../../../src/proto/generated/mvccpb.js';
import { type EtcdClient, prefixEnd } from '../../support/etcd-client.js';
import { GrpcError } from '../../support/grpc.js';
import { MIB } from './limits.js';
import { bytesOf, type Entry, type Lease, type Model } from './model.js';

const PAGE_KEYS = 10_000;
const PAGE_BYTES = 2 * MIB;

/** The keys of expired leases leave the model. Without `hasValues`, a key's revision stands for its value and lease. */
export async function verify(client: EtcdClient, model: Model, hasValues: boolean): Promise<void> {
  const revision = (await client.range('none')).header?.revision ?? 0;
  assert.ok(revision >= model.revision, `revision ${model.revision} is lost; it is ${revision}`);
  const nowMs = performance.now();
  const missing = new Map(model.entries);
  const livingLeases = new Set<Lease | undefined>();
  for await (const page of pagesOf(client, model, revision, hasValues)) {
    for (const { key: keyBytes, modRevision, lease, value } of page) {
      const key = Buffer.from(keyBytes).toString();
      const entry = missing.get(key);
      if (entry === undefined) assert.fail(`the deleted key ${key} is back, of ${modRevision}`);
      if (modRevision !== entry.modRevision) {
        assert.fail(`${key} has revision ${modRevision} instead of ${entry.modRevision}`);
      }
      if (hasValues && lease !== (entry.lease?.id ?? 0n)) assert.fail(`${key} has the wrong lease`);
      if (hasValues && !bytesOf(entry).equals(value)) assert.fail(`${key} has the wrong value`);
      livingLeases.add(entry.lease);
      missing.delete(key);
    }
  }
  const hasExpired = ({ lease }: Entry): boolean =>
    lease !== undefined && lease.earliestEndMs <= nowMs && !livingLeases.has(lease);
  const lost = [...missing.values()].filter((entry) => !hasExpired(entry));
  assert.ok(lost.length === 0, `${lost.length} acknowledged keys are lost, first ${lost[0]?.key}`);
  model.delete([...missing.values()], revision);
  const compacted = model.compacted.revision;
  assert.ok(await isCompacted(client, compacted), `the compaction at ${compacted} is lost`);
}

export async function isCompacted(client: EtcdClient, revision: number): Promise<boolean> {
  if (revision <= 1) return true;
  try {
    await client.call(KV.methods.range, { key: Buffer.from('none'), revision: revision - 1 });
    return false;
  } catch (error) {
    if (error instanceof GrpcError && error.details.includes('has been compacted')) return true;
    throw error;
  }
}

/** The model says where the pages end, so each is small, and none makes the member count the rest. */
async function* pagesOf(
  client: EtcdClient,
  model: Model,
  revision: number,
  hasValues: boolean,
): AsyncGenerator<KeyValue[]> {
  const ends: Buffer[] = [];
  let [keys, sizeBytes] = [0, 0];
  for (const key of [...model.entries.keys()].sort()) {
    if (hasValues) sizeBytes += model.entries.get(key)?.sizeBytes ?? 0;
    if (++keys < PAGE_KEYS && sizeBytes < PAGE_BYTES) continue;
    ends.push(Buffer.from(key));
    [keys, sizeBytes] = [0, 0];
  }
  let key: Buffer = Buffer.from([0]);
  for (const rangeEnd of [...ends, prefixEnd('')]) {
    const request = { key, rangeEnd, revision, keysOnly: !hasValues };
    yield (await client.call(KV.methods.range, request)).kvs;
    key = rangeEnd;
  }
}
