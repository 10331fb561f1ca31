/**
 * Histories that continue each other form a **line**. It begins when a cluster is founded empty, and goes
 * on through gaps, forced starts, restores and promotions. Restores, standbys and expiry keep to the main
 * line, so a cluster that has lost its data does not displace the backup of that data.
 *
 * The name of one file in each history tells its line. Earlier versions ignore it, and write none.
 */

import { shellLine } from '../base/shell-line.js';
import { type Piece, sortable } from './pieces.js';
import type { BackupStorage } from './storage/storage.js';

/** Of two files in a history, the one that is earlier here counts. */
const KINDS = ['accepted', 'unrelated', 'unattended', 'promoted', 'main'] as const;
const NAME = /^([0-9a-f]+)\/([0-9TZ.]+)\/0{16}\/line-([0-9TZ.]+)-([a-z]+)$/;
const CONTENT = Buffer.from('The name of this file tells which histories this one continues.\n');

export interface HistoryLine {
  /** When it began, written like the name of a history. */
  readonly root: string;
  /**
   * - `main`: it continues what is saved before it, or nothing with keys is.
   * - `unattended`: the same, by a restore that no person has run.
   * - `promoted`: the same, by a standby that has taken the place of a cluster with another id.
   * - `unrelated`: it does not.
   * - `accepted`: a person has made it the main line.
   */
  readonly kind: (typeof KINDS)[number];
}

/** That of a history without the file: whichever is the main one. */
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

/** Founders that begin a history at the same moment each write their own root. All stand for one line. */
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

/** Why a history is passed over, and the command that changes that. */
export function unrelatedText(url: string, history: string): string {
  const accept = shellLine('etcdutl', 'backup', 'accept', url, `--history=${history}`);
  return (
    `history ${history} does not continue the data that was saved before it, so restores and ` +
    `standbys pass it over. To give up that data for it, run: ${accept}`
  );
}
