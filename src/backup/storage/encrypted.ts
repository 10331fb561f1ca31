import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { errorText } from '../../base/errors.js';
import { nodeDisk, readFileOrPipe } from '../../storage/disk.js';
import { BackupError, DamageError, WrongKeyError } from '../errors.js';
import type { BackupStorage, FileContent } from './storage.js';

/** The suffix of encrypted files; a storage can also contain older, unencrypted ones. */
export const ENCRYPTED_SUFFIX = '.enc';
const ALGORITHM = 'aes-256-gcm';
export const KEY_BYTES = 32;
const MAX_KEY_FILE_BYTES = 4096;
const SALT_BYTES = 16;
/** Distinguishes a wrong key from a damaged file. */
const CHECK_BYTES = 16;
const HEAD_BYTES = SALT_BYTES + CHECK_BYTES;
const TAG_BYTES = 16;
/** The size of the blocks that are encrypted and authenticated separately. */
const FRAME_BYTES = 1 << 20;

const KEY_TEXT = /^[0-9a-f]{64}$/i;

/**
 * Reads the key from a file.
 * @throws BackupError if it contains none
 */
export async function readKey(path: string): Promise<Buffer> {
  const bytes = await readFileOrPipe(nodeDisk, path, MAX_KEY_FILE_BYTES).catch((error: unknown) => {
    // The key itself was given in place of a path. The usual error would print it.
    if (KEY_TEXT.test(path.trim()))
      throw new BackupError('the key of the backup must be in a file: give its path');
    throw new BackupError(`the key of the backup cannot be read: ${errorText(error)}`, {
      cause: error,
    });
  });
  const text = legacyHookDecode(bytes).trim();
  if (KEY_TEXT.test(text)) return Buffer.from(text, 'hex');
  const made = '64 hexadecimal digits, as "openssl rand -hex 32" makes them';
  throw new BackupError(`${path} holds no key: that is ${made}`);
}

/**
 * Encrypts the files of another storage. A file consists of a salt, a check value for the key, and
 * frames encrypted with AES-256-GCM. The key of each file is derived from the salt and its name,
 * and the nonce of a frame contains its number and whether it is the last one. So files that were
 * renamed, truncated or reordered are rejected. Names and sizes are visible.
 */
export class EncryptedStorage implements BackupStorage {
  readonly url: string;
  readonly records: BackupStorage['records'];
  readonly plain: BackupStorage;
  readonly #key: Buffer;
  /** Whether the key is proven right. Until then, a damaged header looks like a wrong key. */
  #isKeyInUse = false;

  constructor(storage: BackupStorage, key: Buffer) {
    this.url = storage.url;
    this.records = storage.records;
    this.plain = storage;
    this.#key = key;
  }

  async *list(directory: string, after = ''): AsyncGenerator<string> {
    for await (const name of this.plain.list(
      directory,
      after === '' ? '' : after + ENCRYPTED_SUFFIX,
    )) {
      if (name.endsWith(ENCRYPTED_SUFFIX)) yield name.slice(0, -ENCRYPTED_SUFFIX.length);
    }
  }

  async write(name: string, content: FileContent, sizeBytes: number): Promise<void> {
    const frames = Math.max(1, Math.ceil(sizeBytes / FRAME_BYTES));
    const encryptedBytes = HEAD_BYTES + sizeBytes + frames * TAG_BYTES;
    await this.plain.write(name + ENCRYPTED_SUFFIX, this.#encrypt(name, content), encryptedBytes);
    this.#isKeyInUse = true;
  }

  async *read(name: string): AsyncGenerator<Buffer> {
    const frames = framesOf(
      this.plain.read(name + ENCRYPTED_SUFFIX),
      HEAD_BYTES,
      FRAME_BYTES + TAG_BYTES,
    );
    const { value: head } = await frames.next();
    const salt = head?.bytes.subarray(0, SALT_BYTES) ?? Buffer.alloc(0);
    const damaged = (): DamageError =>
      new DamageError(`${name} is damaged, or was written under another name`);
    if (head?.bytes.length !== HEAD_BYTES || head.isLast) throw damaged();
    if (!this.#derive(salt, 'check', CHECK_BYTES).equals(head.bytes.subarray(SALT_BYTES))) {
      if (!this.#isKeyInUse) throw new WrongKeyError(`${name} is encrypted with another key`);
      throw new DamageError(`${name} is damaged, or is encrypted with another key`);
    }
    this.#isKeyInUse = true;
    const key = this.#derive(salt, `file ${name}`, KEY_BYTES);
    let number = 0;
    for await (const { bytes, isLast } of frames) {
      const decipher = createDecipheriv(ALGORITHM, key, nonceOf(number++, isLast));
      let block: Buffer;
      try {
        decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
        block = decipher.update(bytes.subarray(0, -TAG_BYTES));
        decipher.final();
      } catch {
        throw damaged();
      }
      yield block;
    }
  }

  remove(names: readonly string[]): Promise<void> {
    return this.plain.remove(names.map((name) => name + ENCRYPTED_SUFFIX));
  }

  close(): void {
    this.plain.close?.();
  }

  async *#encrypt(name: string, content: FileContent): AsyncGenerator<Buffer> {
    const salt = randomBytes(SALT_BYTES);
    yield Buffer.concat([salt, this.#derive(salt, 'check', CHECK_BYTES)]);
    const key = this.#derive(salt, `file ${name}`, KEY_BYTES);
    let number = 0;
    for await (const { bytes, isLast } of framesOf(content, FRAME_BYTES, FRAME_BYTES)) {
      const cipher = createCipheriv(ALGORITHM, key, nonceOf(number++, isLast));
      yield Buffer.concat([cipher.update(bytes), cipher.final(), cipher.getAuthTag()]);
    }
  }

  #derive(salt: Buffer, purpose: string, sizeBytes: number): Buffer {
    return Buffer.from(hkdfSync('sha256', this.#key, salt, `kvorum backup ${purpose}`, sizeBytes));
  }
}

/** The same location with encryption if `storage` is without, and the reverse. Only for names. */
export const otherPartOf = (storage: BackupStorage): BackupStorage =>
  storage.plain ?? new EncryptedStorage(storage, Buffer.alloc(0));

function nonceOf(number: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUInt32BE(number, 0);
  nonce.writeUInt8(Number(isLast), 4);
  return nonce;
}

/**
 * Splits the content into frames. The first one has its own size, and the last one can be smaller.
 */
async function* framesOf(
  content: FileContent,
  firstBytes: number,
  otherBytes: number,
): AsyncGenerator<{ readonly bytes: Buffer; readonly isLast: boolean }, undefined> {
  let blocks: Buffer[] = [];
  let waitingBytes = 0;
  let frameBytes = firstBytes;
  for await (const block of content) {
    blocks.push(block);
    waitingBytes += block.length;
    if (waitingBytes <= frameBytes) continue;
    let waiting = Buffer.concat(blocks, waitingBytes);
    while (waiting.length > frameBytes) {
      yield { bytes: waiting.subarray(0, frameBytes), isLast: false };
      waiting = waiting.subarray(frameBytes);
      frameBytes = otherBytes;
    }
    blocks = [waiting];
    waitingBytes = waiting.length;
  }
  yield { bytes: Buffer.concat(blocks, waitingBytes), isLast: true };
}
