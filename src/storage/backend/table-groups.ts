/**
 * Tables whose keys overlap, directly or through others. LevelDB merges only within such a group, and keeps all
 * its input until the end. So the size of a group is the most free space that a merge in it can need.
 */
import type { Table } from './database.js';

export interface TableGroup<T extends Table = Table> extends Table {
  /** By their first keys. */
  readonly tables: readonly T[];
}

/** In ascending order. */
export function groupsOf<T extends Table>(tables: readonly T[]): TableGroup<T>[] {
  const groups: { firstKey: Buffer; lastKey: Buffer; sizeBytes: number; tables: T[] }[] = [];
  for (const table of tables.toSorted((a, b) => a.firstKey.compare(b.firstKey))) {
    const { firstKey, lastKey, sizeBytes } = table;
    const group = groups.at(-1);
    if (group === undefined || group.lastKey.compare(firstKey) < 0) {
      groups.push({ firstKey, lastKey, sizeBytes, tables: [table] });
      continue;
    }
    if (lastKey.compare(group.lastKey) > 0) group.lastKey = lastKey;
    group.sizeBytes += sizeBytes;
    group.tables.push(table);
  }
  return groups;
}

export const sizeOfAll = (tables: readonly Pick<Table, 'sizeBytes'>[]): number =>
  tables.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
