/** The files of `--initial-root-password-file` and `--initial-restore-url`, and a lost password. */
import { seededRandom } from '../../../src/base/random.js';
import { encodeMainRevision } from '../../../src/mvcc/revision-key.js';
import { KeyValue } from '../../../src/proto/generated/mvccpb.js';
import { resetRootPassword } from '../../../src/server/services/root-password/reset.js';
import {
  type BoltRecords,
  measureBoltFile,
  writeBoltFile,
} from '../../../src/storage/bolt/index.js';
import { SimFile } from '../files.js';
import type { SimMachine } from '../member.js';

export const PASSWORD_FILE = '/password';
export const SNAPSHOT_FILE = '/etcd.db';
export const SNAPSHOT_KEY = 'ledger/snapshot;';

/** The database of an etcd that has one key. */
export async function snapshotWith(key: string): Promise<Buffer> {
  const record = KeyValue.encode({
    key: Buffer.from(key),
    createRevision: 2,
    modRevision: 2,
    version: 1,
  });
  const keys: BoltRecords = {
    name: 'key',
    async *visit(visit) {
      yield visit(encodeMainRevision(2), record, 0, record.length);
    },
  };
  const blocks: Buffer[] = [];
  for await (const block of writeBoltFile([keys], await measureBoltFile([keys])))
    blocks.push(Buffer.from(block));
  return Buffer.concat(blocks);
}

export const SNAPSHOT = await snapshotWith(SNAPSHOT_KEY);

/** Gives a machine its files, as volumes that outlive its disk. */
export function mountFiles({ disk, mounts }: SimMachine): void {
  for (const [path, content] of mounts) {
    const file = new SimFile();
    file.writeThrough(Buffer.from(content), 0);
    disk.root.change((entries) => entries.set(path.slice(1), file));
  }
}

export function resetPassword(machine: SimMachine, password: string, seed = 1): Promise<void> {
  const { dataDir, bcryptCost } = machine.options;
  const options = { dataDir, password, bcryptCost, timeoutMs: 10_000, handOver: async () => {} };
  return machine.runCommand('reset-root-password', (tools) =>
    resetRootPassword(options, { ...tools, random: seededRandom(seed) }),
  );
}
