/**
 * Marks that say which cluster has written a timeline. A restored copy has the cluster id of its
 * original, so a writer is named by the id of its Raft timeline (`base/timeline.ts`). The names say
 * everything:
 *
 * | in the timeline's first directory | |
 * |---|---|
 * | `by-<id>` | This writer has saved here |
 * | `by-<id>-rival` | It has run at the same time as the writer of an earlier timeline |
 * | `by--chosen` | The operator has chosen its writer with `backup accept` |
 * | `by-<id>-refused` | It is another writer, which has found this one running |
 */

import { shellLine } from '../base/shell-line.js';
import { firstDirectoryOf, type TimelineName } from './file-names.js';
import type { BackupStorage } from './storage/storage.js';

const NAME = /^([0-9a-f]+)\/([0-9TZ.]+)\/0{16}\/by-([0-9a-f]*)(?:-(rival|chosen|refused))?$/;
const CONTENT = Buffer.from('The name of this file tells which cluster saves here.\n');

export interface WriterMark {
  /** Empty if the cluster has none, as under an etcd's leadership. */
  readonly id: string;
  readonly kind?: 'rival' | 'chosen' | 'refused' | undefined;
}

/** Undefined if it is another file. */
export function parseMarkName(
  name: string,
): (TimelineName & { readonly name: string; readonly mark: WriterMark }) | undefined {
  const [matched, cluster = '', timeline = '', id = '', kind] = NAME.exec(name) ?? [];
  if (matched === undefined) return undefined;
  return { name, cluster, timeline, mark: { id, kind: kind as WriterMark['kind'] } };
}

export function writeMark(
  storage: BackupStorage,
  of: TimelineName,
  { id, kind }: WriterMark,
): Promise<void> {
  const name = `${firstDirectoryOf(of)}/by-${id}${kind ? `-${kind}` : ''}`;
  return storage.write(name, [CONTENT], CONTENT.length);
}

export async function readMarks(storage: BackupStorage, of: TimelineName): Promise<WriterMark[]> {
  const marks: WriterMark[] = [];
  for await (const name of storage.list(firstDirectoryOf(of))) {
    // The marks sort before all other files.
    if (name > `${firstDirectoryOf(of)}/c`) break;
    const file = parseMarkName(name);
    if (file !== undefined) marks.push(file.mark);
  }
  return marks;
}

/** A timeline has several if its cluster has moved to new addresses. */
export const writersOf = (marks: readonly WriterMark[] = []): string[] =>
  marks.flatMap(({ id, kind }) => (kind === 'refused' || id === '' ? [] : id));

export const hasMark = (marks: readonly WriterMark[] = [], wanted: WriterMark['kind']): boolean =>
  marks.some(({ kind }) => kind === wanted);

export const isUnsettled = (marks: readonly WriterMark[] | undefined): boolean =>
  hasMark(marks, 'rival') && !hasMark(marks, 'chosen');

export const acceptLine = (url: string, timeline: string): string =>
  shellLine('etcdutl', 'backup', 'accept', url, `--history=${timeline}`);
