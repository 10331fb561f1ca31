/**
 * A **lineage** is a series of timelines that continue each other. It begins when a cluster is
 * bootstrapped empty, and continues through gaps, forced starts, restores and promotions. Restores,
 * standbys and expiry use only the main lineage. So a cluster that has lost its data and restarted
 * empty does not displace the backup of that data.
 *
 * Each timeline has a file `line-…`, whose name identifies its lineage. Earlier versions ignore
 * this file, and write none.
 */

import { shellLine } from '../base/shell-line.js';
import { type Piece, sortable } from './pieces.js';
import type { BackupStorage } from './storage/storage.js';

/** If a timeline has several such files, the kind that comes first in this list counts. */
const KINDS = ['accepted', 'unrelated', 'unattended', 'promoted', 'main'] as const;
const NAME = /^([0-9a-f]+)\/([0-9TZ.]+)\/0{16}\/line-([0-9TZ.]+)-([a-z]+)$/;
const CONTENT = Buffer.from('The name of this file tells which histories this one continues.\n');

export interface HistoryLine {
  /** When the lineage began, in the format of a timeline's name. This identifies it. */
  readonly root: string;
  /**
   * - `main`: it continues the earlier data in the backup, or there is none with keys.
   * - `unattended`: it continues that data, from a restore that a member ran by itself.
   * - `promoted`: it continues the data of a cluster with another id, whose standby it was.
   * - `unrelated`: it does not continue the earlier data.
   * - `accepted`: the operator has made it the main lineage with `backup accept`.
   */
  readonly kind: (typeof KINDS)[number];
}

/** The lineage of a timeline without the file. It matches whichever is the main one. */
export const ANY_LINE: HistoryLine = { root: '0', kind: 'main' };

/** The revision of a store to which no key was ever written. */
export const EMPTY_REVISION = 1;

type HistoryName = Pick<Piece, 'cluster' | 'history'>;

const directoryOf = ({ cluster, history }: HistoryName): string =>
  `${cluster}/${history}/${sortable(0)}`;

export const isUnrelated = (line: HistoryLine | undefined): boolean => line?.kind === 'unrelated';

/** Whether both are the main line, or the same unrelated one. */
export const isSameLine = (a = ANY_LINE, b = ANY_LINE): boolean =>
  isUnrelated(a) ? isUnrelated(b) && a.root === b.root : !isUnrelated(b);

export const decisiveLine = (a: HistoryLine | undefined, b: HistoryLine): HistoryLine =>
  a !== undefined && KINDS.indexOf(a.kind) <= KINDS.indexOf(b.kind) ? a : b;

/** Undefined if it is another file. */
export function parseLineName(
  name: string,
): (HistoryName & { name: string; line: HistoryLine }) | undefined {
  const [, cluster = '', history = '', root = '', word] = NAME.exec(name) ?? [];
  const kind = KINDS.find((known) => known === word);
  return kind && { name, cluster, history, line: { root, kind } };
}

export function writeLine(
  storage: BackupStorage,
  of: HistoryName,
  { root, kind }: HistoryLine,
): Promise<void> {
  return storage.write(`${directoryOf(of)}/line-${root}-${kind}`, [CONTENT], CONTENT.length);
}

/**
 * Reads the lineage of a timeline. Initial members that begin a timeline at the same moment each
 * write a file with their own root. All these roots stand for one lineage, and `onRoot` gets each.
 */
export async function readLine(
  storage: BackupStorage,
  of: HistoryName,
  onRoot?: (root: string) => void,
): Promise<HistoryLine> {
  let line: HistoryLine | undefined;
  for await (const name of storage.list(directoryOf(of))) {
    if (name > `${directoryOf(of)}/log`) break;
    const file = parseLineName(name);
    if (file === undefined) continue;
    onRoot?.(file.line.root);
    line = decisiveLine(line, file.line);
  }
  return line ?? ANY_LINE;
}

/** Why restores skip a timeline, and the command that changes that. */
export function unrelatedText(url: string, history: string): string {
  const accept = shellLine('etcdutl', 'backup', 'accept', url, `--history=${history}`);
  return (
    `history ${history} does not continue the data that was saved before it, so restores and ` +
    `standbys pass it over. To give up that data for it, run: ${accept}`
  );
}
