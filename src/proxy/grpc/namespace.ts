import { prefixEnd } from '../../base/prefix-end.js';
import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  KV,
  Lease,
  LeaseTimeToLiveResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  TxnRequest,
  TxnResponse,
} from '../../proto/generated/etcdserverpb.js';
import {
  type BrowseEntry,
  BrowseRequest,
  BrowseResponse,
  FindingsResponse,
  HistoryRequest,
  Inspect,
  RevisionsRequest,
  RevisionsResponse,
  SearchRequest,
  SearchResponse,
  SettingsResponse,
  UsageRequest,
  UsageResponse,
} from '../../proto/generated/kvorumpb.js';
import type { KeyValue } from '../../proto/generated/mvccpb.js';
import {
  CampaignRequest,
  CampaignResponse,
  Election,
  type LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ResignRequest,
} from '../../proto/generated/v3electionpb.js';
import { Lock, LockRequest, LockResponse, UnlockRequest } from '../../proto/generated/v3lockpb.js';
import type { Rewriting } from './relay.js';

/** A key or a range of keys, as in requests. */
interface KeyRange {
  key: Buffer;
  rangeEnd: Buffer;
}

/** As the end of a range: no upper bound. */
const OPEN_END = Buffer.from([0]);

/**
 * Restricts clients to the keys below a prefix (`--namespace`), which they do not see. The prefix is added to
 * the keys in requests and removed from those in responses.
 */
export class Namespace {
  readonly #prefix: Buffer;
  readonly #end: Buffer;

  constructor(prefix: string) {
    this.#prefix = Buffer.from(prefix);
    this.#end = prefixEnd(this.#prefix);
  }

  /** Converts a client's key to the real key. */
  add(key: Buffer): Buffer {
    return Buffer.concat([this.#prefix, key]);
  }

  /** Converts a real key to the client's key. */
  remove(key: Buffer): Buffer {
    return this.#has(key) ? key.subarray(this.#prefix.length) : key;
  }

  addToRange(range: KeyRange): void {
    // A member refuses a range without a key. Adding the prefix would turn it into a valid key.
    if (range.key.length === 0) return;
    range.key = this.add(range.key);
    if (range.rangeEnd.equals(OPEN_END)) range.rangeEnd = this.#end;
    else if (range.rangeEnd.length > 0) range.rangeEnd = this.add(range.rangeEnd);
  }

  removeFrom(record: KeyValue | undefined): void {
    if (record !== undefined) record.key = this.remove(record.key);
  }

  /** The changes to the messages of each method, by its path. */
  rewritings(): ReadonlyMap<string, Rewriting> {
    return new Map([
      ...this.#ofKv(),
      ...this.#ofLease(),
      ...this.#ofLock(),
      ...this.#ofElection(),
      ...this.#ofInspect(),
    ]);
  }

  #has(key: Buffer): boolean {
    const prefix = this.#prefix;
    return (
      key.length >= prefix.length && key.compare(prefix, 0, prefix.length, 0, prefix.length) === 0
    );
  }

  #ofKv(): [string, Rewriting][] {
    const { range, rangeStream, put, deleteRange, txn } = KV.methods;
    const rangeRequest = rewrite(RangeRequest, (request) => this.addToRange(request));
    return [
      [
        range.path,
        {
          request: rangeRequest,
          response: rewrite(RangeResponse, (answer) => this.#range(answer)),
        },
      ],
      [
        rangeStream.path,
        {
          request: rangeRequest,
          response: rewrite(RangeStreamResponse, ({ rangeResponse }) => this.#range(rangeResponse)),
        },
      ],
      [
        put.path,
        {
          request: rewrite(PutRequest, (request) => this.#put(request)),
          response: rewrite(PutResponse, ({ prevKv }) => this.removeFrom(prevKv)),
        },
      ],
      [
        deleteRange.path,
        {
          request: rewrite(DeleteRangeRequest, (request) => this.addToRange(request)),
          response: rewrite(DeleteRangeResponse, (answer) => this.#deleted(answer)),
        },
      ],
      [
        txn.path,
        {
          request: rewrite(TxnRequest, (request) => this.#txn(request)),
          response: rewrite(TxnResponse, (answer) => this.#txnAnswer(answer)),
        },
      ],
    ];
  }

  #put(request: PutRequest): void {
    if (request.key.length > 0) request.key = this.add(request.key);
  }

  #txn(request: TxnRequest): void {
    for (const compare of request.compare) this.addToRange(compare);
    for (const operation of [...request.success, ...request.failure]) {
      const { requestRange, requestPut, requestDeleteRange, requestTxn } = operation;
      if (requestRange !== undefined) this.addToRange(requestRange);
      if (requestPut !== undefined) this.#put(requestPut);
      if (requestDeleteRange !== undefined) this.addToRange(requestDeleteRange);
      if (requestTxn !== undefined) this.#txn(requestTxn);
    }
  }

  #range(answer: RangeResponse | undefined): void {
    for (const record of answer?.kvs ?? []) this.removeFrom(record);
  }

  #deleted({ prevKvs }: DeleteRangeResponse): void {
    for (const record of prevKvs) this.removeFrom(record);
  }

  #txnAnswer(answer: TxnResponse): void {
    for (const {
      responseRange,
      responsePut,
      responseDeleteRange,
      responseTxn,
    } of answer.responses) {
      this.#range(responseRange);
      this.removeFrom(responsePut?.prevKv);
      if (responseDeleteRange !== undefined) this.#deleted(responseDeleteRange);
      if (responseTxn !== undefined) this.#txnAnswer(responseTxn);
    }
  }

  #ofLease(): [string, Rewriting][] {
    const response = rewrite(LeaseTimeToLiveResponse, (answer) => {
      // A lease may also hold keys outside the namespace.
      const own = answer.keys.filter((key) => this.#has(key));
      answer.keys = own.map((key) => this.remove(key));
    });
    return [[Lease.methods.leaseTimeToLive.path, { response }]];
  }

  #ofLock(): [string, Rewriting][] {
    return [
      [
        Lock.methods.lock.path,
        {
          request: rewrite(LockRequest, (request) => {
            request.name = this.add(request.name);
          }),
          response: rewrite(LockResponse, (answer) => {
            answer.key = this.remove(answer.key);
          }),
        },
      ],
      [
        Lock.methods.unlock.path,
        {
          request: rewrite(UnlockRequest, (request) => {
            request.key = this.add(request.key);
          }),
        },
      ],
    ];
  }

