/**
 * A **lineage** is a series of timelines that continue each other. It begins when a cluster is
 * bootstrapped empty, and continues through gaps, forced starts, restores and promotions. Restores,
 * standbys and expiry use only the main lineage. So a cluster that has lost its data and restarted
 * empty does not displace the backup of that data.
 *
 * Each timeline has a file `line-…`, whose name identifies its lineage. The oldest backups lack it.
 */

import { firstDirectoryOf, type TimelineName } from './file-names.js';
import type { BackupStorage } from './storage/storage.js';
import { acceptLine } from './writer-marks.js';

/** If a timeline has several such files, the kind that comes first in this list counts. */
const KINDS = ['accepted', 'unrelated', 'unattended', 'promoted', 'main'] as const;
const NAME = /^([0-9a-f]+)\/([0-9TZ.]+)\/0{16}\/line-([0-9TZ.]+)-([a-z]+)$/;
const CONTENT = Buffer.from('The name of this file tells which histories this one continues.\n');

export interface Lineage {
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
export const ANY_LINEAGE: Lineage = { root: '0', kind: 'main' };

/** The revision of a store to which no key was ever written. */
export const EMPTY_REVISION = 1;

export const isUnrelated = (lineage: Lineage | undefined): boolean => lineage?.kind === 'unrelated';

/** Whether both are the main lineage, or the same unrelated one. */
export const isSameLineage = (a = ANY_LINEAGE, b = ANY_LINEAGE): boolean =>
  isUnrelated(a) ? isUnrelated(b) && a.root === b.root : !isUnrelated(b);

export const decisiveLineage = (a: Lineage | undefined, b: Lineage): Lineage =>
  a !== undefined && KINDS.indexOf(a.kind) <= KINDS.indexOf(b.kind) ? a : b;

/** Undefined if it is another file. */
export function parseLineageName(
  name: string,
): (TimelineName & { name: string; lineage: Lineage }) | undefined {
  const [, cluster = '', timeline = '', root = '', word] = NAME.exec(name) ?? [];
  const kind = KINDS.find((known) => known === word);
  return kind && { name, cluster, timeline, lineage: { root, kind } };
}

export function writeLineage(
  storage: BackupStorage,
  of: TimelineName,
  { root, kind }: Lineage,
): Promise<void> {
  return storage.write(`${firstDirectoryOf(of)}/line-${root}-${kind}`, [CONTENT], CONTENT.length);
}

/**
 * Reads the lineage of a timeline. Initial members that begin a timeline at the same moment each
 * write a file with their own root. All these roots stand for one lineage, and `onRoot` gets each.
 */
export async function readLineage(
  storage: BackupStorage,
  of: TimelineName,
  onRoot?: (root: string) => void,
): Promise<Lineage> {
  let lineage: Lineage | undefined;
  for await (const name of storage.list(firstDirectoryOf(of))) {
    if (name > `${firstDirectoryOf(of)}/log`) break;
    const file = parseLineageName(name);
    if (file === undefined) continue;
    onRoot?.(file.lineage.root);
    lineage = decisiveLineage(lineage, file.lineage);
  }
  return lineage ?? ANY_LINEAGE;
}

/** Why restores skip a timeline, and the command that changes that. */
export function unrelatedText(url: string, timeline: string): string {
  return (
    `timeline ${timeline} does not continue the data that was saved before it, so restores and ` +
    `standbys skip it. To give up that data for it, run: ${acceptLine(url, timeline)}`
  );
}
