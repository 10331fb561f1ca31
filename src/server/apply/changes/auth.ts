/** The effects of requests about users and roles. */
import type { AuthChangeRequest, AuthRequest, Login, LoginRequest } from '../../../auth/index.js';
import { EtcdError } from '../../../base/errors.js';
import { type Requester, RequestKind } from '../../../proto/internal-request.js';
import { tokenIndex } from '../../state/cluster-version.js';
import type { ApplyContext, Change } from '../change.js';
import { plainChange } from './cluster.js';

/** @throws EtcdError if the requester lacks the permission, or the request is invalid */
export function decideAuth(
  context: ApplyContext,
  request: AuthRequest,
  requester: Requester,
): Change {
  switch (request.kind) {
    case RequestKind.authenticate:
      return decideLogin(context, request.request);
    case RequestKind.authStatus:
    case RequestKind.authUserGet:
    case RequestKind.authUserList:
    case RequestKind.authRoleGet:
    case RequestKind.authRoleList:
      return plainChange(context, () => {});
    default: {
      const { auth, tokens } = context;
      const records = auth.decide(request, requester);
      return plainChange(context, () => {
        auth.commit(records);
        if (records.length > 0) forgetTokens(tokens, request);
      });
    }
  }
}

/** After a user was deleted or its password changed, its tokens become invalid. */
function forgetTokens(tokens: ApplyContext['tokens'], request: AuthChangeRequest): void {
  switch (request.kind) {
    case RequestKind.authUserDelete:
    case RequestKind.authUserChangePassword:
      tokens.forgetUser(request.request.name);
      break;
    case RequestKind.authDisable:
      tokens.forgetAll();
  }
}

/** The member that received the request has already checked the password. */
function decideLogin(
  { auth, tokens, backend, cluster, store }: ApplyContext,
  { name, simpleToken }: LoginRequest['request'],
): Change {
  if (!auth.isEnabled) throw new EtcdError('AuthNotEnabled');
  const user = auth.user(name);
  if (user === undefined || user.options?.noPassword === true) throw new EtcdError('AuthFailed');
  const login: Login = {
    userName: name,
    secret: simpleToken,
    index: tokenIndex(backend.consistentIndex, cluster.version),
    authRevision: auth.revision,
  };
  return {
    exceedsQuota: false,
    commit() {
      tokens.remember(login);
      return undefined;
    },
    answer: () => ({ kind: 'login', revision: store.revision, token: tokens.tokenOf(login) }),
  };
}
