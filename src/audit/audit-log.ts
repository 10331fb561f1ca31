import type { Clock } from '../base/clock.js';
import { EtcdError, type RpcError } from '../base/errors.js';
import { visibleJson } from '../base/invisible.js';
import {
  AlarmRequest,
  AlarmRequest_AlarmAction,
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
} from '../proto/generated/etcdserverpb.js';
import { Election } from '../proto/generated/v3electionpb.js';
import { Lock } from '../proto/generated/v3lockpb.js';
import type { Requester } from '../proto/internal-request.js';
import { ProtoReader } from '../proto/wire.js';
import type {
  CallContext,
  Message,
  Responder,
  RpcMethod,
  StreamCall,
  StreamMethod,
  UnaryMethod,
} from '../transport/index.js';
import { changesOf, keyText, quoted } from './changes.js';

export interface AuditLogDependencies {
  readonly clock: Pick<Clock, 'unixMs'>;
  /** Identifies the caller; throws if its credentials are invalid. */
  readonly callers: { of(context: CallContext): Requester };
  /** Takes a line, including its line break. */
  readonly write: (line: string) => void;
}

const NO_BYTES = Buffer.alloc(0);

/**
 * Writes the audit log (`--audit-log`): a line of JSON for each write that a client requests from this
 * member, with its keys but never a value. Refused writes are included. Expired leases and automatic
 * compactions have no client and are not logged.
 */
export class AuditLog {
  readonly #dependencies: AuditLogDependencies;
  #shownMs = Number.NaN;
  #shownTime = '';

  constructor(dependencies: AuditLogDependencies) {
    this.#dependencies = dependencies;
  }

  /** Returns the same methods, with logging added to those that can change something. */
  record(methods: readonly RpcMethod[]): RpcMethod[] {
    return methods.map((method) => {
      const isWrite = changesOf(method.path, NO_BYTES, true) !== undefined;
      if (!isWrite && !hasDetails(method.path)) return method;
      return method.kind === 'unary' ? this.#recorded(method) : this.#recordedStream(method);
    });
  }

  #recorded(method: UnaryMethod): UnaryMethod {
    const log = this;
    return {
      ...method,
      handle(request, context, responder) {
        const user = log.#user(context);
        method.handle(request, context, {
          get isOver(): boolean {
            return responder.isOver === true;
          },
          respond(error, response = NO_BYTES) {
            const caller = log.#caller(context, user);
            log.#note(method.path, request, caller, error, response);
            responder.respond(error, response);
          },
        } satisfies Responder);
      },
    };
  }

  /** Wraps a method that responds once but may wait without a limit: see {@link StreamMethod.isUnaryForClients}. */
  #recordedStream(method: StreamMethod): StreamMethod {
    const log = this;
    return {
      ...method,
      open(call) {
        const user = log.#user(call);
        let request: Buffer | undefined;
        let isNoted = false;
        const note = (error: RpcError | null, response: Message): void => {
          if (isNoted) return;
          isNoted = true;
          const caller = log.#caller(call, user);
          log.#note(method.path, request ?? NO_BYTES, caller, error, response);
        };
        const receiver = method.open({
          metadata: (name) => call.metadata(name),
          client: call.client,
          write(message) {
            note(null, message);
            return call.write(message);
          },
          setPaused: (isPaused) => call.setPaused(isPaused),
          end(error) {
            if (error !== null) note(error, NO_BYTES);
            call.end(error);
          },
        } satisfies StreamCall);
        return {
          message(bytes) {
            request = bytes;
            receiver.message(bytes);
          },
          halfClosed: () => receiver.halfClosed(),
          drained: () => receiver.drained(),
          closed() {
            // The caller has given up, but its key is already written.
            if (request !== undefined) note(new EtcdError('Canceled'), NO_BYTES);
            receiver.closed();
          },
        };
      },
    };
  }

  /** Writes a line. */
  #note(
    path: string,
    request: Buffer,
    caller: string,
    error: RpcError | null,
    response: Message,
  ): void {
    const head = readHead(response);
    const details = describe(path, request, error === null ? head.succeeded : undefined);
    if (details === undefined) return;
    const outcome =
      error === null ? `"revision":${head.revision}` : `"error":${quoted(error.message)}`;
    const method = path.slice(path.lastIndexOf('/') + 1);
    this.#dependencies.write(
      `{"ts":"${this.#now()}",${caller},"method":"${method}",${outcome}${details}}\n`,
    );
  }

  /** The current time as text. Formatting a date is slow, so that is done once per second. */
  #now(): string {
    const unixMs = Math.floor(this.#dependencies.clock.unixMs());
    const milliseconds = unixMs % 1000;
    if (unixMs - milliseconds !== this.#shownMs) {
      this.#shownMs = unixMs - milliseconds;
      this.#shownTime = new Date(unixMs).toISOString().slice(0, -'000Z'.length);
    }
    return `${this.#shownTime}${String(milliseconds).padStart(3, '0')}Z`;
  }

  /**
   * The caller's name, empty if there is none. Call it before the request runs, which may change the user or disable
   * authentication. Undefined if the credentials are invalid, or if this member has not heard of a new token yet.
   */
  #user(context: CallContext): string | undefined {
    try {
      return this.#dependencies.callers.of(context).userName;
    } catch {
      return undefined;
    }
  }

  /** Describes the caller when its call ends. */
  #caller(context: CallContext, userAtStart: string | undefined): string {
    const { address = '', commonName } = context.client ?? {};
    const user = userAtStart ?? this.#user(context) ?? '';
    const certificate = commonName ? `,"certificate":${quoted(commonName)}` : '';
    return `"client":${quoted(address)}${certificate}${user === '' ? '' : `,"user":${quoted(user)}`}`;
  }
}

