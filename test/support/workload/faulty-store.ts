import { EventEmitter } from 'node:events';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { GrpcCode } from '../../../src/base/errors.js';
import {
  KV,
  Lease,
  Maintenance,
  type RangeRequest,
  type TxnRequest,
  Watch,
} from '../../../src/proto/generated/etcdserverpb.js';
import type { Event, KeyValue } from '../../../src/proto/generated/mvccpb.js';
import type { Init } from '../../../src/proto/wire.js';
import type { Method } from '../etcd-client.js';
import { BidirectionalStream, GrpcError } from '../grpc.js';
import { turns } from '../wait.js';

const EMPTY = Buffer.alloc(0);
/** Of so many writes, one is lost on its way, one is applied late, and one loses its answer. */
const WRITES_PER_TROUBLE = 25;

/**
 * The little of etcd that the workload uses, in memory, with one planted bug or none. Each `this.#has(…)` is a bug.
 * Without one it is a correct store behind a bad network.
 */
export class FaultyStore {
  readonly #bug: string;
  #events: (Event & { name: string })[] = [];
  #revision = 1;
  #compacted = 0;
  #writes = 0;
  #restarts = 0;
  #late: Init<TxnRequest>[] = [];
  readonly #leases = new Map<bigint, { ttl: number; endMs: number }>();
  readonly #watches = new Set<() => void>();
  #endedLease = 0n;

  constructor(bug: string) {
    this.#bug = bug;
  }

