import type { AuthState } from '../auth/index.js';
import { EtcdError, isEtcdError } from '../base/errors.js';
import { type Permission, Permission_Type as PermissionType } from '../proto/generated/authpb.js';
import {
  Auth,
  AuthDisableRequest,
  AuthEnableRequest,
  AuthEnableResponse,
  AuthenticateRequest,
  AuthenticateResponse,
  AuthRoleAddRequest,
  AuthRoleDeleteRequest,
  AuthRoleGetRequest,
  AuthRoleGetResponse,
  AuthRoleGrantPermissionRequest,
  AuthRoleListResponse,
  AuthRoleRevokePermissionRequest,
  AuthStatusResponse,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserDeleteRequest,
  AuthUserGetRequest,
  AuthUserGetResponse,
  AuthUserGrantRoleRequest,
  AuthUserListResponse,
  AuthUserRevokeRoleRequest,
} from '../proto/generated/etcdserverpb.js';
import { type Requester, RequestKind } from '../proto/internal-request.js';
import type { KvorumServer, ProposalCallback } from '../server/index.js';
import type { AccessLevel, Responder, RpcMethod } from '../transport/index.js';
import { AUTH_RECORD_BYTES, type AuthAmount, type AuthLimits } from './limits/replicated.js';
import type { ResponseHeaders } from './response-header.js';
import { type Reply, unary } from './rpc.js';

const { methods } = Auth;

/**
 * Requests that are written to the log unchanged. They are decoded first, so that no malformed request enters
 * the log.
 */
const CHANGES = [
  [methods.authEnable, RequestKind.authEnable, AuthEnableRequest],
  [methods.authDisable, RequestKind.authDisable, AuthDisableRequest],
  [methods.userDelete, RequestKind.authUserDelete, AuthUserDeleteRequest],
  [methods.userGrantRole, RequestKind.authUserGrantRole, AuthUserGrantRoleRequest],
  [methods.userRevokeRole, RequestKind.authUserRevokeRole, AuthUserRevokeRoleRequest],
  [methods.roleAdd, RequestKind.authRoleAdd, AuthRoleAddRequest],
  [methods.roleDelete, RequestKind.authRoleDelete, AuthRoleDeleteRequest],
  [
    methods.roleGrantPermission,
    RequestKind.authRoleGrantPermission,
    AuthRoleGrantPermissionRequest,
  ],
  [
    methods.roleRevokePermission,
    RequestKind.authRoleRevokePermission,
    AuthRoleRevokePermissionRequest,
  ],
] as const;

/**
 * Names are keys in etcd's database, which does not accept longer keys. With a longer name, no
 * member could make a snapshot for an etcd.
 */
export const MAX_NAME_BYTES = 32_768;

/** @throws EtcdError RequestTooLarge */
function checkLength(name: string): void {
  if (Buffer.byteLength(name) > MAX_NAME_BYTES) throw new EtcdError('RequestTooLarge');
}

/** The Auth service: users, roles, permissions and logins. */
export function authMethods(
  server: KvorumServer,
  headers: ResponseHeaders,
  limits: AuthLimits,
): RpcMethod[] {
  return [
    ...CHANGES.map(([{ path }, kind, codec]) =>
      unary(path, 'admin', (bytes, reply, context) => {
        codec.decode(bytes);
        if (kind === RequestKind.authRoleAdd) checkLength(AuthRoleAddRequest.decode(bytes).name);
        const caller = server.callers.of(context);
        const done = reserving(limits, addedBy(server.auth, kind, bytes), reply);
        const call = { caller, responder: reply.responder };
        if (kind === RequestKind.authRoleGrantPermission) grant(server, headers, bytes, call, done);
        else change(server, headers, kind, bytes, call, done);
      }),
    ),
    ...passwordMethods(server, headers, limits),
    ...readMethods(server, headers),
  ];
}

