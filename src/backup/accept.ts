import { shellLine } from '../base/shell-line.js';
import { mainLineageOf, type Timeline } from './catalog.js';
import { haveSameWriter, isDisputed } from './disputes.js';
import { BackupError } from './errors.js';
import { ANY_LINEAGE, writeLineage } from './lineage.js';
import type { BackupStorage } from './storage/storage.js';
import { writeMark } from './writer-marks.js';

/**
 * `backup accept`: makes restores, standbys and expiry follow one of a cluster's timelines. That may
 * be an unrelated one, or one side of a dispute. `partOf` gives the storage of a timeline, with or
 * without encryption.
 * @throws BackupError if a timeline that has come after it would still be preferred
 */
export async function acceptTimeline(
  named: Timeline,
  timelines: readonly Timeline[],
  partOf: (timeline: Timeline) => BackupStorage,
): Promise<void> {
  const { cluster, lineage: { root } = ANY_LINEAGE } = named;
  const main = mainLineageOf(timelines);
  const isInDispute = main.includes(named) && isDisputed(main.at(-1) ?? named, main);
  const own = timelines.filter((each) =>
    isInDispute ? haveSameWriter(each, named) : each === named || each.lineage?.root === root,
  );
  const later = main.find((other) => own.every(({ name }) => name < other.name));
  if (later !== undefined) {
    const { url } = partOf(named);
    const restore = shellLine('etcdutl', 'backup', 'restore', url, `--history=${named.name}`);
    throw new BackupError(
      `timeline ${later.name} has come after it. To get its data, run: ${restore}`,
    );
  }
  for (const each of own.toReversed()) {
    const [part, place] = [partOf(each), { cluster, timeline: each.name }];
    if (!isInDispute) await writeLineage(part, place, { root, kind: 'accepted' });
    if (haveSameWriter(each, named)) await writeMark(part, place, { id: '', kind: 'chosen' });
  }
}
