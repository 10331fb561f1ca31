import type { AuthState, Callers } from '../auth/index.js';
import { EtcdError, type RpcError } from '../base/errors.js';
import type {
  AccessLevel,
  CallContext,
  RpcMethod,
  StreamCall,
  StreamMethod,
  StreamReceiver,
  UnaryMethod,
} from '../transport/index.js';
import { IGNORING_RECEIVER } from './learner-gate.js';
import { toRpcError } from './rpc.js';

/** The parts of a member that are needed to check callers. */
export interface AccessSource {
  readonly auth: Pick<AuthState, 'isEnabled' | 'checkAdmin'>;
  readonly callers: Pick<Callers, 'of'>;
  readonly leaderId: bigint;
  linearizableRead(callback: (error: Error | null) => void): void;
}

/**
 * Checks that the caller may call the method, see {@link AccessLevel}. Every method passes this check; a method
 * without an access level refuses all calls.
 *
 * This member may lag behind the others and not yet know a new token or role. So it refuses a call only after
 * it has caught up.
 */
export function enforceAccessLevels(
  methods: readonly RpcMethod[],
  member: AccessSource,
): RpcMethod[] {
  const access = new AccessCheck(member);
  return methods.map((method) => {
    const { accessLevel } = method;
    if (accessLevel === 'open') return method;
    if (method.kind === 'unary') return guardedUnary(method, accessLevel, access);
    return guardedStream(method, accessLevel, access);
  });
}

/** Whether the caller has the role `root`, as far as this member knows without asking others. */
export function isAdminNow(member: AccessSource, call: CallContext): boolean {
  return new AccessCheck(member).allowsNow('admin', call);
}

/** Returns why the caller may not do what only the role `root` may do; undefined if it may. */
export function refusalOfAdmin(
  member: AccessSource,
  call: CallContext,
): Promise<RpcError | undefined> {
  const access = new AccessCheck(member);
  if (access.allowsNow('admin', call)) return Promise.resolve(undefined);
  return new Promise((resolve) => access.checkLater('admin', call, resolve));
}

function guardedUnary(
  method: UnaryMethod,
  accessLevel: AccessLevel | undefined,
  access: AccessCheck,
): UnaryMethod {
  return {
    ...method,
    handle(request, context, responder) {
      if (access.allowsNow(accessLevel, context)) {
        method.handle(request, context, responder);
        return;
      }
      access.checkLater(accessLevel, context, (refusal) => {
        if (refusal === undefined) method.handle(request, context, responder);
        else responder.respond(refusal);
      });
    },
  };
}

function guardedStream(
  method: StreamMethod,
  accessLevel: AccessLevel | undefined,
  access: AccessCheck,
): StreamMethod {
  return {
    ...method,
    open(call) {
      if (access.allowsNow(accessLevel, call)) return method.open(call);
      const receiver = new BufferingReceiver(call);
      access.checkLater(accessLevel, call, (refusal) => {
        if (refusal === undefined) receiver.open(method);
        else receiver.refuse(refusal);
      });
      return receiver;
    },
  };
}

class AccessCheck {
  readonly #member: AccessSource;

  constructor(member: AccessSource) {
    this.#member = member;
  }

  /** Whether the call may start at once. */
  allowsNow(accessLevel: AccessLevel | undefined, call: CallContext): boolean {
    if (!this.#member.auth.isEnabled && accessLevel !== undefined) return true;
    return this.#refusalOf(accessLevel, call) === undefined;
  }

  /** Decides again, after this member has applied everything that was committed before the call. */
  checkLater(
    accessLevel: AccessLevel | undefined,
    call: CallContext,
    decided: (refusal: RpcError | undefined) => void,
  ): void {
    const decide = (): void => {
      // Permissions for keys are checked in the handler, after the other checks of the request.
      decided(accessLevel === 'byKey' ? undefined : this.#refusalOf(accessLevel, call));
    };
    // Without a leader this member cannot catch up.
    if (this.#member.leaderId === 0n) decide();
    else this.#member.linearizableRead(decide);
  }

  #refusalOf(accessLevel: AccessLevel | undefined, call: CallContext): RpcError | undefined {
    const { auth, callers } = this.#member;
    if (accessLevel === undefined) return new EtcdError('PermissionDenied');
    try {
      const caller = callers.of(call);
      if (accessLevel === 'admin') auth.checkAdmin(caller);
      else if (auth.isEnabled && caller.authRevision === 0) return new EtcdError('UserEmpty');
      return undefined;
    } catch (error) {
      return toRpcError(error);
    }
  }
}

/**
 * Limit of messages that are buffered while the permission check waits for a linearizable read, some
 * milliseconds.
 */
export const MAX_EARLY_MESSAGES = 1000;
/**
 * More messages may wait as long as their total size is below this: a proxy that reconnects sends
 * all its watches at once.
 */
export const MAX_EARLY_BYTES = 4 << 20;
/** An allowance for the object of a message. */
const MESSAGE_BYTES = 128;

/** Buffers the messages of a stream until its caller is checked, then passes them to the real receiver. */
class BufferingReceiver implements StreamReceiver {
  readonly #call: StreamCall;
  #receiver: StreamReceiver | undefined;
  #early: Buffer[] = [];
  #earlyBytes = 0;
  #isHalfClosed = false;
  #isClosed = false;

  constructor(call: StreamCall) {
    this.#call = call;
  }

  open(method: StreamMethod): void {
    if (this.#isClosed) return;
    try {
      this.#receiver = method.open(this.#call);
      for (const message of this.#early.splice(0)) {
        if (!this.#isClosed) this.#receiver.message(message);
      }
      if (this.#isHalfClosed && !this.#isClosed) this.#receiver.halfClosed();
    } catch (error) {
      this.refuse(toRpcError(error));
    }
  }

  refuse(refusal: RpcError): void {
    this.#early = [];
    this.#receiver ??= IGNORING_RECEIVER;
    if (!this.#isClosed) this.#call.end(refusal);
  }

  message(bytes: Buffer): void {
    if (this.#receiver !== undefined) this.#receiver.message(bytes);
    else this.#keep(bytes);
  }

  #keep(bytes: Buffer): void {
    this.#earlyBytes += MESSAGE_BYTES + bytes.length;
    const hasCapacity =
      this.#early.length < MAX_EARLY_MESSAGES || this.#earlyBytes <= MAX_EARLY_BYTES;
    if (hasCapacity) this.#early.push(bytes);
    else this.refuse(new EtcdError('RequestTooManyRequests'));
  }

  halfClosed(): void {
    this.#isHalfClosed = true;
    this.#receiver?.halfClosed();
  }

  drained(): void {
    this.#receiver?.drained();
  }

  closed(): void {
    this.#isClosed = true;
    this.#early = [];
    this.#receiver?.closed();
  }
}