  /** What a `GrpcClient` of member 0 or 1 does. */
  member(number: number) {
    return {
      unary: async (path: string, bytes: Uint8Array): Promise<Buffer> => {
        await turns();
        for (const [id, { endMs }] of this.#leases) if (endMs < performance.now()) this.#end(id);
        try {
          return this.#serve(path, bytes, number);
        } finally {
          for (const notify of this.#watches) notify();
        }
      },
      bidirectional: () => this.#watch(number),
    };
  }

  restart(): void {
    this.#restarts++;
    const granted = { ttl: 3600, endMs: Infinity };
    if (this.#has('loses its last revision')) {
      const lost = this.#revision--;
      this.#events = this.#events.filter(({ kv }) => kv?.modRevision !== lost);
    }
    if (this.#has('loses a compaction')) this.#compacted = 0;
    if (this.#has('compacts by itself')) this.#compacted = this.#revision;
    if (this.#has('loses its leases')) for (const id of this.#leases.keys()) this.#end(id);
    if (this.#has('loses a lease, but not its keys')) this.#leases.clear();
    if (this.#has('brings a lease back')) this.#leases.set(this.#endedLease, granted);
    if (this.#has('invents a lease')) this.#leases.set(1n, granted);
    if (!this.#has('applies a write that an earlier restart had lost')) this.#late = [];
    else if (this.#restarts > 1) for (const request of this.#late.splice(0)) this.#txn(request);
  }

  #has(bug: string): boolean {
    return this.#bug === bug;
  }

  #serve(path: string, bytes: Uint8Array, member: number): Buffer {
    const on = <Request, Response>(
      method: Method<Request, Response> & {
        request: { decode(bytes: Uint8Array): Request };
        response: { encode(message: Init<Response>): Buffer };
      },
      answer: (request: Request) => NoInfer<Init<Response>>,
    ) =>
      path === method.path ? method.response.encode(answer(method.request.decode(bytes))) : null;
    const response =
      on(KV.methods.range, (request) => this.#range(request, member)) ??
      on(KV.methods.txn, (request) => this.#write(request)) ??
      on(KV.methods.put, (requestPut) => this.#write({ success: [{ requestPut }] })) ??
      on(KV.methods.deleteRange, (requestDeleteRange) => {
        const success = this.#has('overlooks the keys of a delete') ? [] : [{ requestDeleteRange }];
        const { header, responses } = this.#write({ success });
        return { header, deleted: responses[0]?.responseDeleteRange?.deleted ?? 0 };
      }) ??
      on(KV.methods.compact, ({ revision }) => {
        if (revision <= this.#compacted) throw new GrpcError(GrpcCode.outOfRange, 'compacted');
        this.#compacted = revision;
        return {};
      }) ??
      on(Maintenance.methods.hashKv, ({ revision }) => ({
        hash:
          (this.#has('has another hash after a restart') ? this.#restarts : 0) +
          (this.#has('has another hash at one member') ? member : 0),
        hashRevision: revision,
        compactRevision: this.#compacted,
      })) ??
      on(Lease.methods.leaseGrant, ({ id, ttl }) => {
        const livesMs = this.#has('ends a lease early') ? ttl / 10 : ttl * 1000;
        this.#leases.set(id, { ttl, endMs: performance.now() + livesMs });
        return { id, ttl };
      }) ??
      on(Lease.methods.leaseKeepAlive, ({ id }) => {
        const lease = this.#leases.get(id);
        if (lease && !this.#has('ignores a renewal') && !this.#has('ends a lease early')) {
          lease.endMs = performance.now() + lease.ttl * 1000;
        }
        return { id, ttl: lease?.ttl ?? 0 };
      }) ??
      on(Lease.methods.leaseRevoke, ({ id }) => {
        this.#end(id);
        return {};
      }) ??
      on(Lease.methods.leaseLeases, () => ({
        leases: [...this.#leases.keys()].map((id) => ({ id })),
      })) ??
      on(Lease.methods.leaseTimeToLive, ({ id }) => {
        const ttl = this.#leases.get(id)?.ttl ?? 0;
        return {
          ttl: ttl === 0 ? -1 : ttl + (this.#has('prolongs a lease') ? 5 : 0),
          grantedTtl: ttl + (this.#has('changes the TTL of a lease') ? 1 : 0),
          keys: this.#has('forgets which keys a lease has')
            ? []
            : this.#of(id).map(({ key }) => key),
        };
      });
    if (response === null) throw new Error(`${path} is not served`);
    return response;
  }

  /** The keys of a range at a revision, in order. */
  #read(start: Uint8Array, end: Uint8Array, revision = this.#revision, keepsDeleted = false) {
    const state = new Map<string, KeyValue>();
    const [from, to] = [`${start}`, `${end}`];
    for (const { type, kv, name: key } of this.#events) {
      if (kv === undefined || kv.modRevision > revision) break;
      if (to === '' ? key !== from : key < from || (to !== '\0' && key >= to)) continue;
      if (type === 0) state.set(key, kv);
      else if (!keepsDeleted) state.delete(key);
    }
    return [...state.values()].sort((a, b) => Buffer.compare(a.key, b.key));
  }

  #of(lease: bigint): KeyValue[] {
    return this.#read(EMPTY, Buffer.of(0)).filter((kv) => kv.lease === lease);
  }

  #range({ key, rangeEnd, revision: past, serializable }: RangeRequest, member: number) {
    if (past > 0 && past < this.#compacted && !this.#has('reads below its compaction')) {
      throw new GrpcError(GrpcCode.outOfRange, 'compacted');
    }
    const old = Math.max(1, this.#revision - (this.#writes % 9));
    const [isOneKey, isRestarted] = [rangeEnd.length === 0, this.#restarts > 0];
    const isStale = this.#has(
      serializable ? 'goes back in serializable reads' : 'reads stale data',
    );
    const header = { revision: isStale && !isRestarted ? old : this.#revision };
    let revision = past || header.revision;
    if (this.#has('reads old values at a new revision') && isOneKey) revision = old;
    if (this.#has('reads the present for the past')) revision = this.#revision;
    const kvs = this.#read(
      key,
      rangeEnd,
      revision,
      isRestarted && this.#has('revives deleted keys'),
    );
    if (isRestarted && this.#has('loses a key at one member') && member === 1) kvs.pop();
    return { header, kvs, count: kvs.length + Number(this.#has('miscounts keys')) };
  }

  #write(request: Init<TxnRequest>) {
    const trouble = ++this.#writes % WRITES_PER_TROUBLE;
    const noAnswer = new GrpcError(GrpcCode.unavailable, 'no answer');
    if (trouble === 5 && !this.#has('applies a write that an earlier restart had lost')) {
      for (const late of this.#late.splice(0)) this.#txn(late);
    }
    if (trouble === 0) this.#late.push(request);
    if (trouble === 0 || trouble === 10) throw noAnswer;
    const answer = this.#txn(request, trouble !== 20);
    const twice = trouble === 20 ? 'applies an unanswered write twice' : 'applies a write twice';
    if (this.#has(twice)) this.#txn(request);
    if (trouble === 20) throw noAnswer;
    if (answer.isRefused) throw new GrpcError(GrpcCode.notFound, 'requested lease not found');
    if (this.#has('refuses a valid write')) throw new GrpcError(GrpcCode.invalidArgument, 'no');
    return answer;
  }

  #txn(message: Init<TxnRequest>, isAnswered = false) {
    const { request: codec } = KV.methods.txn;
    const { compare, success, failure } = codec.decode(codec.encode(message));
    const holds = compare.every(
      ({ key, value }) => `${this.#read(key, EMPTY)[0]?.value}` === `${value}`,
    );
    const succeeded = holds
      ? compare.length === 0 || !this.#has('fails a compare that holds')
      : this.#has('ignores a compare');
    const leases = success.flatMap(({ requestPut }) => requestPut?.lease || []);
    const isRefused =
      leases.some((id) => !this.#leases.has(id)) && !this.#has('attaches a key to an ended lease');
    const changes = new Map<string, Partial<KeyValue> | undefined>();
    const branch = succeeded || this.#has('writes after a failed compare') ? success : failure;
    const responses = branch.map(({ requestPut: put, requestDeleteRange, requestRange }) => {
      if (put) changes.set(`${put.key}`, { value: put.value, lease: put.lease });
      const { key = EMPTY, rangeEnd = EMPTY } = requestDeleteRange ?? requestRange ?? {};
      const kvs = this.#read(key, rangeEnd).filter((kv) => !changes.has(`${kv.key}`));
      if (!requestDeleteRange) return { responseRange: { kvs } };
      for (const kv of kvs) changes.set(`${kv.key}`, undefined);
      return { responseDeleteRange: { deleted: kvs.length } };
    });
    const isHalved = this.#has(
      isAnswered ? 'applies half a transaction' : 'applies half of an unanswered transaction',
    );
    if (!isRefused || (isAnswered && this.#has('applies a write that it refuses'))) {
      this.#commit([...changes].slice(0, isHalved ? 1 : undefined));
    }
    const header = { revision: this.#revision };
    if (this.#revision % 30 === 0) {
      if (this.#has('invents a write')) this.#commit([['register/0', { value: Buffer.from('?') }]]);
      if (this.#has('invents a delete')) this.#commit([['register/0', undefined]]);
      if (this.#has('skips a revision')) this.#revision++;
      if (this.#has('uses a revision twice')) this.#revision--;
      if (this.#has('drops an acknowledged write')) header.revision++;
    }
    return { header, succeeded, responses, isRefused };
  }

  #commit(changes: readonly [key: string, put: Partial<KeyValue> | undefined][]): void {
    const modRevision = this.#revision + 1;
    for (const [name, put] of changes) {
      const key = Buffer.from(name);
      const [prevKv] = this.#read(key, EMPTY);
      if (!put && !prevKv) continue;
      const version = (prevKv?.version ?? 0) + (this.#has('miscounts versions') ? 2 : 1);
      const createRevision = prevKv?.createRevision ?? modRevision;
      const kv = { key, modRevision, value: EMPTY, lease: 0n, version, createRevision, ...put };
      if (this.#has('drops the lease of a put')) kv.lease = 0n;
      if (this.#has('damages a large value') && kv.value.length > 10_000) {
        kv.value = Buffer.from(kv.value).fill('!', 9000, 9001);
      }
      this.#events.push({ type: put ? 0 : 1, kv, prevKv, name });
      this.#revision = modRevision;
    }
  }

  #end(id: bigint): void {
    const keys = this.#of(id).slice(this.#has('leaves a key of an ended lease') ? 1 : 0);
    this.#commit(keys.map(({ key }) => [`${key}`, undefined]));
    this.#leases.delete(id);
    this.#endedLease = id;
  }

  #watch(member: number): BidirectionalStream {
    const { request, response } = Watch.methods.watch;
    const call = new EventEmitter();
    const send = (message: Parameters<typeof response.encode>[0]) =>
      void setImmediate(() => call.emit('data', response.encode(message)));
    let [sent, wantsPrevKv] = [0, false];
    const notify = (): void => {
      let events = this.#events.slice(sent);
      if (events.length === 0) return;
      sent += events.length;
      const isHit = sent % 20 === 0;
      if (isHit && this.#has('misses an event')) return;
      if (isHit && this.#has('repeats an event')) send({ events });
      if (isHit && this.#has('reports progress ahead of its events')) {
        send({ header: { revision: this.#revision } });
      }
      if (isHit && this.#has('cancels a watch')) send({ canceled: true });
      if (this.#has('reorders events')) events.reverse();
      if (this.#has('has another history at one member') && member === 1 && this.#restarts > 0) {
        events = events.map(({ kv, ...rest }) => ({ ...rest, kv: kv && { ...kv, value: kv.key } }));
      }
      const hasPrevKv = wantsPrevKv && !this.#has('omits prev_kv');
      send({
        events: events.map((event) => (hasPrevKv ? event : { ...event, prevKv: undefined })),
      });
    };
    const write = (bytes: Buffer): void => {
      const { startRevision, prevKv = false } = request.decode(bytes).createRequest ?? {};
      if (startRevision === undefined) return;
      if (startRevision < this.#compacted) {
        send({ canceled: true, compactRevision: this.#compacted });
        return;
      }
      sent = this.#events.filter(({ kv }) => (kv?.modRevision ?? 0) < startRevision).length;
      wantsPrevKv = prevKv;
      this.#watches.add(notify);
      notify();
    };
    Object.assign(call, { write, cancel: () => this.#watches.delete(notify) });
    return new BidirectionalStream(call as ClientDuplexStream<Buffer, Buffer>);
  }
}
