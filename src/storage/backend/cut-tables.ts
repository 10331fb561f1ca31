/**
 * Cuts the tables of a closed database, so that no group of overlapping tables is large, and no table has both
 * revisions and other records. Format 2 wrote such tables all the time, and so did a physical compaction of early 0.3.0.
 * LevelDB would merge such a table with all that it overlaps, and it has no call that cuts one.
 *
 * 1. Choose borders between the tables of each large group.
 * 2. Copy one table that crosses a border into pieces that cross none. Every entry keeps its sequence number.
 * 3. Replace the manifest by one that lists the pieces, and remove the table.
 * 4. On a small volume, replace each group in the same way, by tables that do not overlap.
 *
 * The records are the same after each step, so a crash can end it anywhere, and the data format does not change.
 */
import { join } from 'node:path';
import { roomIn } from '../free-bytes.js';
import { LEAVES_FREE_BYTES } from '../space-budget.js';
import { withRoom } from '../with-room.js';
import { writeBlocks } from '../write-blocks.js';
import { MAX_TABLE_BYTES, type Table } from './database.js';
import { BEYOND_LAST_KEY, FIRST_KEY } from './level-store.js';
import {
  type BlockEntries,
  type BuiltTable,
  compareKeys,
  type EntrySink,
  isDeletion,
  type Manifest,
  type ManifestReader,
  replaceManifest,
  TableBuilder,
  type TableFile,
  tableName,
  unusedNumber,
  userKeyLength,
  userKeyOf,
  walkTables,
} from './leveldb/index.js';
import { prefixedRange } from './scan.js';
import { groupsOf, MAX_GROUP_BYTES, sizeOfAll, type TableGroup } from './table-groups.js';

const KEY_BUCKET = prefixedRange('key');
/** Borders are estimates, which count all bytes of a table at its first key. So the cut is repeated. */
const MAX_ROUNDS = 4;

interface LeveledTable extends Table {
  readonly level: number;
  readonly file: TableFile;
}

/** Tables that are replaced in one step, by pieces in one level. */
interface Cut {
  readonly tables: readonly LeveledTable[];
  readonly level: number;
}

export const needsCuts = (manifest: Manifest): boolean => planOf(manifest).cuts.length > 0;

/**
 * Writes the pieces in `scratch` first. If it has left out tables for lack of free space, it resolves to
 * the space that they need, and otherwise to 0.
 * @throws BackendCorruptError
 */
export async function cutTables(manifest: ManifestReader, scratch: string): Promise<number> {
  let lackedBytes = 0;
  for (let round = 0; round < MAX_ROUNDS && lackedBytes === 0; round++) {
    const { borders, cuts } = planOf((await manifest.read()) as Manifest);
    for (const cut of cuts) {
      const sizeBytes = sizeOfAll(cut.tables);
      if ((await roomIn(manifest.disk, manifest.path, 'rescue')) < sizeBytes)
        lackedBytes = Math.max(lackedBytes, sizeBytes + LEAVES_FREE_BYTES.rescue);
      else await replaceByPieces(manifest, scratch, cut, new Pieces(borders, true));
    }
  }
  return lackedBytes;
}

/**
 * Whether {@link mergeGroups} is needed. LevelDB merges overlapping tables when it likes, and a reader such as a
 * snapshot keeps the old ones meanwhile. So the disk must have room for all of them twice.
 */
export async function needsMerges(manifest: ManifestReader): Promise<boolean> {
  const sizeBytes = sizeOfAll(smallGroupsOf((await manifest.read()) as Manifest));
  const roomBytes = await roomIn(manifest.disk, manifest.path, 'besideReader');
  return sizeBytes > MAX_GROUP_BYTES && roomBytes < sizeBytes;
}

/** Replaces each small group by tables that do not overlap, as far as there is room. */
export async function mergeGroups(manifest: ManifestReader, scratch: string): Promise<void> {
  for (const { tables, sizeBytes } of smallGroupsOf((await manifest.read()) as Manifest)) {
    if ((await roomIn(manifest.disk, manifest.path, 'rescue')) < sizeBytes) continue;
    const level = Math.max(1, ...tables.map((table) => table.level));
    // No other table has these keys, so a deletion has nothing left to hide.
    await replaceByPieces(manifest, scratch, { tables, level }, new Pieces([], false));
  }
}

const smallGroupsOf = (manifest: Manifest): TableGroup<LeveledTable>[] =>
  groupsOf(tablesOf(manifest)).filter(
    ({ tables, sizeBytes }) => tables.length > 1 && sizeBytes <= 2 * MAX_GROUP_BYTES,
  );

function tablesOf({ levels }: Manifest): LeveledTable[] {
  return levels.flatMap((files, level) =>
    files.map((file): LeveledTable => {
      const [firstKey, lastKey] = [userKeyOf(file.firstKey), userKeyOf(file.lastKey)];
      return { firstKey, lastKey, sizeBytes: file.sizeBytes, level, file };
    }),
  );
}

