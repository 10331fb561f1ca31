import { areSameUrls } from '../../base/new-addresses.js';
import type { Entry, NodeId } from '../../raft/index.js';
import { decodeMetadata } from '../../server/replication/log-metadata.js';
import type { Identity } from '../../server/state/initial-cluster.js';
import { addressesAfter } from '../../server/state/log-membership.js';
import { decodeV2Members } from '../../storage/snap/index.js';
import {
  newestSnapshotEntry,
  readLog,
  readLogReach,
  startingSnapshot,
  type WalSnapshot,
} from '../../storage/wal/index.js';
import type { Start } from '../context.js';
import { listWithMember } from '../new-addresses.js';
import { readTimelineFile, type SavedTimeline } from '../timeline-file.js';

/** What a member's WAL shows without its store. */
export interface OwnLog extends Identity {
  /** The copy of its timeline's record, if there is one. */
  readonly saved: SavedTimeline | undefined;
  readonly committedIndex: number;
  termOf(index: number): number | undefined;
  /** The store has to reach this entry. */
  readonly snapshot: WalSnapshot;
  /** The WAL was never truncated, so a normal start rebuilds an empty store from it. */
  readonly isShort: boolean;
  /** The files have every entry after this one, so a state that has it can be brought up to date. */
  readonly reachIndex: number;
  /** Undefined if the WAL does not record them, as in etcd 3.4. */
  readonly otherIds: ReadonlySet<NodeId> | undefined;
  /** Where the others may be. Empty if there are none, whatever `--initial-cluster` says. */
  readonly peerUrls: readonly string[];
  /** It has `--new-addresses`, and the log does not show that the move is over. */
  readonly mayMove: boolean;
}

/** Throws the log's typed errors. */
export async function readOwnLog({ options, layout, disk, snapshotter }: Start): Promise<OwnLog> {
  const snapshot = await newestSnapshotEntry(disk, layout.walDirectory);
  const reach = await readLogReach(disk, layout.walDirectory);
  const { metadata, hardState, entries } = await readLog(disk, layout.walDirectory, snapshot);
  const ids = decodeMetadata(metadata);
  const terms = [snapshot, ...entries].map(({ term }) => term);
  const file = await snapshotter.loadNewest();
  const listed = file === undefined ? [] : decodeV2Members(file.data);
  const { confState } = snapshot;
  const before = confState && [
    ...confState.voters,
    ...confState.votersOutgoing,
    ...confState.learners,
  ];
  const members = addressesAfter(
    before?.map(
      (id) => listed.find((member) => member.id === id) ?? { id, name: '', peerUrls: [] },
    ) ?? listed,
    entries,
    hardState.commit,
  );
  const others = members.filter(({ id }) => id !== ids.memberId);
  const known = members.find(({ id }) => id === ids.memberId)?.peerUrls;
  const moved = areSameUrls(known, options.advertisePeerUrls)
    ? undefined
    : listWithMember(options, ids.memberId);
  const isAlone = confState !== undefined && others.length === 0;
  const flagged = options.initialMembers.filter(({ name }) => name !== options.name);
  // With --new-addresses, ask only there: a copy must not fetch the state of its original.
  const asked = isAlone ? [] : (moved ?? [...others, ...flagged]);
  const urls = new Set(asked.flatMap(({ peerUrls }) => peerUrls));
  return {
    ...ids,
    snapshot,
    saved: await readTimelineFile({ layout, disk }),
    mayMove: moved !== undefined,
    isShort: (await startingSnapshot(disk, layout.walDirectory, 0)).index === 0,
    // A replay does not track Raft's configuration, so it can only end at a snapshot record that
    // has one.
    reachIndex: confState === undefined ? snapshot.index : Math.min(reach.index, snapshot.index),
    committedIndex: isAlone ? snapshot.index + entries.length : hardState.commit,
    otherIds: confState && new Set(others.map(({ id }) => id)),
    peerUrls: [...urls].filter((url) => !options.advertisePeerUrls.includes(url)),
    termOf: (index) =>
      index < snapshot.index ? reach.termOf(index) : terms[index - snapshot.index],
  };
}

/** A store with an earlier or later state of this member's cluster, closed and durable. */
export interface StoreCopy {
  readonly path: string;
  /** Where it has come from, for the log. */
  readonly source: string;
  /** Entries that follow it, as far as the member's own log lacks them. */
  readonly following?: AsyncIterable<readonly Entry[]>;
}
