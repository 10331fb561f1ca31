import { EtcdError, GrpcCode, RpcError } from '../base/errors.js';
import {
  ALL_KEYS,
  type BrowseItem,
  type KeyInterval,
  type KeySummary,
  type KeyVersion,
  type PrefixUsage,
  type RevisionSummary,
  type UsageOrder,
} from '../mvcc/index.js';
import {
  type BrowseEntry,
  BrowseRequest,
  BrowseResponse,
  type FolderUsage,
  HistoryRequest,
  HistoryResponse,
  Inspect,
  type KeySummary as KeySummaryMessage,
  type KeyVersion as KeyVersionMessage,
  UsageRequest_Order as Order,
  RevisionAtRequest,
  RevisionAtResponse,
  type RevisionSummary as RevisionSummaryMessage,
  RevisionsRequest,
  RevisionsResponse,
  SearchRequest,
  SearchResponse,
  UsageRequest,
  UsageResponse,
} from '../proto/generated/kvorumpb.js';
import type { Requester } from '../proto/internal-request.js';
import type { Init } from '../proto/wire.js';
import type { KvorumServer } from '../server/index.js';
import type { RpcMethod } from '../transport/index.js';
import { type Caller, cancellableUnary } from './concurrency/cancellable-call.js';
import type { ResponseHeaders } from './response-header.js';

const DEFAULT_DELIMITER = '/';
const DEFAULT_LIMIT = 100;
export const MAX_LIMIT = 1000;
/**
 * A page of the history ends after this many bytes of values. Even with one more value of the usual maximum
 * size it stays below 4 MB, the default message limit of gRPC clients.
 */
export const MAX_HISTORY_BYTES = 2 * 1024 * 1024;
/**
 * Keys that one search call examines. This takes some tenths of a second; then the client receives the
 * progress.
 */
export const MAX_EXAMINED_KEYS = 500_000;
/** More than anybody types into a search box. */
export const MAX_SEARCH_BYTES = 1024;
const WRITES_WINDOW_MS = 60_000;

const latin1 = (bytes: Buffer): string => bytes.toString('latin1');
const delimiterOf = (bytes: Buffer): string => latin1(bytes) || DEFAULT_DELIMITER;
const limitOf = (limit: number): number => (limit > 0 ? Math.min(limit, MAX_LIMIT) : DEFAULT_LIMIT);

/** The Inspect service, which etcd does not have: see `proto/kvorumpb/inspect.proto`. */
export function inspectMethods(
  server: KvorumServer,
  headers: ResponseHeaders,
  auditLogPath: string,
): RpcMethod[] {
  const inspection = new Inspection(server, headers, auditLogPath);
  const { usage, history, revisions, revisionAt, browse, search } = Inspect.methods;
  return [
    cancellableUnary(usage.path, (bytes, caller) =>
      inspection.usage(UsageRequest.decode(bytes), caller),
    ),
    cancellableUnary(history.path, (bytes, caller) =>
      inspection.history(HistoryRequest.decode(bytes), caller),
    ),
    cancellableUnary(revisions.path, (bytes, caller) =>
      inspection.revisions(RevisionsRequest.decode(bytes), caller),
    ),
    cancellableUnary(revisionAt.path, (bytes, caller) =>
      inspection.revisionAt(RevisionAtRequest.decode(bytes), caller),
    ),
    cancellableUnary(browse.path, (bytes, caller) =>
      inspection.browse(BrowseRequest.decode(bytes), caller),
    ),
    cancellableUnary(search.path, (bytes, caller) =>
      inspection.search(SearchRequest.decode(bytes), caller),
    ),
  ];
}

/** Handles the calls. Each response contains only keys that the caller may read. */
class Inspection {
  readonly #server: KvorumServer;
  readonly #headers: ResponseHeaders;
  readonly #auditLogPath: string;

  constructor(server: KvorumServer, headers: ResponseHeaders, auditLogPath: string) {
    this.#auditLogPath = auditLogPath;
    this.#server = server;
    this.#headers = headers;
  }

