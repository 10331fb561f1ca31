/** What happens to a member's store behind its back. */

import { METADATA_DIRECTORY, PURGE_MARK } from '../../src/base/layout.js';
import { encodeMainRevision } from '../../src/mvcc/revision-key.js';
import {
  BUCKET_PREFIXES,
  DELETED_PREFIX,
  LOCAL_PREFIX,
} from '../../src/storage/backend/buckets.js';
import { DeletedKeys } from '../../src/storage/backend/deleted-keys.js';
import { encodeNumber } from '../../src/storage/backend/numbers.js';
import {
  HEADER_BYTES,
  hasChecksum,
  RecordChecksums,
} from '../../src/storage/backend/record-checksum.js';
import type { Dice } from '../support/dice.js';
import type { SimMachine } from './member.js';
import type { Change, StoredRecords } from './stored-records.js';

export type StoreDamage = 'bit' | 'page' | 'file' | 'directory' | 'records';

const local = (name: string): string => `${String.fromCharCode(LOCAL_PREFIX)}${name}`;
const isRevision = (key: string): boolean => key.charCodeAt(0) === BUCKET_PREFIXES.key;
/** The bucket's prefix and the main revision. */
const revisionOf = (key: string): string => key.slice(0, 9);

export function damageStore(
  machine: SimMachine,
  kind: StoreDamage,
  dice: Dice,
  path = machine.backendPath,
): void {
  const records = machine.disk.databaseOf(path);
  if (records === undefined) return;
  const metadata = machine.disk.databaseOf(`${path}/${METADATA_DIRECTORY}`);
  const either = (dice.chance(25) ? metadata : undefined) ?? records;
  machine.mayRepair = true;
  if (kind === 'directory') {
    machine.disk.lose(path);
    machine.lacksStore = true;
  } else if (kind === 'file') either.hasLostFile = true;
  else if (kind === 'records') loseRevision(records, dice);
  else changeRecords(either, kind, dice);
}

/** Of those that have a checksum; new ones more often, since clients ask for them. */
function changeRecords(records: StoredRecords, kind: 'bit' | 'page', dice: Dice): void {
  const { keys, values } = records.view();
  const checked = keys.filter((key) => hasChecksum(values.get(key) as Buffer));
  const among = dice.chance(60) ? checked.filter(isRevision).slice(-10) : checked;
  const first = dice.below(Math.max(among.length, 1));
  for (const key of among.slice(first, first + (kind === 'bit' ? 1 : dice.between(1, 10)))) {
    const value = Buffer.from(values.get(key) as Buffer);
    const at = dice.below(value.length);
    if (kind === 'page') value.fill(0, dice.chance(50) ? 0 : at);
    else value[at] = (value[at] as number) ^ (1 << dice.below(8));
    if (!value.equals(values.get(key) as Buffer)) records.damage(key, value);
  }
}

/** As when LevelDB merges a table with a zeroed block. */
function loseRevision(records: StoredRecords, dice: Dice): void {
  const keys = records.view().keys.filter(isRevision);
  const lost = dice.pick([...new Set(keys.map(revisionOf))].slice(-30));
  for (const key of keys) if (revisionOf(key) === lost) records.damage(key, undefined);
}

/** The records of this revision vanish, if they are on the disk. */
export function loseRecordsOf(machine: SimMachine, revision: number): void {
  const records = machine.disk.databaseOf(machine.backendPath);
  const lost = revisionOf(
    String.fromCharCode(BUCKET_PREFIXES.key) + encodeMainRevision(revision).toString('latin1'),
  );
  for (const key of records?.view().keys.filter((each) => revisionOf(each) === lost) ?? []) {
    machine.mayRepair = true;
    records?.damage(key, undefined);
  }
}

/** The member has ended; makes of its store what a version with format 0, 1 or 2 would have written. */
export function toEarlierFormat(machine: SimMachine, dice: Dice): void {
  const { disk, backendPath } = machine;
  const records = disk.databaseOf(backendPath);
  const metadata = disk.databaseOf(`${backendPath}/${METADATA_DIRECTORY}`);
  const format = records?.get(local('format'))?.readUInt32BE(4);
  if (!records || !metadata || format !== 3 || machine.hasDamagedStore) return;
  if (dice.chance(20)) {
    leaveRevisionsBare(records, metadata);
    return;
  }
  records.apply(joined(records, metadata));
  records.sync();
  disk.lose(`${backendPath}/${METADATA_DIRECTORY}`);
  disk.lose(`${backendPath}/${PURGE_MARK}`);
  if (dice.chance(40)) return;
  const { values } = records.view();
  const changes: Change[] = [...values].map(([key, value]) => [key, bare(value)]);
  changes.push([local('sum'), undefined], [local('bare-from'), undefined]);
  const live = values.get(local('live'));
  if (live === undefined || dice.chance(50)) changes.push([local('format'), encodeNumber(1)]);
  else {
    const oldLive = '\0live';
    changes.push([local('format'), undefined], [local('live'), undefined], [oldLive, bare(live)]);
  }
  records.apply(changes);
  records.sync();
}

const bare = (value: Buffer): Buffer => (hasChecksum(value) ? value.subarray(HEADER_BYTES) : value);

/** As after a migration in place that has not reached them. */
function leaveRevisionsBare(records: StoredRecords, metadata: StoredRecords): void {
  const revisions = [...records.view().values].filter(([key]) => isRevision(key));
  records.apply(revisions.map(([key, value]) => [key, bare(value)]));
  const key = local('bare-from');
  metadata.apply([
    [key, new RecordChecksums().stored(Buffer.from(key, 'latin1'), Buffer.alloc(1))],
  ]);
  for (const part of [records, metadata]) part.sync();
}

/** The changes that make the revisions a whole store of format 2. */
function joined(records: StoredRecords, metadata: StoredRecords): Change[] {
  const isChunk = (key: string): boolean => key.charCodeAt(0) === DELETED_PREFIX;
  const { keys, values } = metadata.view();
  const contentOf = (key: string): Buffer => (values.get(key) as Buffer).subarray(HEADER_BYTES);
  const deleted = new DeletedKeys(keys.filter(isChunk).map(contentOf));
  const lastKey = contentOf(local('last')).toString('latin1');
  const isKept = (key: string): boolean =>
    isRevision(key) && key <= lastKey && !deleted.has(Buffer.from(key.slice(1), 'latin1'));
  const isOfFormat3 = (key: string): boolean =>
    isChunk(key) || ['last', 'deleted', 'newest', 'purges'].map(local).includes(key);
  return [
    ...records.view().keys.flatMap((key): Change[] => (isKept(key) ? [] : [[key, undefined]])),
    ...[...values].filter(([key]) => !isOfFormat3(key)),
    [local('format'), encodeNumber(2)],
  ];
}
