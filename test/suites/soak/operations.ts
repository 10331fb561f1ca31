import assert from 'node:assert/strict';
import { KV, Lease as Leases, Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../../support/dice.js';
import { type EtcdClient, prefixEnd } from '../../support/etcd-client.js';
import { GrpcError } from '../../support/grpc.js';
import { INDEX_QUOTA_BYTES, MIB, WRITE_BYTES_PER_SECOND } from './limits.js';
import type { SmallMachine } from './machine.js';
import {
  bytesOf,
  type Cost,
  type Entry,
  type Lease,
  type Mark,
  type Model,
  type Put,
} from './model.js';
import { Pacer } from './pacer.js';
import type { Supervisor, Target } from './supervisor.js';
import { isCompacted, verify } from './verify.js';

/** The share of each quota that puts may fill. The rest is for the tombstones of a mass deletion. */
const PUT_SHARE = 0.8;
/** For the soak and its member together. */
const CPU_MS_PER_SECOND = 900;
const PHYSICAL_PERCENT = 25;
const LARGE_DELETION_KEYS = 10_000;
/** LevelDB writes a tombstone to its log, and then to a table. */
const MAX_TOMBSTONE_WRITE_BYTES = 80;

interface OperationsDependencies {
  readonly machine: SmallMachine;
  readonly supervisor: Supervisor;
  readonly model: Model;
  readonly dice: Dice;
}

/** What the load can do. Each operation survives kills, updates the model, and stays within the quotas. */
export class Operations {
  readonly #liveBytes: number;
  readonly #machine: SmallMachine;
  readonly #supervisor: Supervisor;
  readonly #model: Model;
  readonly #dice: Dice;
  readonly #writes = new Pacer(WRITE_BYTES_PER_SECOND, 200);
  readonly #cpu = new Pacer(CPU_MS_PER_SECOND, 2000);
  #tombstoneWriteBytes = MAX_TOMBSTONE_WRITE_BYTES;
  #lastLeaseId = 0n;

  constructor(liveBytes: number, { machine, supervisor, model, dice }: OperationsDependencies) {
    this.#liveBytes = liveBytes;
    this.#machine = machine;
    this.#supervisor = supervisor;
    this.#model = model;
    this.#dice = dice;
  }

  /** What puts can still add without a compaction. */
  get capacity(): Cost {
    const { dataBytes, indexBytes } = this.#model.inUse;
    return {
      dataBytes: PUT_SHARE * this.#liveBytes - dataBytes,
      indexBytes: PUT_SHARE * INDEX_QUOTA_BYTES - indexBytes,
    };
  }

  /** One transaction. It compacts first if the history leaves no space. */
  async put(puts: readonly Put[]): Promise<void> {
    if (!this.#hasSpaceFor(puts)) await this.makeSpace();
    assert.ok(this.#hasSpaceFor(puts), 'the load exceeds its quotas');
    await this.#write(puts);
  }

  async #write(puts: readonly Put[]): Promise<void> {
    const model = this.#model;
    const entries = puts.map((put) => model.prepare(put));
    const success = entries.map((entry) => ({
      requestPut: {
        key: Buffer.from(entry.key),
        value: bytesOf(entry),
        lease: entry.lease?.id ?? 0n,
      },
    }));
    const { key, lease } = puts[0] as Put;
    const mayHaveExpired = (): boolean => performance.now() >= (lease?.earliestEndMs ?? Infinity);
    await this.#supervisor.perform({
      send: async (client) => {
        try {
          const { header } = await client.call(KV.methods.txn, { success });
          model.put(entries, header?.revision ?? 0);
        } catch (error) {
          const isLeaseGone = error instanceof GrpcError && /lease not found/.test(error.details);
          if (!(isLeaseGone && mayHaveExpired())) throw error;
        }
      },
      settle: async (client) => {
        const modRevision = (await client.get(key))?.modRevision ?? 0;
        if (modRevision <= model.revision) return false;
        model.put(entries, modRevision);
        return true;
      },
    });
    const { user, system } = process.cpuUsage();
    await this.#writes.pace(model.writtenBytes);
    await this.#cpu.pace((user + system) / 1000 + this.#machine.cpuMs);
  }

  /** No key below the prefix may have a lease. */
  async deletePrefix(prefix: string): Promise<void> {
    const entries = this.#model.under(prefix);
    if (entries.length === 0) return;
    const remove = (): Promise<void> => this.#delete(prefix, entries);
    if (entries.length < LARGE_DELETION_KEYS) return await remove();
    await this.#during('deletion', async () => {
      const expectedBytes = this.#tombstoneWriteBytes * entries.length;
      const writtenBytes = await this.#supervisor.aimAtWrites(80, expectedBytes, remove);
      if (writtenBytes === undefined) return;
      this.#tombstoneWriteBytes = Math.min(
        writtenBytes / entries.length,
        MAX_TOMBSTONE_WRITE_BYTES,
      );
    });
  }

  #delete(prefix: string, entries: readonly Entry[]): Promise<void> {
    const range = { key: Buffer.from(prefix), rangeEnd: prefixEnd(prefix) };
    return this.#supervisor.perform({
      send: async (client) => {
        const { deleted, header } = await client.call(KV.methods.deleteRange, range);
        assert.equal(deleted, entries.length, `the number of keys below ${prefix}`);
        this.#model.delete(entries, header?.revision ?? 0);
      },
      settle: async (client) => {
        if ((await countOf(client, prefix)) > 0) return false;
        this.#model.delete(entries, this.#model.revision + 1);
        return true;
      },
    });
  }

  async grant(ttl: number): Promise<Lease> {
    const earliestEndMs = performance.now() + 1000 * ttl;
    await this.#supervisor.perform({
      send: async (client) => {
        await client.call(Leases.methods.leaseGrant, { id: ++this.#lastLeaseId, ttl });
      },
    });
    return { id: this.#lastLeaseId, earliestEndMs };
  }

  /** Runs `meanwhile` until all keys below the prefix have expired. They are due at `dueMs`. */
  async awaitExpiry(prefix: string, dueMs: number, meanwhile: () => Promise<void>): Promise<void> {
    while (performance.now() < dueMs) await meanwhile();
    this.#supervisor.aim(50, 1000);
    await this.#during('expiry', () =>
      this.#supervisor.waitFor('the leases to expire', async () => {
        await meanwhile();
        return (await this.#ask((client) => countOf(client, prefix))) === 0;
      }),
    );
    await this.verify(false);
  }

  async compact(mark: Mark = this.#model.mark()): Promise<void> {
    const model = this.#model;
    const { revision } = mark;
    if (revision <= model.compacted.revision) return;
    const physical = this.#dice.chance(PHYSICAL_PERCENT);
    this.#supervisor.aim(10, 300);
    await this.#during('compaction', () =>
      this.#supervisor.perform({
        send: async (client) => {
          await client.call(KV.methods.compact, { revision, physical });
        },
        settle: (client) => isCompacted(client, revision),
      }),
    );
    model.compacted = mark;
  }

  /** Compacts all history, and waits until the quotas have it back. */
  async makeSpace(): Promise<void> {
    // A compaction keeps the tombstones of its own revision.
    await this.#write([{ key: '/compacted', sizeBytes: 1 }]);
    await this.compact();
    const limitBytes = this.#model.inUse.dataBytes + MIB;
    await this.#during('compaction', () =>
      this.#supervisor.waitFor(
        'the compaction to end',
        async () => (await this.readInUseBytes()) <= limitBytes,
      ),
    );
  }

  /** Runs `meanwhile` until the defragmentation has ended, or the member is killed. */
  async defragment(meanwhile: () => Promise<void>): Promise<void> {
    const isInFlight = async (): Promise<boolean> => {
      const response = await fetch(`http://${this.#machine.clientAddress}/metrics`);
      return /^etcd_disk_defrag_inflight 1/m.test(await response.text());
    };
    this.#supervisor.aim(50, 2000);
    await this.#during('defrag', async () => {
      await this.#ask((client) => client.call(Maintenance.methods.defragment, {}));
      await this.#supervisor.waitFor('the defragmentation to end', async () => {
        await meanwhile();
        return !(await this.#ask(isInFlight));
      });
    });
  }

  async readInUseBytes(): Promise<number> {
    return (await this.#ask((client) => client.call(Maintenance.methods.status, {}))).dbSizeInUse;
  }

  verify(hasValues: boolean): Promise<void> {
    return this.#ask((client) => verify(client, this.#model, hasValues));
  }

  #hasSpaceFor(puts: readonly Put[]): boolean {
    const [cost, capacity] = [this.#model.costOf(puts), this.capacity];
    return cost.dataBytes <= capacity.dataBytes && cost.indexBytes <= capacity.indexBytes;
  }

  /** For a request that changes no key. */
  async #ask<Answer>(ask: (client: EtcdClient) => Promise<Answer>): Promise<Answer> {
    let answer: Answer | undefined;
    await this.#supervisor.perform({
      send: async (client) => {
        answer = await ask(client);
      },
    });
    return answer as Answer;
  }

  async #during(activity: Target, work: () => Promise<unknown>): Promise<void> {
    const outer = this.#supervisor.activity;
    if (outer === 'writes') this.#supervisor.activity = activity;
    await work();
    this.#supervisor.activity = outer;
  }
}

async function countOf(client: EtcdClient, prefix: string): Promise<number> {
  const request = { key: Buffer.from(prefix), rangeEnd: prefixEnd(prefix), countOnly: true };
  return (await client.call(KV.methods.range, request)).count;
}