  async usage(request: UsageRequest, caller: Caller): Promise<Buffer> {
    const { store, revisionTimes } = this.#server;
    const order = ORDERS[request.order];
    if (order === undefined) {
      throw new RpcError(GrpcCode.invalidArgument, `kvorum: unknown sort order ${request.order}`);
    }
    let writesWindowMs = 0;
    const { result, allowed } = await this.#answer(request, caller, async (requester) => {
      const allowed = this.#readableKeys(requester);
      const options = {
        order,
        allowed,
        descend: request.descend,
        prefix: latin1(request.prefix),
        delimiter: delimiterOf(request.delimiter),
        limit: limitOf(request.limit),
        writesSince(oldest: number): number {
          const { revision, durationMs } = revisionTimes.before(WRITES_WINDOW_MS, oldest);
          writesWindowMs = durationMs;
          return revision;
        },
      };
      return { result: await store.inspector.usage(options, caller), allowed };
    });
    return UsageResponse.encode({
      header: this.#headers.message(result.revision),
      prefix: Buffer.from(result.prefix, 'latin1'),
      folders: result.children.map(prefixUsage),
      total: prefixUsage(result.total),
      rest: prefixUsage(result.rest),
      restFolders: result.restCount,
      writesWindowMs,
      compactRevision: Math.max(result.compactedRevision, 0),
      restricted: isRestricted(latin1(request.prefix), allowed),
    });
  }

  async history(request: HistoryRequest, caller: Caller): Promise<Buffer> {
    const { store, auth, access, revisionTimes } = this.#server;
    const { key, keysOnly, beforeRevision } = request;
    if (key.length === 0) throw new EtcdError('EmptyKey');
    let isAdmin = false;
    const result = await this.#answer(request, caller, (requester) => {
      access.checkRange(requester, { key, rangeEnd: Buffer.alloc(0) });
      isAdmin = auth.isAdmin(requester);
      const options = {
        key: latin1(key),
        keysOnly,
        before: beforeRevision,
        limit: limitOf(request.limit),
        maxBytes: MAX_HISTORY_BYTES,
      };
      return store.inspector.history(options, caller);
    });
    return HistoryResponse.encode({
      header: this.#headers.message(result.revision),
      versions: result.versions.map((version) =>
        keyVersion(version, revisionTimes.of(version.revision)),
      ),
      more: result.more,
      compactRevision: Math.max(result.compactedRevision, 0),
      complete: result.isComplete,
      missingVersions: result.missingVersions,
      auditLog: isAdmin ? this.#auditLogPath : '',
    });
  }

  async revisions(request: RevisionsRequest, caller: Caller): Promise<Buffer> {
    const { store, access, revisionTimes } = this.#server;
    if (request.key.length === 0) throw new EtcdError('EmptyKey');
    const result = await this.#answer(request, caller, (requester) => {
      access.checkRange(requester, request);
      const options = {
        start: latin1(request.key),
        end: latin1(request.rangeEnd),
        after: request.afterRevision,
        before: request.beforeRevision,
        limit: limitOf(request.limit),
      };
      return store.inspector.revisions(options, caller);
    });
    return RevisionsResponse.encode({
      header: this.#headers.message(result.revision),
      revisions: result.revisions.map((one) =>
        revisionSummary(one, revisionTimes.of(one.revision)),
      ),
      more: result.more,
      compactRevision: Math.max(result.compactedRevision, 0),
      repeatsKey: result.repeatsKey,
    });
  }

  revisionAt({ unixMs }: RevisionAtRequest, caller: Caller): Promise<Buffer> {
    const { store, revisionTimes } = this.#server;
    return this.#answer({ serializable: false }, caller, async (requester) => {
      // Any authenticated user may see this; all other callers are refused.
      this.#readableKeys(requester);
      const header = this.#headers.message(store.revision);
      return RevisionAtResponse.encode({ header, ...revisionTimes.at(unixMs) });
    });
  }

  async browse(request: BrowseRequest, caller: Caller): Promise<Buffer> {
    const { result, allowed } = await this.#answer(request, caller, async (requester) => {
      const allowed = this.#readableKeys(requester);
      const options = {
        allowed,
        descend: request.descend,
        from: latin1(request.from),
        prefix: latin1(request.prefix),
        delimiter: delimiterOf(request.delimiter),
        limit: limitOf(request.limit),
      };
      return { result: await this.#server.store.inspector.browse(options, caller), allowed };
    });
    return BrowseResponse.encode({
      header: this.#headers.message(result.revision),
      prefix: Buffer.from(result.prefix, 'latin1'),
      entries: result.entries.map(browseEntry),
      next: Buffer.from(result.next, 'latin1'),
      keys: result.keys,
      restricted: isRestricted(latin1(request.prefix), allowed),
    });
  }

  async search(request: SearchRequest, caller: Caller): Promise<Buffer> {
    if (request.text.length > MAX_SEARCH_BYTES) {
      const message = `kvorum: the search text is longer than ${MAX_SEARCH_BYTES} bytes`;
      throw new RpcError(GrpcCode.invalidArgument, message);
    }
    const { result, allowed } = await this.#answer(request, caller, async (requester) => {
      const allowed = this.#readableKeys(requester);
      const options = {
        allowed,
        ignoreCase: request.ignoreCase,
        from: latin1(request.from),
        prefix: latin1(request.prefix),
        text: latin1(request.text),
        limit: limitOf(request.limit),
        maxExamined: MAX_EXAMINED_KEYS,
      };
      return { result: await this.#server.store.inspector.search(options, caller), allowed };
    });
    return SearchResponse.encode({
      header: this.#headers.message(result.revision),
      keys: result.keys.map(keySummary),
      next: Buffer.from(result.next, 'latin1'),
      examined: result.examined,
      restricted: isRestricted(latin1(request.prefix), allowed),
    });
  }

  /**
   * Runs a read after this member has caught up, if the client wants a linearizable result. If users or roles
   * have changed meanwhile, it refuses the call; clients then log in again and retry.
   */
  async #answer<T>(
    { serializable }: { readonly serializable: boolean },
    caller: Caller,
    read: (requester: Requester) => Promise<T>,
  ): Promise<T> {
    if (!serializable) await this.#server.raft.reads.ready();
    const { auth, callers } = this.#server;
    const { isEnabled, revision } = auth;
    const result = await read(callers.of(caller));
    const isOld = !isEnabled || auth.revision !== revision;
    if (auth.isEnabled && isOld) throw new EtcdError('AuthOldRevision');
    return result;
  }

  #readableKeys(requester: Requester): readonly KeyInterval[] {
    return this.#server.auth.readableKeys(requester) ?? ALL_KEYS;
  }
}

