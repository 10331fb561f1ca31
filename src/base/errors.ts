import { messageOf, QUOTA_ERRNO, wordSystemErrors } from './system-errors.js';

/** The status codes of gRPC. */
export const GrpcCode = {
  ok: 0,
  canceled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;
export type GrpcCode = (typeof GrpcCode)[keyof typeof GrpcCode];

/**
 * All errors of etcd's API: name, status code, and the exact text by which clients recognise them. This is
 * the only place that defines them.
 */
const ETCD_ERRORS = {
  EmptyKey: [GrpcCode.invalidArgument, 'etcdserver: key is not provided'],
  KeyNotFound: [GrpcCode.invalidArgument, 'etcdserver: key not found'],
  ValueProvided: [GrpcCode.invalidArgument, 'etcdserver: value is provided'],
  LeaseProvided: [GrpcCode.invalidArgument, 'etcdserver: lease is provided'],
  TooManyOps: [GrpcCode.invalidArgument, 'etcdserver: too many operations in txn request'],
  DuplicateKey: [GrpcCode.invalidArgument, 'etcdserver: duplicate key given in txn request'],
  InvalidClientAPIVersion: [GrpcCode.invalidArgument, 'etcdserver: invalid client api version'],
  InvalidSortOption: [GrpcCode.invalidArgument, 'etcdserver: invalid sort option'],
  Compacted: [GrpcCode.outOfRange, 'etcdserver: mvcc: required revision has been compacted'],
  FutureRev: [GrpcCode.outOfRange, 'etcdserver: mvcc: required revision is a future revision'],
  NoSpace: [GrpcCode.resourceExhausted, 'etcdserver: mvcc: database space exceeded'],
  LeaseNotFound: [GrpcCode.notFound, 'etcdserver: requested lease not found'],
  LeaseExist: [GrpcCode.failedPrecondition, 'etcdserver: lease already exists'],
  LeaseTTLTooLarge: [GrpcCode.outOfRange, 'etcdserver: too large lease TTL'],
  WatchCanceled: [GrpcCode.canceled, 'etcdserver: watch canceled'],
  MemberExist: [GrpcCode.failedPrecondition, 'etcdserver: member ID already exist'],
  PeerURLExist: [GrpcCode.failedPrecondition, 'etcdserver: Peer URLs already exists'],
  MemberNotEnoughStarted: [
    GrpcCode.failedPrecondition,
    'etcdserver: re-configuration failed due to not enough started members',
  ],
  MemberBadURLs: [GrpcCode.invalidArgument, 'etcdserver: given member URLs are invalid'],
  MemberNotFound: [GrpcCode.notFound, 'etcdserver: member not found'],
  MemberNotLearner: [GrpcCode.failedPrecondition, 'etcdserver: can only promote a learner member'],
  LearnerNotReady: [
    GrpcCode.failedPrecondition,
    'etcdserver: can only promote a learner member which is in sync with leader',
  ],
  TooManyLearners: [GrpcCode.failedPrecondition, 'etcdserver: too many learner members in cluster'],
  ClusterIDMismatch: [GrpcCode.failedPrecondition, 'etcdserver: cluster ID mismatch'],
  RequestTooLarge: [GrpcCode.invalidArgument, 'etcdserver: request is too large'],
  RequestTooManyRequests: [GrpcCode.resourceExhausted, 'etcdserver: too many requests'],
  RootUserNotExist: [GrpcCode.failedPrecondition, 'etcdserver: root user does not exist'],
  RootRoleNotExist: [GrpcCode.failedPrecondition, 'etcdserver: root user does not have root role'],
  UserAlreadyExist: [GrpcCode.failedPrecondition, 'etcdserver: user name already exists'],
  UserEmpty: [GrpcCode.invalidArgument, 'etcdserver: user name is empty'],
  UserNotFound: [GrpcCode.failedPrecondition, 'etcdserver: user name not found'],
  RoleAlreadyExist: [GrpcCode.failedPrecondition, 'etcdserver: role name already exists'],
  RoleNotFound: [GrpcCode.failedPrecondition, 'etcdserver: role name not found'],
  RoleEmpty: [GrpcCode.invalidArgument, 'etcdserver: role name is empty'],
  AuthFailed: [
    GrpcCode.invalidArgument,
    'etcdserver: authentication failed, invalid user ID or password',
  ],
  NoPasswordUser: [
    GrpcCode.unknown,
    'auth: authentication failed, password was given for no password user',
  ],
  PermissionNotGiven: [GrpcCode.invalidArgument, 'etcdserver: permission not given'],
  PermissionDenied: [GrpcCode.permissionDenied, 'etcdserver: permission denied'],
  RoleNotGranted: [GrpcCode.failedPrecondition, 'etcdserver: role is not granted to the user'],
  PermissionNotGranted: [
    GrpcCode.failedPrecondition,
    'etcdserver: permission is not granted to the role',
  ],
  AuthNotEnabled: [GrpcCode.failedPrecondition, 'etcdserver: authentication is not enabled'],
  InvalidAuthToken: [GrpcCode.unauthenticated, 'etcdserver: invalid auth token'],
  InvalidAuthMgmt: [GrpcCode.invalidArgument, 'etcdserver: invalid auth management'],
  AuthOldRevision: [GrpcCode.invalidArgument, 'etcdserver: revision of auth store is old'],
  NoLeader: [GrpcCode.unavailable, 'etcdserver: no leader'],
  NotLeader: [GrpcCode.failedPrecondition, 'etcdserver: not leader'],
  LeaderChanged: [GrpcCode.unavailable, 'etcdserver: leader changed'],
  NotCapable: [GrpcCode.failedPrecondition, 'etcdserver: not capable'],
  Stopped: [GrpcCode.unavailable, 'etcdserver: server stopped'],
  Timeout: [GrpcCode.unavailable, 'etcdserver: request timed out'],
  TimeoutDueToLeaderFail: [
    GrpcCode.unavailable,
    'etcdserver: request timed out, possibly due to previous leader failure',
  ],
  TimeoutDueToConnectionLost: [
    GrpcCode.unavailable,
    'etcdserver: request timed out, possibly due to connection lost',
  ],
  TimeoutWaitAppliedIndex: [
    GrpcCode.unavailable,
    'etcdserver: request timed out, waiting for the applied index took too long',
  ],
  Unhealthy: [GrpcCode.unavailable, 'etcdserver: unhealthy cluster'],
  Corrupt: [GrpcCode.dataLoss, 'etcdserver: corrupt cluster'],
  NotSupportedForLearner: [
    GrpcCode.failedPrecondition,
    'etcdserver: rpc not supported for learner',
  ],
  BadLeaderTransferee: [GrpcCode.failedPrecondition, 'etcdserver: bad leader transferee'],
  WrongDowngradeVersionFormat: [
    GrpcCode.invalidArgument,
    'etcdserver: wrong downgrade target version format',
  ],
  InvalidDowngradeTargetVersion: [
    GrpcCode.invalidArgument,
    'etcdserver: invalid downgrade target version',
  ],
  ClusterVersionUnavailable: [
    GrpcCode.failedPrecondition,
    'etcdserver: cluster version not found during downgrade',
  ],
  DowngradeInProcess: [
    GrpcCode.failedPrecondition,
    'etcdserver: cluster has a downgrade job in progress',
  ],
  NoInflightDowngrade: [GrpcCode.failedPrecondition, 'etcdserver: no inflight downgrade job'],
  Canceled: [GrpcCode.canceled, 'etcdserver: request canceled'],
  DeadlineExceeded: [GrpcCode.deadlineExceeded, 'etcdserver: context deadline exceeded'],
} as const satisfies Record<string, readonly [GrpcCode, string]>;

export type EtcdErrorName = keyof typeof ETCD_ERRORS;

/**
 * The trailer that carries {@link RpcError.explanation}. We do not use gRPC's own trailer for
 * details: with it, Go's `errors.Is` would not recognise the status as etcd's error.
 */
export const DETAILS_TRAILER = 'kvorum-details';

/** An error that the client receives as a gRPC status. */
export class RpcError extends Error {
  override readonly name: string = 'RpcError';
  readonly code: GrpcCode;
  /** The cause, in ASCII, where the message must be etcd's and does not name it. */
  readonly explanation: string | undefined;

  constructor(code: GrpcCode, message: string, explanation?: string) {
    super(message);
    this.code = code;
    this.explanation = explanation;
  }
}

/** An error of etcd's API. Modules throw it by name; code and text come from the table. */
export class EtcdError extends RpcError {
  override readonly name = 'EtcdError';
  readonly error: EtcdErrorName;

  constructor(error: EtcdErrorName, explanation?: string) {
    const [code, message] = ETCD_ERRORS[error];
    super(code, message, explanation);
    this.error = error;
  }
}

/** Whether `error` is the given error of etcd's API. */
export function isEtcdError(error: unknown, name: EtcdErrorName): boolean {
  return error instanceof EtcdError && error.error === name;
}

/** A readable text for anything that was thrown. */
export function errorText(error: unknown): string {
  return error instanceof Error ? wordSystemErrors(messageOf(error)) : String(error);
}

/** Anything that was thrown, as an Error. */
export function asError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error));
}