/** Members of a JSON object, starting with a comma; undefined for requests that only read. */
function describe(
  path: string,
  request: Buffer,
  succeeded: boolean | undefined,
): string | undefined {
  try {
    const changes = changesOf(path, request, succeeded);
    if (changes === undefined && isReading(path, request)) return undefined;
    if (changes === undefined) {
      return `,"request":${visibleJson(JSON.stringify(detailsOf(path, request)))}`;
    }
    return changes === '[]' ? undefined : `,"changes":${changes}`;
  } catch {
    // A malformed request changes nothing and will be refused.
    return '';
  }
}

const HEADER_FIELD = 1 * 8 + 2;
const SUCCEEDED_FIELD = 2 * 8;
const REVISION_FIELD = 3 * 8;

/** The facts about a write that the beginning of its response contains. */
interface AnswerHead {
  readonly revision: number;
  /** For a transaction: whether its compares succeeded. */
  readonly succeeded: boolean;
}

function readHead(answer: Message): AnswerHead {
  return decodeHead(Buffer.isBuffer(answer) ? answer : (answer.head ?? Buffer.alloc(0)));
}

function decodeHead(bytes: Buffer): AnswerHead {
  const reader = new ProtoReader(bytes);
  if (reader.tag() !== HEADER_FIELD) return { revision: 0, succeeded: false };
  const end = reader.uint32() + reader.position;
  let revision = 0;
  while (reader.position < end) {
    // All fields of a header are numbers.
    const tag = reader.tag();
    const value = reader.int64Number();
    if (tag === REVISION_FIELD) revision = value;
  }
  return { revision, succeeded: bytes[end] === SUCCEEDED_FIELD && bytes[end + 1] === 1 };
}

/** Methods other than KV that change something, or change keys in another way. */
const METHODS = [
  KV.methods.compact,
  Lease.methods.leaseGrant,
  Lease.methods.leaseRevoke,
  Cluster.methods.memberAdd,
  Cluster.methods.memberRemove,
  Cluster.methods.memberUpdate,
  Cluster.methods.memberPromote,
  Maintenance.methods.moveLeader,
  Maintenance.methods.downgrade,
  Maintenance.methods.alarm,
  Auth.methods.authEnable,
  Auth.methods.authDisable,
  Auth.methods.userAdd,
  Auth.methods.userDelete,
  Auth.methods.userChangePassword,
  Auth.methods.userGrantRole,
  Auth.methods.userRevokeRole,
  Auth.methods.roleAdd,
  Auth.methods.roleDelete,
  Auth.methods.roleGrantPermission,
  Auth.methods.roleRevokePermission,
  Lock.methods.lock,
  Lock.methods.unlock,
  Election.methods.campaign,
  Election.methods.proclaim,
  Election.methods.resign,
];

const DECODERS = new Map<string, (request: Buffer) => object>(
  METHODS.map(({ path, request }) => [path, (bytes) => request.decode(bytes)]),
);

/** Fields that are never logged. */
const SECRETS: ReadonlySet<string> = new Set(['password', 'hashedPassword', 'value']);

/** Whether a method is one of these. */
function hasDetails(path: string): boolean {
  return DECODERS.has(path);
}

/** Whether a request to one of these methods only reads. The Alarm method both lists and clears alarms. */
function isReading(path: string, request: Buffer): boolean {
  if (path !== Maintenance.methods.alarm.path) return false;
  return AlarmRequest.decode(request).action === AlarmRequest_AlarmAction.GET;
}

/** The content of a request without values and passwords; ids are formatted as in etcdctl. */
function detailsOf(path: string, request: Buffer): unknown {
  return shown(DECODERS.get(path)?.(request));
}

function shown(value: unknown): unknown {
  if (Buffer.isBuffer(value)) return keyText(value);
  if (typeof value === 'bigint') return BigInt.asUintN(64, value).toString(16);
  if (Array.isArray(value)) return value.map(shown);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(
    ([name, field]) => !SECRETS.has(name) && !isEmpty(field),
  );
  return Object.fromEntries(fields.map(([name, field]) => [name, shown(field)]));
}

/** Empty fields are omitted. */
function isEmpty(value: unknown): boolean {
  if (Buffer.isBuffer(value) || Array.isArray(value)) return value.length === 0;
  return value === undefined || value === '' || value === 0 || value === 0n || value === false;
}
