/** Root's password where no client sets it: at the bootstrap of a cluster, and when it is lost. */
import { isUtf8 } from 'node:buffer';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { compareSync, encodeBase64, hashSync } from 'bcryptjs';
import type { Random } from '../base/random.js';
import { User } from '../proto/generated/authpb.js';
import type { Backend } from '../storage/backend/index.js';
import {
  type AuthRecord,
  enabledRecord,
  REVISION_KEY,
  revisionRecord,
  roleRecord,
  userRecord,
} from './auth-records.js';
import { type AuthView, ROOT } from './decisions.js';
import { MAX_PASSWORD_BYTES } from './password-work.js';

/** Stored instead of a hash. It is not a valid hash, so no password matches it, in etcd either. */
const NOT_YET_SET = Buffer.from('!initial');
const SALT_BYTES = 16;

/**
 * The records that enable authentication in a store; none if it is enabled. They contain nothing of
 * the password, so they are equal on all initial members, even if their password files differ.
 */
export function enablingRecords(store: Pick<Backend, 'getSync'>): AuthRecord[] {
  return isClosed(store) ? [] : lockedRootRecords(store);
}

/**
 * The records that restore the user root in a damaged store. Without root, nobody could administer
 * it.
 */
export function lostRootRecords(store: Pick<Backend, 'getSync'>): AuthRecord[] {
  const user = store.getSync('authUsers', Buffer.from(ROOT));
  const hasRoot = user !== undefined && User.decode(user).roles.includes(ROOT);
  return isClosed(store) && !hasRoot ? lockedRootRecords(store) : [];
}

/** Whether authentication is enabled. */
export function isClosed(store: Pick<Backend, 'getSync'>): boolean {
  const { key, value } = enabledRecord(true);
  return store.getSync('auth', key)?.equals(value) === true;
}

function lockedRootRecords(store: Pick<Backend, 'getSync'>): AuthRecord[] {
  const name = Buffer.from(ROOT);
  const user = store.getSync('authUsers', name);
  const roles = [...new Set([ROOT, ...(user ? User.decode(user).roles : [])])].sort((a, b) =>
    Buffer.compare(Buffer.from(a), Buffer.from(b)),
  );
  const revision = store.getSync('auth', Buffer.from(REVISION_KEY))?.readBigUInt64BE() ?? 1n;
  return [
    ...(store.getSync('authRoles', name) ? [] : [roleRecord({ name })]),
    userRecord({ name, roles, password: NOT_YET_SET, options: { noPassword: false } }),
    revisionRecord(Number(revision) + 1),
    enabledRecord(true),
  ];
}

/** Whether root is still as {@link enablingRecords} has left it. */
export const isRootLocked = (auth: Pick<AuthView, 'user'>): boolean =>
  auth.user(ROOT)?.password.equals(NOT_YET_SET) === true;

/** Blocks the thread, so it is not for a member that serves. */
export function hashPassword(password: string, cost: number, random: Random): string {
  const salt = encodeBase64([...random.bytes(SALT_BYTES)], SALT_BYTES);
  return hashSync(password, `$2a$${String(cost).padStart(2, '0')}$${salt}`);
}

/** Blocks the thread, too. */
export const isRootPassword = (auth: Pick<AuthView, 'user'>, password: string): boolean =>
  compareSync(password, auth.user(ROOT)?.password.toString() ?? '');

/**
 * The password in a file: one line, without a byte order mark and the blank lines after it.
 * @throws Error that says what is wrong, and nothing of the content
 */
export function parsePasswordFile(bytes: Uint8Array): string {
  const password = legacyHookDecode(bytes).replace(/[\r\n]\s*$/, '');
  // Bytes that are not text have become U+FFFD, and nobody could type that password.
  if (password.includes('\ufffd') && !isUtf8(bytes))
    throw new Error('the password is not text in UTF-8');
  if (password.trim() === '') throw new Error('the password is empty');
  if (/[\r\n]/.test(password)) throw new Error('the password must be the only line');
  if (/\p{Cc}/u.test(password)) throw new Error('the password has a control character');
  // It is unclear whether a space belongs to the password, and a wrong guess locks root out.
  if (password !== password.trim()) throw new Error('the password begins or ends with a space');
  if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES)
    throw new Error(`the password is longer than ${MAX_PASSWORD_BYTES} bytes`);
  return password;
}