function planOf(manifest: Manifest): { borders: Buffer[]; cuts: Cut[] } {
  const tables = tablesOf(manifest);
  const large = groupsOf(tables).filter(({ sizeBytes }) => sizeBytes > MAX_GROUP_BYTES);
  const borders = [
    KEY_BUCKET.gte,
    KEY_BUCKET.lt,
    ...large.flatMap((group) => bordersIn(group.tables)),
  ];
  borders.sort(Buffer.compare);
  const isWide = ({ firstKey, lastKey, sizeBytes }: Table): boolean =>
    (sizeBytes > MAX_GROUP_BYTES && !firstKey.equals(lastKey)) ||
    borders.some((border) => firstKey.compare(border) < 0 && lastKey.compare(border) >= 0);
  const wide = tables.filter(isWide);
  // In level 0, a higher number means newer entries, so pieces cannot stay there. They join level 1.
  const top = groupsOf(tables.filter(({ level }) => level <= 1))
    .map((group) => group.tables)
    .filter((group) => group.some((table) => table.level === 0 && wide.includes(table)));
  const others = wide.filter((table) => !top.some((group) => group.includes(table)));
  const cuts = [
    ...top.map((group) => ({ tables: group, level: 1 })),
    ...others.map((table) => ({ tables: [table], level: table.level })),
  ];
  return { borders, cuts };
}

/** First keys of tables, about a table's size apart. It avoids those within a lower table, which is usually full. */
function bordersIn(tables: readonly LeveledTable[]): Buffer[] {
  const borders: Buffer[] = [];
  let reaching: LeveledTable[] = [];
  let sizeBytes = 0;
  for (const table of tables) {
    reaching = reaching.filter(({ lastKey }) => lastKey.compare(table.firstKey) >= 0);
    const isWithinLower = reaching.some(({ level }) => level > table.level);
    if (sizeBytes >= (isWithinLower ? 2 : 1) * MAX_TABLE_BYTES) {
      borders.push(table.firstKey);
      sizeBytes = 0;
    }
    reaching.push(table);
    sizeBytes += table.sizeBytes;
  }
  return borders;
}

async function replaceByPieces(
  manifest: ManifestReader,
  scratch: string,
  { tables, level }: Cut,
  pieces: Pieces,
): Promise<void> {
  const { disk, path } = manifest;
  const before = (await manifest.read()) as Manifest;
  const numbers = new Set(tables.map(({ file }) => file.number));
  const levelsWith = (isCut: boolean): TableFile[][] =>
    before.levels.map((files) => files.filter(({ number }) => numbers.has(number) === isCut));
  const firstNumber = await unusedNumber(manifest);
  const written: TableFile[] = [];
  const writeFinished = async (): Promise<void> => {
    for (const { bytes, firstKey, lastKey } of pieces.finished.splice(0)) {
      const number = firstNumber + written.length;
      const table = { number, sizeBytes: bytes.length, firstKey, lastKey };
      const file = await disk.open(join(scratch, tableName(table)), 'create');
      await writeBlocks(file, [bytes]).finally(() => file.close());
      written.push(table);
    }
  };
  const source = { disk, path, read: async () => ({ ...before, levels: levelsWith(true) }) };
  for await (const _ of walkTables(source, { from: FIRST_KEY, below: BEYOND_LAST_KEY }, pieces)) {
    await writeFinished();
  }
  pieces.finish();
  await writeFinished();
  for (const name of written.map(tableName))
    await disk.rename(join(scratch, name), join(path, name));
  const levels = levelsWith(false);
  levels[level] = [...(levels[level] ?? []), ...written];
  await replaceManifest(manifest, { ...before, levels });
  for (const { file } of tables) await disk.remove(join(path, tableName(file)));
}

/** Fills tables that end at the borders and at their usual size. Of each key, only the newest entry is needed. */
class Pieces implements EntrySink {
  readonly finished: BuiltTable[] = [];
  readonly #builder = new TableBuilder();
  readonly #borders: readonly Buffer[];
  readonly #keepsDeletions: boolean;
  #passed = 0;
  #lastKey: Buffer = Buffer.alloc(0);
  #lastLength = 0;

  constructor(borders: readonly Buffer[], keepsDeletions: boolean) {
    this.#borders = borders;
    this.#keepsDeletions = keepsDeletions;
  }

  get position(): Buffer {
    return this.#lastKey.subarray(0, this.#lastLength);
  }

  take(entry: BlockEntries): void {
    const { key, keyLength, valueStart, valueEnd } = entry;
    const length = userKeyLength(keyLength);
    if (compareKeys(key, length, this.#lastKey, this.#lastLength) <= 0) return;
    this.#lastKey = withRoom(this.#lastKey, length);
    this.#lastLength = key.copy(this.#lastKey, 0, 0, length);
    if (!this.#keepsDeletions && isDeletion(key, keyLength)) return;
    for (; this.#passed < this.#borders.length; this.#passed++) {
      const border = this.#borders[this.#passed] as Buffer;
      if (compareKeys(key, length, border, border.length) < 0) break;
      this.finish();
    }
    if (this.#builder.sizeBytes + valueEnd - valueStart > MAX_TABLE_BYTES) this.finish();
    this.#builder.add(entry);
  }

  /** Ends the current piece. */
  finish(): void {
    if (this.#builder.sizeBytes > 0) this.finished.push(this.#builder.finish());
  }
}
