/**
 * Loaded into a member's process before its program: makes its disk slow, or hang, as the files tell that the
 * environment names.
 *
 * - `KVORUM_TEST_DISK_DELAY_FILE`: each sync, and each write to the log, takes so many milliseconds longer.
 * - `KVORUM_TEST_DISK_HANG_FIFO`: while this named pipe exists, whatever changes the log hangs in the system,
 *   and keeps its thread of the pool, until somebody opens the pipe for writing.
 * - That name with `-store` at its end: while this file exists, no batch of LevelDB is written.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

type Done = (error: NodeJS.ErrnoException | null, result?: number) => void;
type FileCall = (descriptor: number, ...rest: unknown[]) => void;
type Open = (path: unknown, ...rest: unknown[]) => void;

const delayFile = process.env.KVORUM_TEST_DISK_DELAY_FILE ?? '';
const hangFifo = process.env.KVORUM_TEST_DISK_HANG_FIFO ?? '';
/** A segment of the log, under its name or before it or its directory has one. */
const LOG_FILE = /\/wal(\.tmp)?\/[^/]+\.(wal|tmp)$/;
const logDescriptors = new Set<number>();
const systemOpen = fs.open as Open;
const systemClose = fs.close;

function delayMs(): number {
  // An exception for each write would cost more than the write.
  if (!fs.existsSync(delayFile)) return 0;
  try {
    return Number(fs.readFileSync(delayFile, 'utf8'));
  } catch {
    return 0;
  }
}

/** Goes on when the disk does. */
function whenDiskMoves(isLog: boolean, goOn: () => void): void {
  const later = delayMs();
  if (later > 0) setTimeout(goOn, later);
  else if (!isLog || !fs.existsSync(hangFifo)) goOn();
  else {
    const opened: Done = (error, descriptor) => {
      if (error === null && descriptor !== undefined) systemClose(descriptor);
      goOn();
    };
    systemOpen(hangFifo, 'r', opened);
  }
}

const faulty =
  (call: FileCall, takesLogOnly: boolean): FileCall =>
  (descriptor, ...rest) => {
    const isLog = logDescriptors.has(descriptor);
    if (isLog || !takesLogOnly) whenDiskMoves(isLog, () => call(descriptor, ...rest));
    else call(descriptor, ...rest);
  };

/** A member reaches its files through descriptors of their directories (`storage/anchored-disk.ts`). */
const realPathOf = (path: string): string =>
  path.replace(/^(\/proc\/self\/fd\/\d+)\/\./, (_, alias) => fs.readlinkSync(alias));

const open: Open = (path, ...rest) => {
  const done = rest.pop() as Done;
  const opened: Done = (error, descriptor) => {
    if (error === null && descriptor !== undefined) {
      // The numbers of closed files are used again.
      if (LOG_FILE.test(realPathOf(String(path)))) logDescriptors.add(descriptor);
      else logDescriptors.delete(descriptor);
    }
    done(error, descriptor);
  };
  systemOpen(path, ...rest, opened);
};

const dlopen = process.dlopen;
process.dlopen = (module, ...rest) => {
  dlopen(module, ...rest);
  const binding = (module as { exports: { batch_write?: (...given: unknown[]) => unknown } })
    .exports;
  const write = binding.batch_write;
  if (write === undefined) return;
  binding.batch_write = async (...given) => {
    while (fs.existsSync(`${hangFifo}-store`)) await new Promise((goOn) => setTimeout(goOn, 50));
    return write(...given);
  };
};

Object.assign(fs, {
  open,
  write: faulty(fs.write as FileCall, true),
  writev: faulty(fs.writev as FileCall, true),
  ftruncate: faulty(fs.ftruncate as FileCall, true),
  fdatasync: faulty(fs.fdatasync as FileCall, false),
  fsync: faulty(fs.fsync as FileCall, false),
});
syncBuiltinESMExports();
