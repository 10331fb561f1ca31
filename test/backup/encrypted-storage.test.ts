import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import test from 'node:test';
import { type BackupStorage, DamageError } from '../../src/backup/index.js';
import { EncryptedStorage } from '../../src/backup/storage/encrypted.js';
import { MemoryStorage } from './saved-member.js';

async function read(storage: BackupStorage, name: string): Promise<Buffer> {
  const blocks: Buffer[] = [];
  for await (const block of storage.read(name)) blocks.push(block);
  return Buffer.concat(blocks);
}

test('files are read again with their key, whatever their size', async () => {
  const disk = new MemoryStorage();
  const storage = new EncryptedStorage(disk, randomBytes(32));
  for (const sizeBytes of [0, 1, 1 << 20, (1 << 20) + 1, 3_000_000]) {
    const content = randomBytes(sizeBytes);
    await storage.write('file', [content.subarray(0, 1000), content.subarray(1000)], sizeBytes);
    assert.ok((await read(storage, 'file')).equals(content));
  }
  await storage.write('file', [Buffer.from('a secret')], 8);
  assert.equal(disk.files.get('file.enc')?.includes('secret'), false);
});

test('a file that was renamed, cut, lengthened or changed is refused, and so is another key', async () => {
  const disk = new MemoryStorage();
  const key = randomBytes(32);
  const storage = new EncryptedStorage(disk, key);
  await storage.write('a', [randomBytes(2_500_000)], 2_500_000);
  const whole = disk.files.get('a.enc') ?? assert.fail();
  const frame = (1 << 20) + 16;
  const swapped = Buffer.concat([
    whole.subarray(0, 32),
    whole.subarray(32 + frame, 32 + 2 * frame),
    whole.subarray(32, 32 + frame),
    whole.subarray(32 + 2 * frame),
  ]);
  const flipped = Buffer.from(whole);
  flipped.writeUInt8(flipped.readUInt8(99) ^ 1, 99);
  const others = [whole.subarray(0, 32 + frame), whole.subarray(0, -1), swapped, flipped];
  for (const other of [...others, Buffer.concat([whole, whole]), whole.subarray(0, 9)]) {
    disk.files.set('a.enc', other);
    await assert.rejects(read(storage, 'a'), /^BackupError: a is damaged/);
  }
  disk.files.set('b.enc', whole);
  await assert.rejects(read(storage, 'b'), /written under another name/);
  await assert.rejects(read(new EncryptedStorage(disk, randomBytes(32)), 'b'), /another key/);
});

test('a changed head is damage to whoever has written or read a file with the key', async () => {
  const disk = new MemoryStorage();
  const key = randomBytes(32);
  const [writer, reader] = [new EncryptedStorage(disk, key), new EncryptedStorage(disk, key)];
  for (const name of ['whole', 'changed']) await writer.write(name, [Buffer.from('a')], 1);
  disk.files.get('changed.enc')?.fill(0, 0, 16);
  await assert.rejects(read(writer, 'changed'), DamageError);
  await assert.rejects(read(reader, 'changed'), (error) => !(error instanceof DamageError));
  await read(reader, 'whole');
  await assert.rejects(read(reader, 'changed'), DamageError);
});
