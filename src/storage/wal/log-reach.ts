import { ProtoReader } from '../../proto/wire.js';
import type { Disk } from '../disk.js';
import { decodeEntry } from '../raft-codec.js';
import { WalError, WalTornError } from './errors.js';
import { RECORD_ENTRY, RECORD_SNAPSHOT } from './record-encoder.js';
import { type RecordVisitor, readRecords } from './record-reader.js';
import { listSegments } from './segments.js';
import { decodeWalSnapshot } from './wal-snapshot.js';

/** The term of the snapshot with which a restore ends. The entries before it do not lead to it. */
export const RESTORED_TERM = 1;

/** How far back the WAL has all entries, whatever snapshots it records. */
export interface LogReach {
  /** The WAL has every entry after this one. */
  readonly index: number;
  /** Undefined for an entry that the WAL does not know. */
  termOf(index: number): number | undefined;
}

/** Reads all segments, and keeps no entries. A damaged segment ends the reach. */
export async function readLogReach(disk: Disk, directory: string): Promise<LogReach> {
  const fields = new ProtoReader(new Uint8Array(0));
  let reach = 0;
  let last = 0;
  /** Each term with its first known entry. */
  let terms = [{ index: 0, term: 0 }];
  const termOf = (index: number): number | undefined =>
    index > last ? undefined : terms.findLast((run) => run.index <= index)?.term;
  const visit: RecordVisitor = (type, data, start, end) => {
    fields.reset(data, start, end);
    if (type === RECORD_ENTRY) {
      const { index, term } = decodeEntry(fields);
      if (index > last + 1 || index <= reach) [reach, terms] = [index - 1, []];
      while ((terms.at(-1)?.index ?? -1) >= index) terms.pop();
      if (terms.at(-1)?.term !== term) terms.push({ index, term });
      last = index;
    } else if (type === RECORD_SNAPSHOT) {
      const { index, term } = decodeWalSnapshot(fields);
      if (index <= reach) return;
      // A snapshot that does not match an entry of this WAL has come from a leader.
      if (termOf(index) !== term) [reach, last, terms] = [index, index, [{ index, term }]];
      else if (term === RESTORED_TERM) reach = index;
    }
  };
  for (const segment of await listSegments(disk, directory)) {
    await readRecords(disk, [segment], visit).catch((error: unknown) => {
      if (!(error instanceof WalError)) throw error;
      if (!(error instanceof WalTornError)) [reach, terms] = [last, []];
    });
  }
  return { index: reach, termOf };
}