/** Records what has caused an error whose constructor takes no cause. */
export function withCause<Failure extends Error>(error: Failure, cause: unknown): Failure {
  return Object.defineProperty(error, 'cause', {
    value: cause,
    writable: true,
    configurable: true,
  });
}

/** More than any code wraps an error; it ends a cycle of causes. */
const MAX_CAUSES = 16;

/** An error and its causes, the outermost first. */
export function causesOf(error: unknown): NodeJS.ErrnoException[] {
  const causes: Error[] = [];
  for (let next = error; next instanceof Error && causes.length < MAX_CAUSES; next = next.cause)
    causes.push(next);
  return causes;
}

/**
 * Whether the error is `EDQUOT`. LevelDB's errors have no code, only the message of glibc, macOS or musl.
 */
export const isOverDiskQuota = (error: NodeJS.ErrnoException): boolean =>
  error.errno === QUOTA_ERRNO || /: (?:Dis[ck] q|Q)uota exceeded|EDQUOT: /.test(messageOf(error));

/** Whether the disk is full, or the part of it that a quota allows. LevelDB's errors have no code. */
export const isNoSpace = (error: NodeJS.ErrnoException): boolean =>
  error.code === 'ENOSPC' ||
  error.message.includes('No space left on device') ||
  isOverDiskQuota(error);

/** The `code` of the error for a server whose certificate is not valid for the name that was dialed. */
export const WRONG_HOST_CODE = 'KVORUM_CERT_WRONG_HOST';
