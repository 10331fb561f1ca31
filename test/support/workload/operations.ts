/** What clients ask and are told, as the checker needs it. Values are in the form of `values.ts`. */
import type { GrpcError } from '../grpc.js';
import type { StoredValue } from './revisions.js';

/** A condition of a transaction: the key holds this value (undefined: it does not exist). */
export interface Compare {
  readonly key: string;
  readonly value: string | undefined;
}

/** A put, or with an undefined value a delete. */
export interface Write {
  readonly key: string;
  readonly value: string | undefined;
  /** Of a put. */
  readonly lease?: bigint;
  /** A delete takes all keys in [key, end). */
  readonly end?: string;
}

/**
 * One request. If all compares hold, the writes are made; if not, the compared keys are read. A
 * request without writes reads `reads`. A key gets each value once in a whole test, so a put names its request.
 */
export interface Request {
  readonly compares: readonly Compare[];
  readonly writes: readonly Write[];
  readonly reads: readonly string[];
  /** A read from one member's own state, which may be old. */
  readonly isSerializable: boolean;
}

/** What the server answered. */
export interface Answer {
  /** The header's: of the write, or that which was read. */
  readonly revision: number;
  /** The compares held (also if there are none). */
  readonly succeeded: boolean;
  readonly deletedKeys: number;
  /** By key, of `reads` or of the keys whose compares failed; undefined for keys that do not exist. */
  readonly read: ReadonlyMap<string, StoredValue | undefined>;
}

/** A request with what its client knows of its outcome. Times are of one monotonic clock. */
export interface Operation {
  readonly client: string;
  /** Names one run of a member's process: within it, serializable reads never go back. */
  readonly life: string;
  readonly request: Request;
  readonly calledAtMs: number;
  /** `Infinity` while there is no answer, and when there came an error instead. */
  returnedAtMs: number;
  /** Without an answer or a refusal, it may have happened, may still happen, or may never happen. */
  answer: Answer | undefined;
  error?: GrpcError;
  /** The error says that the server did nothing. */
  isRefused?: boolean;
}

/** A lease as its clients know it. */
export interface KnownLease {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** When the last acknowledged grant or renewal was sent: it lives for its TTL from there on. */
  startedAtMs: number;
  /** It is `gone` once a member has refused, revoked or missed it, and must then never come back. */
  state: 'requested' | 'granted' | 'gone';
  isRevokeRequested?: boolean;
  /** The revision that deleted its keys when it ended. */
  endRevision?: number;
}

export const isPut = ({ value }: Write): boolean => value !== undefined;

/** The request made a revision, as far as its answer says. */
export function hasWritten({ request, answer }: Operation): boolean {
  return answer?.succeeded === true && (answer.deletedKeys > 0 || request.writes.some(isPut));
}

/** JSON for failure messages. */
export function show(what: unknown): string {
  return JSON.stringify(what ?? null, (_, part) =>
    typeof part === 'bigint' ? `${part}` : part instanceof Map ? [...part] : part,
  );
}