/** Whether there can be keys with this prefix that the caller may not read. */
function isRestricted(prefix: string, allowed: readonly KeyInterval[]): boolean {
  const first = prefix === '' ? '\0' : prefix;
  const end = `${prefix}\u0100`;
  return !allowed.some((interval) => interval.start <= first && interval.end >= end);
}

// The rest converts results of the store to messages of the Inspect service.

type RevisionTime = ReturnType<KvorumServer['revisionTimes']['of']>;

/** The sort orders of the store by their numbers in requests. A client can send any other number, too. */
const ORDERS: Readonly<Record<number, UsageOrder>> = {
  [Order.BYTES]: 'bytes',
  [Order.WRITES]: 'writes',
  [Order.KEYS]: 'keys',
  [Order.OLD_VERSIONS]: 'oldVersions',
};

function prefixUsage(usage: PrefixUsage): FolderUsage {
  return { ...usage, name: Buffer.from(usage.name, 'latin1') };
}

function keySummary(summary: KeySummary): KeySummaryMessage {
  return { ...summary, key: Buffer.from(summary.key, 'latin1') };
}

function browseEntry(entry: BrowseItem): Init<BrowseEntry> {
  return 'child' in entry
    ? { folder: Buffer.from(entry.child, 'latin1'), keys: entry.keys }
    : { key: keySummary(entry.key) };
}

/** A version of a key with the time at which it was written. */
function keyVersion(
  { isDeletion, ...version }: KeyVersion,
  { afterUnixMs, byUnixMs }: RevisionTime,
): KeyVersionMessage {
  return {
    ...version,
    deleted: isDeletion,
    writtenAfterUnixMs: afterUnixMs,
    writtenByUnixMs: byUnixMs,
  };
}

function revisionSummary(
  summary: RevisionSummary,
  { afterUnixMs, byUnixMs }: RevisionTime,
): RevisionSummaryMessage {
  return {
    ...summary,
    firstKey: Buffer.from(summary.firstKey, 'latin1'),
    writtenAfterUnixMs: afterUnixMs,
    writtenByUnixMs: byUnixMs,
  };
}