  #ofElection(): [string, Rewriting][] {
    const { campaign, proclaim, leader, observe, resign } = Election.methods;
    const byName = (request: { name: Buffer }): void => {
      request.name = this.add(request.name);
    };
    const leaderRewriting = {
      request: rewrite(LeaderRequest, byName),
      response: rewrite(LeaderResponse, ({ kv }) => this.removeFrom(kv)),
    };
    return [
      [
        campaign.path,
        {
          request: rewrite(CampaignRequest, byName),
          response: rewrite(CampaignResponse, ({ leader: key }) =>
            changeLeader(key, (bytes) => this.remove(bytes)),
          ),
        },
      ],
      [leader.path, leaderRewriting],
      [observe.path, leaderRewriting],
      [proclaim.path, { request: rewrite(ProclaimRequest, (request) => this.#leader(request)) }],
      [resign.path, { request: rewrite(ResignRequest, (request) => this.#leader(request)) }],
    ];
  }

  #ofInspect(): [string, Rewriting][] {
    const { usage, history, revisions, browse, search, findings, settings } = Inspect.methods;
    const below = (request: { prefix: Buffer; from?: Buffer }): void => {
      request.prefix = this.add(request.prefix);
      // Empty for the first page.
      if (request.from !== undefined && request.from.length > 0) {
        request.from = this.add(request.from);
      }
    };
    return [
      [
        findings.path,
        {
          // Details may name prefixes outside the namespace.
          response: rewrite(FindingsResponse, (answer) => {
            answer.restricted = true;
            for (const finding of answer.findings) finding.detail = '';
          }),
        },
      ],
      [
        settings.path,
        {
          response: rewrite(SettingsResponse, (answer) => {
            Object.assign(answer, { name: '', variables: [], withheld: [] });
          }),
        },
      ],
      [
        usage.path,
        {
          request: rewrite(UsageRequest, below),
          response: rewrite(UsageResponse, (answer) => {
            answer.prefix = this.remove(answer.prefix);
            for (const child of answer.folders) child.name = this.remove(child.name);
          }),
        },
      ],
      [
        history.path,
        {
          request: rewrite(HistoryRequest, (request) => {
            // A member refuses a request without a key.
            if (request.key.length > 0) request.key = this.add(request.key);
          }),
        },
      ],
      [
        revisions.path,
        {
          request: rewrite(RevisionsRequest, (request) => this.addToRange(request)),
          response: rewrite(RevisionsResponse, (answer) => {
            for (const one of answer.revisions) one.firstKey = this.remove(one.firstKey);
          }),
        },
      ],
      [
        browse.path,
        {
          request: rewrite(BrowseRequest, below),
          response: rewrite(BrowseResponse, (answer) => {
            answer.prefix = this.remove(answer.prefix);
            answer.next = this.remove(answer.next);
            for (const entry of answer.entries) this.#entry(entry);
          }),
        },
      ],
      [
        search.path,
        {
          request: rewrite(SearchRequest, below),
          response: rewrite(SearchResponse, (answer) => {
            answer.next = this.remove(answer.next);
            for (const found of answer.keys) found.key = this.remove(found.key);
          }),
        },
      ],
    ];
  }

  #entry(entry: BrowseEntry): void {
    entry.folder = this.remove(entry.folder);
    if (entry.key !== undefined) entry.key.key = this.remove(entry.key.key);
  }

  #leader({ leader }: { leader: LeaderKey | undefined }): void {
    changeLeader(leader, (bytes) => this.add(bytes));
  }
}

function changeLeader(leader: LeaderKey | undefined, change: (bytes: Buffer) => Buffer): void {
  if (leader === undefined) return;
  leader.name = change(leader.name);
  leader.key = change(leader.key);
}

/** Decodes a message, changes it and encodes it again. */
function rewrite<Message>(
  codec: { decode(bytes: Uint8Array): Message; encode(message: NoInfer<Message>): Buffer },
  change: (message: Message) => void,
): (bytes: Buffer) => Buffer {
  return (bytes) => {
    const message = codec.decode(bytes);
    change(message);
    return codec.encode(message);
  };
}
