import { type FileHandle, open, rename, rm } from 'node:fs/promises';
import { asError } from '../../../base/errors.js';
import { Maintenance } from '../../../proto/generated/etcdserverpb.js';
import { syncFile } from '../../../storage/disk.js';
import { withCapacity } from '../../../storage/with-capacity.js';
import { onlyArgument } from '../../framework/command.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { ProgressBar } from '../../framework/progress-bar.js';
import type { Command, CommandGroup, Invocation } from '../command.js';
import { checkSnapshotTarget, openErrorText } from '../file-errors.js';
import type { Session } from '../session.js';
import { chooseSource } from './snapshot-source.js';

/** The size of the SHA-256 after the pages. The pages' size is a multiple of SECTOR_BYTES. */
const DIGEST_BYTES = 32;
const SECTOR_BYTES = 512;
/** A message has 32 KiB, and each write is a pass through the thread pool. */
const WRITE_BYTES = 1 << 20;

const failed = (message: string): CommandError => new CommandError(EXIT.interrupted, message);

/** Writes the received data and makes it durable; returns the server's version. */
async function receive(session: Session, file: FileHandle): Promise<string> {
  const { options } = session;
  const endpoint = await chooseSource(session);
  const connection = await session.connect([endpoint]);
  // By default the transfer has no time limit, but connecting has one.
  if (!(await connection.isReachable(session.commandTimeoutMs))) {
    const reason = connection.lastFailure ?? 'no answer';
    throw failed(`cannot reach ${endpoint} (${reason}): set its address with --endpoints`);
  }
  const timeoutMs = options.isSet('command-timeout')
    ? session.commandTimeoutMs
    : Number.POSITIVE_INFINITY;
  using progress = new ProgressBar(session.terminal, 'Saving the snapshot');
  let sizeBytes = 0;
  let version = '';
  let buffer: Buffer = Buffer.alloc(0);
  let waitingBytes = 0;
  for await (const message of connection.serverStream(
    Maintenance.methods.snapshot,
    {},
    timeoutMs,
  )) {
    buffer = withCapacity(buffer, waitingBytes + message.blob.length, waitingBytes);
    buffer.set(message.blob, waitingBytes);
    waitingBytes += message.blob.length;
    if (waitingBytes >= WRITE_BYTES) {
      await file.writeFile(buffer.subarray(0, waitingBytes));
      waitingBytes = 0;
    }
    sizeBytes += message.blob.length;
    version = message.version;
    progress.show(sizeBytes, sizeBytes + Number(message.remainingBytes));
  }
  if (sizeBytes % SECTOR_BYTES !== DIGEST_BYTES) {
    throw failed(`sha256 checksum not found [bytes: ${sizeBytes}]`);
  }
  await file.writeFile(buffer.subarray(0, waitingBytes));
  await syncFile(file);
  return version;
}

/** The file gets its final name only when it is complete. */
async function runSave(session: Session, invocation: Invocation): Promise<void> {
  const path = onlyArgument(invocation, 'snapshot save expects one argument <filename>');
  await session.prepare();
  checkSnapshotTarget(path, EXIT.interrupted);
  const part = `${path}.part`;
  const file = await open(part, 'w', 0o600).catch((error: unknown) => {
    throw failed(`could not open ${part} (${openErrorText(part, error)})`);
  });
  let version: string;
  try {
    version = await receive(session, file);
    await file.close();
    await rename(part, path);
  } catch (error) {
    await file.close();
    await rm(part, { force: true });
    throw error instanceof CommandError ? error : failed(asError(error).message);
  }
  session.terminal.write(`Snapshot saved at ${path}\n`);
  if (version !== '') session.terminal.write(`Server version ${version}\n`);
}

const EXAMPLES = [
  '# A backup of the member at --endpoints',
  'etcdctl snapshot save /backup/etcd.db',
  '',
  '# With the certificates that kubeadm creates',
  'etcdctl --endpoints=https://127.0.0.1:2379 --cacert=/etc/kubernetes/pki/etcd/ca.crt \\',
  '  --cert=/etc/kubernetes/pki/etcd/server.crt --key=/etc/kubernetes/pki/etcd/server.key \\',
  '  snapshot save /backup/etcd.db',
].join('\n');

const save: Command = {
  usage: 'snapshot save <filename>',
  summary: 'Saves the state of a member to a file, from which etcdutl can restore it',
  options: [],
  examples: EXAMPLES,
  run: runSave,
};

export const snapshot: CommandGroup = {
  summary: 'Saves backups',
  options: [],
  examples: EXAMPLES,
  commands: { save },
  moved: { restore: 'etcdutl snapshot restore', status: 'etcdutl snapshot status' },
};
