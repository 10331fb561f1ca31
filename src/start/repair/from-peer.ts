import { errorText } from '../../base/errors.js';
import { invariant } from '../../base/invariant.js';
import { continues, descendsFrom } from '../../base/timeline.js';
import type { Landmark } from '../../membership/index.js';
import {
  type ClusterQueries,
  fetchState,
  PeerRequestError,
  STATE_REFUSAL,
  STATE_TIMEOUT_MS,
  type Standing,
  type StateOffer,
} from '../../peer/index.js';
import { NO_NODE } from '../../raft/index.js';
import { IncomingSnapshots } from '../../server/snapshots/index.js';
import { parseConfState } from '../../server/state/conf-state.js';
import { Backend, Bucket, DATA_FORMAT } from '../../storage/backend/index.js';
import { promised } from '../../storage/disk.js';
import { openWal, WalError } from '../../storage/wal/index.js';
import { type Start, withQueries } from '../context.js';
import type { PlanFailure } from '../facts.js';
import { contradict } from '../landmarks.js';
import { walParts } from '../raft-log.js';
import type { OwnLog, StoreCopy } from './own-log.js';

/**
 * A short first request finds members that hang, before they get the long timeout of a transfer.
 */
const QUERY_TIMEOUT_MS = 2000;
/** Answers that the same member would give again. */
const FINAL_STATUSES: readonly (number | undefined)[] = [
  404,
  STATE_REFUSAL.otherCluster,
  STATE_REFUSAL.removed,
];

/**
 * Fetches the state of another member, which is verified and staged like a leader's snapshot. No
 * quorum is needed, because whatever a member has applied is committed. Any state will do if our
 * WAL has all entries after it.
 *
 * A member that does not offer its state in time may have lost power, so the others are tried
 * first. It is added to `slowUrls`, and gets more time in the next round.
 */
export function copyFromPeer(
  log: OwnLog,
  slowUrls: Set<string>,
  start: Start,
): Promise<StoreCopy | PlanFailure> {
  const urls = new Set(log.peerUrls);
  const problems: string[] = [];
  let isFinal = true;
  return withQueries(QUERY_TIMEOUT_MS, start, async (queries) => {
    // The loop also reaches the URLs that are added meanwhile.
    for (const url of urls) {
      const askedMs = start.clock.nowMs();
      try {
        for (const other of await askForOthers(url, log, queries)) urls.add(other);
        if (isOfOtherTimeline(log, await queries.standing(url)))
          throw new PeerRequestError('it is on another timeline');
        const offer = await stage(url, slowUrls.has(url), log, { ...start, queries });
        if (offer.index > log.snapshot.index && log.termOf(offer.index) !== offer.term) {
          await fitLog(offer, log, start);
        }
        return { path: start.staging.finishedPath(offer.index), source: url };
      } catch (error) {
        if (error instanceof WalError) throw error;
        if (start.clock.nowMs() - askedMs > STATE_TIMEOUT_MS / 2) slowUrls.add(url);
        const status = error instanceof PeerRequestError ? error.status : undefined;
        // After a restore this is not final: members of the old cluster may know our id as removed.
        if (status === STATE_REFUSAL.removed && !log.saved?.restoredRevision)
          return { text: 'this member was removed', isFinal: true };
        isFinal &&= FINAL_STATUSES.includes(status);
        problems.push(`${url}: ${errorText(error)}`);
      }
    }
    return { text: `no member has sent its state (${problems.join(', ')})`, isFinal };
  });
}

function isOfOtherTimeline({ saved }: OwnLog, standing: Standing | undefined): boolean {
  const [ours, theirs] = [saved?.timeline, standing?.timeline ?? undefined];
  if (ours?.id && theirs?.id)
    return ours.id !== theirs.id && !continues(ours, theirs.id) && !continues(theirs, ours.id);
  if (theirs?.id && descendsFrom(ours, theirs.id)) return !continues(ours, theirs.id);
  if (ours?.id && descendsFrom(theirs, ours.id)) return !continues(theirs, ours.id);
  const revisions = [saved?.restoredRevision, standing?.history?.restoredRevision];
  return revisions.every(Boolean) && revisions[0] !== revisions[1];
}

/** Whether a store that ends with this entry cannot come from the log. */
function isForeignState(entry: Landmark, log: OwnLog): boolean {
  const index = Math.min(entry.index, log.committedIndex);
  const term = log.termOf(index);
  return term !== undefined && contradict([{ index, term }], [entry]);
}

async function askForOthers(url: string, log: OwnLog, queries: ClusterQueries): Promise<string[]> {
  const { clusterId, members } = await queries.members(url);
  if (clusterId !== log.clusterId)
    throw new PeerRequestError('cluster ID mismatch', STATE_REFUSAL.otherCluster);
  const others = members.filter(({ id }) => id !== log.memberId);
  // Members that a forced start has removed keep the cluster id, but are on another timeline.
  if (!others.some(({ id }) => log.otherIds?.has(id) ?? true)) {
    throw new PeerRequestError('it knows none of the other members');
  }
  return others.flatMap(({ peerUrls }) => peerUrls);
}

async function stage(
  url: string,
  waitsLong: boolean,
  log: OwnLog,
  start: Start,
): Promise<StateOffer> {
  const { layout, staging, queries, disk, clock, logger } = start;
  await staging.removeParts();
  await staging.clean();
  const { memberId, clusterId } = log;
  const request = {
    memberId,
    clusterId,
    minIndex: Math.max(log.reachIndex, 1),
    dataFormat: DATA_FORMAT,
  };
  const { offer, pieces } = await fetchState({ queries, clock }, url, request, waitsLong);
  if (isForeignState(offer, log)) {
    throw new PeerRequestError(`its entry ${offer.index} is from another timeline`);
  }
  const incoming = new IncomingSnapshots(layout, {
    staging,
    disk,
    clock,
    logger,
    driver: { awaitsSnapshot: () => false },
  });
  await incoming.save({ ...offer, confState: parseConfState(offer.confState) }, pieces);
  // Read all records: intact files can still lack some. Otherwise two such members would repair
  // each other forever.
  const staged = await Backend.open(
    { path: staging.finishedPath(offer.index) },
    { disk, clock, logger },
  );
  await staged.visitAll(Bucket.key, () => {}).finally(() => staged.close());
  return offer;
}

/**
 * Makes the WAL continue from the fetched state, as after a leader's snapshot. Our own entries do
 * not lead to that committed state, so they were never committed and can be dropped.
 */
async function fitLog(offer: StateOffer, { snapshot }: OwnLog, start: Start): Promise<void> {
  const { index, term } = offer;
  const confState = parseConfState(offer.confState);
  const { wal, hardState } = await openWal(...walParts({ ...start, failed: () => {} }), snapshot);
  await using _wal = wal;
  invariant(index > hardState.commit, 'a repair replaces no committed entry');
  await start.snapshotter.save({ index, term, confState, data: offer.v2Store });
  await promised((done) => wal.saveSnapshot({ index, term, confState }, done));
  const vote = term > hardState.term ? { term, vote: NO_NODE } : hardState;
  await promised((done) => wal.append({ ...vote, commit: index }, [], done));
  await promised((done) => wal.sync(done));
}