/** What one of {@link CHANGES} adds to the users and roles, at most. */
function addedBy(auth: AuthState, kind: RequestKind, body: Buffer): Partial<AuthAmount> {
  switch (kind) {
    case RequestKind.authRoleAdd: {
      const exists = auth.role(AuthRoleAddRequest.decode(body).name) !== undefined;
      return exists ? {} : { roles: 1, bytes: body.length };
    }
    case RequestKind.authUserGrantRole:
    case RequestKind.authRoleGrantPermission:
      return { bytes: body.length };
    default:
      return {};
  }
}

/**
 * Reserves space until the returned reply function is called.
 * @throws RpcError at a limit
 */
function reserving(limits: AuthLimits, added: Partial<AuthAmount>, reply: Reply): Reply {
  const release = limits.reserve(added);
  return (...result) => {
    release();
    reply(...result);
  };
}

interface Call {
  readonly caller: Requester;
  readonly responder?: Responder;
}

/** Handles a method that changes something and returns only a header. */
function change(
  server: KvorumServer,
  headers: ResponseHeaders,
  kind: RequestKind,
  body: Buffer,
  { caller, responder }: Call,
  reply: Reply,
): void {
  const applied: ProposalCallback = (error, result) => {
    if (result === undefined) reply(error);
    else reply(null, AuthEnableResponse.encode({ header: headers.message(result.revision) }));
  };
  server.propose(kind, body, caller, applied, responder);
}

/**
 * A grant replaces the permission of its range. But when applied, it looks only at the first one with
 * its key, as in etcd, and all members must apply alike. So if the old permission has stayed and allows
 * more, this member revokes the range and grants it again. A failure in between leaves no permission.
 */
function grant(
  server: KvorumServer,
  headers: ResponseHeaders,
  body: Buffer,
  call: Call,
  reply: Reply,
): void {
  const { name, perm } = AuthRoleGrantPermissionRequest.decode(body);
  const kind = RequestKind.authRoleGrantPermission;
  change(server, headers, kind, body, call, (error, response) => {
    const held = server.auth.role(name)?.keyPermission ?? [];
    if (error !== null || perm === undefined || !held.some((old) => exceeds(old, perm)))
      return reply(error, response);
    // Without the responder, a client that hangs up cannot end the work halfway.
    const own = { caller: call.caller };
    const range = AuthRoleRevokePermissionRequest.encode({ role: name, ...perm });
    change(server, headers, RequestKind.authRoleRevokePermission, range, own, (error) => {
      if (error !== null && !isEtcdError(error, 'PermissionNotGranted')) reply(error);
      else change(server, headers, kind, body, own, reply);
    });
  });
}

const exceeds = (old: Permission, granted: Permission): boolean =>
  old.key.equals(granted.key) &&
  old.rangeEnd.equals(granted.rangeEnd) &&
  old.permType !== granted.permType &&
  granted.permType !== PermissionType.READWRITE;

