/** What happens to a member's files behind its back: the log, snapshot files, checkpoints, markers. */
import { basename, dirname } from 'node:path';
import { parseSegmentName } from '../../src/storage/wal/segments.js';
import { SyncMark, syncMarkPath } from '../../src/storage/wal/sync-mark.js';
import type { Dice } from '../support/dice.js';
import type { SimDisk } from './disk.js';
import { PAGE_BYTES, SECTOR_BYTES, type SimFile } from './files.js';
import type { SimMachine } from './member.js';

export type FileDamage = 'bit' | 'page' | 'cut' | 'missing';

const WAL_DIRECTORY = '/data/member/wal';
const MARK_PATH = syncMarkPath(WAL_DIRECTORY);

export function damageFile(machine: SimMachine, kind: FileDamage, dice: Dice): void {
  const { disk } = machine;
  const path = pickPath(disk, dice);
  if (path === undefined || machine.isReplacingItself) return;
  const file = disk.file(path);
  const at = kind === 'missing' || dice.chance(10) ? 0 : pickOffset(file, dice);
  const pageBytes = dice.pick([SECTOR_BYTES, PAGE_BYTES]) ?? PAGE_BYTES;
  const from = kind === 'page' ? at - (at % pageBytes) : at;
  if (kind !== 'bit' && looksTorn(disk, path, from)) return;
  if (kind === 'bit') file.flipBit(at, dice.below(8));
  else if (kind === 'page') file.zero(from, from + pageBytes);
  else if (kind === 'cut') file.cut(from);
  else disk.lose(path);
  disk.isDamaged = true;
  machine.mayRepair = true;
}

/** The newest segment more often: it holds what the member has promised last. */
function pickPath(disk: SimDisk, dice: Dice): string | undefined {
  // A log that has lost its end, and the mark as well, is a log that was never longer.
  const paths = [...disk.root.paths('')].filter((path) => !disk.isDamaged || path !== MARK_PATH);
  const newest = paths.findLast((path) => path.endsWith('.wal'));
  return dice.chance(40) ? newest : dice.pick(paths);
}

/** Near the end more often, where nothing that follows gives the damage away. */
function pickOffset(file: SimFile, dice: Dice): number {
  const { usedBytes } = file;
  const withinBytes = dice.chance(50) ? Math.min(usedBytes, 2000) : usedBytes;
  return Math.max(0, usedBytes - 1 - dice.below(Math.max(withinBytes, 1)));
}

/**
 * The one loss that is left out: that of only such records as the mark does not cover yet. A power
 * failure leaves the same of a write that was never acknowledged, and a member must start after that.
 * To tell the two apart would take a second sync for each write.
 */
function looksTorn(disk: SimDisk, path: string, from: number): boolean {
  if (dirname(path) !== WAL_DIRECTORY) return false;
  // It is about to become the newest segment.
  if (path.endsWith('.tmp')) return true;
  const segment = parseSegmentName(WAL_DIRECTORY, basename(path));
  if (segment === undefined) return false;
  const markFile = disk.find(MARK_PATH);
  if (markFile?.kind !== 'file') return true;
  // No later loss of power takes this mark back.
  markFile.sync();
  disk.directory(WAL_DIRECTORY).sync();
  const mark = SyncMark.decode(bytesOf(markFile, 0));
  const firstLost = bytesOf(disk.file(path), from).findIndex((byte) => byte !== 0);
  if (mark === undefined) return true;
  const offset = firstLost < 0 ? Number.POSITIVE_INFINITY : from + firstLost;
  return mark.sequence === segment.sequence
    ? mark.offset <= offset
    : mark.sequence < segment.sequence;
}

function bytesOf(file: SimFile, from: number): Buffer {
  const bytes = Buffer.alloc(PAGE_BYTES);
  return bytes.subarray(0, file.read(bytes, 0, bytes.length, from));
}
