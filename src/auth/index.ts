/**
 * Users, roles and permissions.
 *
 * ```ts
 * const auth = new AuthState({ clusterId }, { records: backend });
 * auth.restore(records);                        // what the buckets hold
 * auth.commit(auth.decide(request, requester)); // for each entry of the log that concerns them
 * auth.checkKeys(requester, 'read', key, rangeEnd);
 * ```
 */
export { type AuthBucket, type AuthRecord, enabledRecord } from './auth-records.js';
export {
  type AuthChangeRequest,
  type AuthRequest,
  decodeAuthRequest,
  type LoginRequest,
} from './auth-request.js';
export { AuthState } from './auth-state.js';
export { Callers, tokenOf } from './callers.js';
export { ROOT } from './decisions.js';
export type { KeyRanges } from './key-ranges.js';
export { PasswordChecks } from './password-checks.js';
export { PasswordWork } from './password-work.js';
export { BCRYPT_COST } from './passwords.js';
export { RenewalAccess } from './renewal-access.js';
export { RequestAccess } from './request-access.js';
export {
  enablingRecords,
  hashPassword,
  isClosed,
  isRootLocked,
  isRootPassword,
  lostRootRecords,
  parsePasswordFile,
} from './root-password.js';
export { createTokens, type TokenOptions } from './tokens/index.js';
export { JwtKeyError, jwtSigning } from './tokens/jwt-signing.js';
export type { Login, Tokens } from './tokens/tokens.js';
