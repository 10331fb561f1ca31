import type { Backend } from '../../storage/backend/index.js';

/** A WAL that a backend may belong to. */
export interface LogExtent {
  /** The WAL starts after this entry. */
  readonly snapshotIndex: number;
  readonly lastIndex: number;
  /** The term of an entry of the WAL. */
  readonly termOf: (index: number) => number | undefined;
}

/**
 * The backend must reach at least the start of the WAL, and must not be ahead of its end, because entries are
 * applied only after they are durable in the WAL. Otherwise a part of the data is missing, and the member
 * would show a state that never existed. Returns what is wrong with the WAL; undefined if both belong
 * together.
 */
export function logMismatch(
  { consistentIndex, consistentTerm }: Pick<Backend, 'consistentIndex' | 'consistentTerm'>,
  { snapshotIndex, lastIndex, termOf }: LogExtent,
): string | undefined {
  if (consistentIndex < snapshotIndex) {
    return `starts after entry ${snapshotIndex}: a part of the data is missing`;
  }
  if (consistentIndex > lastIndex) {
    return `ends at entry ${lastIndex}: a part of the WAL is missing`;
  }
  const term = termOf(consistentIndex);
  if (consistentIndex === 0 || term === consistentTerm) return undefined;
  return `has this entry with term ${term}, not ${consistentTerm}: backend and WAL do not belong together`;
}
