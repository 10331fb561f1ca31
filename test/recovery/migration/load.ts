import { type Random, seededRandom } from '../../../src/base/random.js';
import { Permission_Type } from '../../../src/proto/generated/authpb.js';
import {
  AlarmRequest_AlarmAction,
  AlarmType,
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
} from '../../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { GrpcError } from '../../support/grpc.js';
import type { Member } from '../../support/member.js';

export interface LoadOptions {
  readonly address: string;
  readonly random: Random;
  readonly clients: number;
  /** How many calls until {@link Load.enough} resolves. */
  readonly calls: number;
  /** Of a thousand puts so many have a value of two megabytes: then the log needs several segments. */
  readonly largePerMille: number;
}

const LARGE_BYTES = 2_000_000;

/** Clients at work, until their server ends. */
export interface Load {
  /** Resolves after so many calls; the clients go on. */
  readonly enough: Promise<void>;
  /** Resolves when the server is gone, to the newest revision that was answered. */
  readonly ended: Promise<number>;
}

/** Puts, deletions, transactions, leases, users, roles, compactions, alarms and a learner, in a random order. */
export function startLoad(options: LoadOptions): Load {
  const { address, clients, calls } = options;
  let done = 0;
  let newest = 0;
  let reached = (): void => {};
  const enough = new Promise<void>((resolve) => {
    reached = resolve;
  });
  const work = async (): Promise<void> => {
    const client = new EtcdClient(address);
    try {
      for (;;) {
        newest = Math.max(newest, await callSomething(client, options, newest));
        if (++done === calls) reached();
      }
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
    } finally {
      client.close();
    }
  };
  const workers = Array.from({ length: clients }, work);
  return { enough, ended: Promise.all(workers).then(() => newest) };
}

/** Kills a member in the middle of writes; resolves to the newest revision that it has answered. */
export async function killAtWork(
  member: Member,
  random: Random,
  amount: Pick<LoadOptions, 'calls' | 'largePerMille'>,
): Promise<number> {
  const address = member.clientAddress;
  const load = startLoad({ address, random, clients: 8, ...amount });
  await load.enough;
  await member.kill();
  return load.ended;
}

/** As many as a request may have. */
const FILL_KEYS_PER_REQUEST = 100;
const FILL_REQUESTS_AT_ONCE = 4;

/** Puts new keys of which nothing else is known, quickly. */
export async function fill(member: Member, keys: number, valueBytes = 256): Promise<void> {
  const client = new EtcdClient(member.clientAddress);
  // Nothing that a database could compress.
  const pool = seededRandom(1).bytes(1_000_000 + valueBytes);
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < keys) {
      const first = next;
      next += FILL_KEYS_PER_REQUEST;
      const success = Array.from({ length: FILL_KEYS_PER_REQUEST }, (_, at) => {
        const offset = ((first + at) * 7919) % 1_000_000;
        const value = pool.subarray(offset, offset + valueBytes);
        return { requestPut: { key: Buffer.from(`/filled/${first + at}`), value } };
      });
      await client.call(KV.methods.txn, { success });
    }
  };
  await Promise.all(Array.from({ length: FILL_REQUESTS_AT_ONCE }, work));
  client.close();
}

/** Takes back all alarms, which refuse writes, and puts so many keys. */
export async function writeAgain(member: Member, count: number): Promise<void> {
  const client = new EtcdClient(member.clientAddress);
  const { alarms } = await client.call(Maintenance.methods.alarm, {});
  const action = AlarmRequest_AlarmAction.DEACTIVATE;
  for (const alarm of alarms) await client.call(Maintenance.methods.alarm, { ...alarm, action });
  const puts = Array.from({ length: count }, (_, at) => client.put(`/later/${at}`, 'value'));
  await Promise.all(puts);
  client.close();
}

/** One call, to the revision in its answer. Throws GrpcError when the server is gone. */
async function callSomething(
  client: EtcdClient,
  { random, largePerMille }: LoadOptions,
  newest: number,
): Promise<number> {
  const isLarge = random.below(1000) < largePerMille;
  const name = `name-${random.below(10)}`;
  // What fills the log need not fill the store as well.
  const key = Buffer.from(
    isLarge ? 'large' : `/directory-${random.below(5)}/key-${random.below(50)}`,
  );
  const value = isLarge ? Buffer.alloc(LARGE_BYTES, 1) : random.bytes(1 + random.below(300));
  const id = BigInt(1 + random.below(20));
  const kind = random.below(100);
  const alarmKind = random.below(1000);
  const call = (): Promise<{ header: { revision: number } | undefined }> => {
    if (alarmKind < 20) {
      const { ACTIVATE, DEACTIVATE } = AlarmRequest_AlarmAction;
      const action = alarmKind < 2 ? ACTIVATE : DEACTIVATE;
      const request = { action, memberId: (id % 2n) + 1n, alarm: AlarmType.NOSPACE };
      return client.call(Maintenance.methods.alarm, request);
    }
    if (isLarge || kind < 46) return client.call(KV.methods.put, { key, value });
    if (kind < 60) return client.call(KV.methods.put, { key, value, lease: id });
    if (kind < 70) return client.call(KV.methods.deleteRange, { key });
    if (kind < 80) {
      const put = { requestPut: { key, value } };
      const remove = { requestDeleteRange: { key: Buffer.concat([key, Buffer.from('0')]) } };
      return client.call(KV.methods.txn, { success: [put, remove] });
    }
    if (kind < 86) return client.call(Lease.methods.leaseGrant, { id, ttl: 100_000 + kind });
    if (kind < 88) return client.call(Lease.methods.leaseRevoke, { id });
    if (kind < 90) return client.call(KV.methods.compact, { revision: newest - random.below(50) });
    if (kind < 92) return client.call(Auth.methods.roleAdd, { name });
    if (kind < 95) {
      const permType = random.below(2) === 0 ? Permission_Type.READ : Permission_Type.WRITE;
      const perm = { permType, key, rangeEnd: Buffer.alloc(0) };
      return client.call(Auth.methods.roleGrantPermission, { name, perm });
    }
    if (kind < 96)
      return client.call(Auth.methods.userAdd, { name, options: { noPassword: true } });
    if (kind < 98) return client.call(Auth.methods.userGrantRole, { user: name, role: name });
    if (kind < 99) return client.call(Auth.methods.userDelete, { name });
    return client.call(Cluster.methods.memberAdd, {
      peerUrls: [`http://127.0.0.1:${1 + random.below(9)}`],
      isLearner: true,
    });
  };
  try {
    return (await call()).header?.revision ?? 0;
  } catch (error) {
    if (error instanceof GrpcError && !isGone(error)) return 0;
    throw error;
  }
}

/** A refusal is an answer as well: of a lease that is not there, or a revision that is compacted. */
function isGone({ code }: GrpcError): boolean {
  return code === UNAVAILABLE || code === CANCELLED || code === INTERNAL;
}

const CANCELLED = 1;
const INTERNAL = 13;
const UNAVAILABLE = 14;
