import { createHash } from 'node:crypto';
import { encodeBase64, hashSync } from 'bcryptjs';
import { EtcdError } from '../base/errors.js';

/** bcrypt's cost factor, the base-2 logarithm of the number of rounds: etcd's default. */
export const BCRYPT_COST = 10;
const SALT_BYTES = 16;

/**
 * The password in the form that the user's record stores, a bcrypt hash. The member that receives a request
 * hashes the password; only members before 3.5 write the password itself to the log. Then every member has to
 * hash it when it applies the entry, which blocks this one for a sixth of a second. The salt is derived from
 * the state, so that all members running this program get the same record.
 * @throws EtcdError NoPasswordUser if the hash is not valid base64; the name is etcd's
 */
export function storedPassword(
  auth: { readonly clusterId: bigint; readonly revision: number },
  request: {
    readonly name: string;
    readonly password: string;
    readonly hashedPassword: string;
  },
): Buffer {
  const { name, password, hashedPassword } = request;
  if (password !== '' && hashedPassword === '') {
    const seed = JSON.stringify([auth.clusterId.toString(16), auth.revision, name]);
    const salt = createHash('sha256').update(seed).digest().subarray(0, SALT_BYTES);
    return Buffer.from(
      hashSync(password, `$2a$${BCRYPT_COST}$${encodeBase64([...salt], SALT_BYTES)}`),
    );
  }
  // Go's base64 decoder ignores line breaks.
  const text = hashedPassword.replaceAll(/[\r\n]/g, '');
  if (text.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(text)) {
    throw new EtcdError('NoPasswordUser');
  }
  return Buffer.from(text, 'base64');
}
