/** What happens to a member's store behind its back. */
import {
  BUCKET_PREFIXES,
  LOCAL_PREFIX,
  OLD_LOCAL_PREFIX,
} from '../../src/storage/backend/buckets.js';
import { encodeNumber } from '../../src/storage/backend/numbers.js';
import { HEADER_BYTES, hasChecksum } from '../../src/storage/backend/record-checksum.js';
import type { Dice } from '../durability/support/dice.js';
import type { SimMachine } from './member.js';
import type { Change, StoredRecords } from './stored-records.js';

export type StoreDamage = 'bit' | 'page' | 'file' | 'folder' | 'records';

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
  machine.mayRepair = true;
  if (kind === 'folder') {
    machine.disk.lose(path);
    machine.lacksStore = true;
  } else if (kind === 'file') records.hasLostFile = true;
  else if (kind === 'records') loseRevision(records, dice);
  else changeRecords(records, kind, dice);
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

/** As when LevelDB merges a table with a zeroed block. The newest revision lies beside the store's totals. */
function loseRevision(records: StoredRecords, dice: Dice): void {
  const keys = records.view().keys.filter(isRevision);
  const lost = dice.pick([...new Set(keys.map(revisionOf))].slice(-30, -1));
  for (const key of keys) if (revisionOf(key) === lost) records.damage(key, undefined);
}

/** The member has ended; makes of its store what a version with format 0 or 1 would have written. */
export function toEarlierFormat(machine: SimMachine, dice: Dice): void {
  const records = machine.disk.databaseOf(machine.backendPath);
  if (records === undefined || machine.hasDamagedStore) return;
  const { values } = records.view();
  const bare = (value: Buffer): Buffer =>
    hasChecksum(value) ? value.subarray(HEADER_BYTES) : value;
  const changes: Change[] = [...values].map(([key, value]) => [key, bare(value)]);
  changes.push([local('sum'), undefined], [local('bare-from'), undefined]);
  const live = values.get(local('live'));
  if (live === undefined || dice.chance(50)) changes.push([local('format'), encodeNumber(1)]);
  else {
    const oldLive = `${String.fromCharCode(OLD_LOCAL_PREFIX)}live`;
    changes.push([local('format'), undefined], [local('live'), undefined], [oldLive, bare(live)]);
  }
  records.apply(changes);
  records.sync();
}
