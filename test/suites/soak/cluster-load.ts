import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import type { ServiceError } from '@grpc/grpc-js';
import { KV, Lease, Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../../support/dice.js';
import type { EtcdClient } from '../../support/etcd-client.js';
import { GrpcError } from '../../support/grpc.js';
import { MIB } from './limits.js';
import { bytesOf, type Entry, Model } from './model.js';
import { Pacer } from './pacer.js';
import { verify } from './verify.js';

const VALUE_BYTES = 60_000;
/** Writers compact when there is this much history, so the data stays level on a machine of any speed. */
const HISTORY_REVISIONS = 100;
const SNAPSHOT_BYTES_PER_SECOND = [MIB, 16 * MIB] as const;
const LEASE = { id: 1n, ttl: 60 };
const CALL = { timeoutMs: 15_000 };

interface Writes {
  readonly key: string;
  acknowledged: number;
  /** A put that has failed may take effect all the same. */
  readonly uncertain: Entry[];
}

/** The requests of the cluster's soak, and what they must have left. A refusal is a `GrpcError`. */
export class ClusterLoad {
  readonly #model = new Model();
  readonly #writes: readonly Writes[];
  readonly #dice: Dice;
  #puts = 0;
  #askedCompaction = 0;

  constructor(liveBytes: number, dice: Dice) {
    const length = Math.floor(liveBytes / VALUE_BYTES);
    this.#writes = Array.from({ length }, (_, index) => ({
      key: `/pods/${index}`,
      acknowledged: 0,
      uncertain: [],
    }));
    this.#dice = dice;
  }

  get isCompactionDue(): boolean {
    return this.#model.revision >= this.#askedCompaction + HISTORY_REVISIONS;
  }

  get hasAllKeys(): boolean {
    return this.#model.entries.size === this.#writes.length;
  }

  /** Scattered updates leave a little that is dead in every region, which makes freeing costly. */
  async put(client: EtcdClient): Promise<void> {
    const count = this.#writes.length;
    const index = this.hasAllKeys ? this.#dice.below(count) : this.#puts++ % count;
    const writes = this.#writes[index] as Writes;
    const { key, uncertain } = writes;
    const entry = this.#model.prepare({ key, sizeBytes: VALUE_BYTES });
    uncertain.push(entry);
    const request = { key: Buffer.from(key), value: bytesOf(entry) };
    const revision = (await client.call(KV.methods.put, request, CALL)).header?.revision ?? 0;
    uncertain.splice(uncertain.indexOf(entry), 1);
    writes.acknowledged++;
    if (revision > this.#revisionOf(key)) this.#model.put([entry], revision);
  }

  async compact(client: EtcdClient): Promise<void> {
    const mark = this.#model.mark();
    this.#askedCompaction = mark.revision;
    await client.call(KV.methods.compact, { revision: mark.revision }, CALL);
    if (mark.revision > this.#model.compacted.revision) this.#model.compacted = mark;
  }

  async read(client: EtcdClient, serializable: boolean): Promise<void> {
    const { key } = this.#dice.oneOf(this.#writes);
    const revision = this.#revisionOf(key);
    const { kvs } = await client.call(
      KV.methods.range,
      { key: Buffer.from(key), serializable },
      CALL,
    );
    assert.ok(serializable || (kvs[0]?.modRevision ?? 0) >= revision, `a read of ${key} is stale`);
  }

  async grant(client: EtcdClient): Promise<void> {
    await client.call(Lease.methods.leaseGrant, LEASE);
  }

  async renew(client: EtcdClient): Promise<void> {
    const { ttl } = await client.call(Lease.methods.leaseKeepAlive, { id: LEASE.id }, CALL);
    assert.ok(ttl > 0, 'the lease has expired');
  }

  /** Reads slowly until `hurry`. The last message is the digest of the others. */
  async readSnapshot(client: EtcdClient, hurry: AbortSignal): Promise<void> {
    const { path, response } = Maintenance.methods.snapshot;
    const pacer = new Pacer(this.#dice.exponential(SNAPSHOT_BYTES_PER_SECOND), 1000);
    const hash = createHash('sha256');
    let last: Uint8Array = Buffer.alloc(0);
    let sizeBytes = 0;
    try {
      for await (const message of client.grpc.serverStream(path, Buffer.alloc(0))) {
        hash.update(last);
        last = response.decode(message).blob;
        sizeBytes += last.length;
        if (!hurry.aborted) await pacer.pace(sizeBytes);
      }
    } catch (error) {
      const { code, details } = error as Partial<ServiceError>;
      throw code === undefined || details === undefined ? error : new GrpcError(code, details);
    }
    assert.ok(hash.digest().equals(last), 'a snapshot has the wrong digest');
  }

  /** No write may be in progress. A key's version counts its puts, so it shows the loss of an overwritten one too. */
  async verify(client: EtcdClient): Promise<void> {
    for (const { key, acknowledged, uncertain } of this.#writes) {
      const stored = await client.get(key);
      assert.ok(stored !== undefined, `${key} is lost`);
      assert.ok(
        stored.version >= acknowledged && stored.version <= acknowledged + uncertain.length,
        `${key} has version ${stored.version} after ${acknowledged} acknowledged and ${uncertain.length} failed puts`,
      );
      if (stored.modRevision <= this.#revisionOf(key)) continue;
      const entry = uncertain.find((entry) => bytesOf(entry).equals(stored.value));
      assert.ok(entry !== undefined, `nobody has written the value of ${key}`);
      this.#model.put([entry], stored.modRevision);
    }
    await verify(client, this.#model, true);
  }

  #revisionOf(key: string): number {
    return this.#model.entries.get(key)?.modRevision ?? 0;
  }
}