/** This member hashes passwords before it proposes them, so the log and other members never see one. */
function passwordMethods(
  server: KvorumServer,
  headers: ResponseHeaders,
  limits: AuthLimits,
): RpcMethod[] {
  return [
    unary(methods.authenticate.path, 'open', (bytes, reply, { client }) => {
      const { name, password } = AuthenticateRequest.decode(bytes);
      server.logins.logIn(name, password, client?.address ?? '').then(
        ({ token, revision }) =>
          reply(null, AuthenticateResponse.encode({ header: headers.message(revision), token })),
        (error: unknown) => reply(error),
      );
    }),
    unary(methods.userAdd.path, 'admin', (bytes, reply, context) => {
      const request = AuthUserAddRequest.decode(bytes);
      checkLength(request.name);
      const caller = server.callers.of(context);
      const added = { users: 1, bytes: Buffer.byteLength(request.name) + AUTH_RECORD_BYTES };
      const done = reserving(limits, server.auth.hasUser(request.name) ? {} : added, reply);
      const fields =
        request.options?.noPassword === true
          ? Promise.resolve({ password: '', hashedPassword: '' })
          : server.logins.passwordFields(request.password);
      fields.then((secret) => {
        const body = AuthUserAddRequest.encode({ ...request, ...secret });
        change(
          server,
          headers,
          RequestKind.authUserAdd,
          body,
          { caller, responder: reply.responder },
          done,
        );
      }, done);
    }),
    unary(methods.userChangePassword.path, 'admin', (bytes, reply, context) => {
      const request = AuthUserChangePasswordRequest.decode(bytes);
      const caller = server.callers.of(context);
      // An ordinary password can be changed at the limit too.
      const { length } = request.hashedPassword;
      const done = reserving(limits, length > AUTH_RECORD_BYTES ? { bytes: length } : {}, reply);
      const fields =
        request.password === ''
          ? Promise.resolve({ password: '', hashedPassword: request.hashedPassword })
          : server.logins.passwordFields(request.password);
      fields.then((secret) => {
        const body = AuthUserChangePasswordRequest.encode({ name: request.name, ...secret });
        change(
          server,
          headers,
          RequestKind.authUserChangePassword,
          body,
          { caller, responder: reply.responder },
          done,
        );
      }, done);
    }),
  ];
}

/**
 * Methods that only read. They are answered from memory, after this member has applied every write that was
 * committed before the call.
 */
function readMethods(server: KvorumServer, headers: ResponseHeaders): RpcMethod[] {
  const { auth, callers } = server;
  const read = (
    path: string,
    accessLevel: AccessLevel,
    answer: (
      bytes: Buffer,
      caller: Requester,
      header: ReturnType<typeof headers.message>,
    ) => Buffer,
  ): RpcMethod =>
    unary(path, accessLevel, (bytes, reply, context) => {
      server.linearizableRead((error) => {
        if (error !== null) {
          reply(error);
          return;
        }
        try {
          const header = headers.message(server.store.revision);
          reply(null, answer(bytes, callers.of(context), header));
        } catch (failure) {
          reply(failure);
        }
      });
    });
  return [
    read(methods.authStatus.path, 'open', (_bytes, _caller, header) => {
      const { isEnabled: enabled, revision } = auth;
      return AuthStatusResponse.encode({ header, enabled, authRevision: revision });
    }),
    read(methods.userList.path, 'admin', (_bytes, _caller, header) => {
      const users = auth.users().map(({ name }) => name.toString());
      return AuthUserListResponse.encode({ header, users });
    }),
    // A caller without a user has an empty name. No user has that name, so such a caller gets UserNotFound.
    read(methods.userGet.path, 'byKey', (bytes, caller, header) => {
      const { name } = AuthUserGetRequest.decode(bytes);
      if (name !== caller.userName) auth.checkAdmin(caller);
      const user = auth.user(name);
      if (user === undefined) throw new EtcdError('UserNotFound');
      return AuthUserGetResponse.encode({ header, roles: user.roles });
    }),
    read(methods.roleList.path, 'admin', (_bytes, _caller, header) => {
      const roles = auth.roles().map(({ name }) => name.toString());
      return AuthRoleListResponse.encode({ header, roles });
    }),
    read(methods.roleGet.path, 'authenticated', (bytes, caller, header) => {
      const { role } = AuthRoleGetRequest.decode(bytes);
      if (auth.user(caller.userName)?.roles.includes(role) !== true) auth.checkAdmin(caller);
      return AuthRoleGetResponse.encode({ header, perm: permissionsOf(auth, role) });
    }),
  ];
}

function permissionsOf(auth: Pick<AuthState, 'role'>, name: string) {
  const role = auth.role(name);
  if (role === undefined) throw new EtcdError('RoleNotFound');
  if (name !== 'root') return role.keyPermission;
  // The role `root` has all permissions, whatever was granted to it.
  return [{ permType: PermissionType.READWRITE, key: Buffer.alloc(0), rangeEnd: Buffer.from([0]) }];
}
