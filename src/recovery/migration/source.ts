import type { Member } from '../../membership/index.js';
import { EMPTY_CONF_STATE } from '../../raft/index.js';
import { decodeMetadata } from '../../server/replication/log-metadata.js';
import type { Disk } from '../../storage/disk.js';
import { decodeV2Members, type Snapshotter } from '../../storage/snap/index.js';
import {
  newestSnapshotEntry,
  readLog,
  startingSnapshot,
  type WalSnapshot,
  walExists,
} from '../../storage/wal/index.js';
import { type DatabaseFacts, fitsTerm, readDatabaseFacts } from './etcd-database.js';
import { correctedMembers } from './etcd-membership.js';
import { unknownReleaseReason } from './releases.js';

/** Why etcd's data cannot be converted. The text follows the name of the database. */
export class RefusedDataError extends Error {
  override readonly name = 'RefusedDataError';
}

/** The locations of etcd's data. */
export interface DataOfEtcd {
  /** `<data-dir>/member/snap/db`. */
  readonly etcdDatabase: string;
  readonly walDirectory: string;
}

export interface SourceDependencies {
  readonly disk: Disk;
  readonly snapshotter: Snapshotter;
}

/** A database and its state. */
export interface Source {
  readonly path: string;
  readonly facts: DatabaseFacts;
  readonly term: number;
  /** The member to which the data belongs. */
  readonly memberId: bigint;
  /** The corrected members; see {@link correctedMembers}. */
  readonly members: readonly Member[];
}

/**
 * The database to convert: etcd's current one, or one received from a leader that etcd had not installed
 * before it ended. Undefined if the WAL contains everything. Throws RefusedDataError, BoltCorruptError,
 * MembershipDamageError or WalError if the files are inconsistent.
 */
export async function findSource(
  { etcdDatabase, walDirectory }: DataOfEtcd,
  { disk, snapshotter }: SourceDependencies,
): Promise<Source | undefined> {
  let path = etcdDatabase;
  let facts = await readDatabaseFacts(disk, path);
  refuseUnknownRelease(facts);
  if (!(await walExists(disk, walDirectory))) {
    // etcd was killed during its very first start.
    if (facts.index === 0) return undefined;
    throw new RefusedDataError(
      `is a database of etcd, but its WAL is not in ${walDirectory}: set --wal-dir to the directory that it used`,
    );
  }
  const newest = await newestSnapshotEntry(disk, walDirectory);
  const received = snapshotter.databasePath(newest.index);
  if (facts.index < newest.index && (await disk.exists(received))) {
    path = received;
    facts = await readDatabaseFacts(disk, path);
    refuseUnknownRelease(facts);
  }
  if (facts.index === 0 && newest.index === 0) return undefined;
  const { index } = facts;
  const start = await startingSnapshot(disk, walDirectory, index);
  if (start.index > index) {
    throw new RefusedDataError(
      `contains the state after entry ${index}, but the WAL ${walDirectory} begins after entry ${start.index}`,
    );
  }
  const state = await stateInLog(facts, walDirectory, start, { disk, snapshotter });
  return { path, facts, ...state };
}

/** The part of a database's state that only the WAL contains. */
async function stateInLog(
  facts: DatabaseFacts,
  walDirectory: string,
  start: WalSnapshot,
  { disk, snapshotter }: SourceDependencies,
): Promise<Pick<Source, 'term' | 'memberId' | 'members'>> {
  const { index } = facts;
  const log = await readLog(disk, walDirectory, start);
  const { entries } = log;
  const applied = entries.slice(0, index - start.index);
  const later = entries.slice(applied.length);
  const term = applied.at(-1)?.term ?? start.term;
  if (start.index + applied.length < index || !fitsTerm(facts, term, start.index)) {
    throw new RefusedDataError(
      `contains the state after entry ${index} of term ${facts.term}, which is not in the WAL ${walDirectory}`,
    );
  }
  const file = start.index === 0 ? undefined : await snapshotter.loadNewest([start]);
  const members = correctedMembers(facts, {
    // Before etcd 3.5, only the snapshot file contains the configuration.
    start: start.index === 0 ? EMPTY_CONF_STATE : (start.confState ?? file?.confState),
    inSnapshot: file === undefined ? [] : decodeV2Members(file.data),
    applied,
    later,
  });
  return { term, memberId: decodeMetadata(log.metadata).memberId, members };
}

function refuseUnknownRelease(facts: DatabaseFacts): void {
  const reason = unknownReleaseReason(facts);
  if (reason !== undefined) throw new RefusedDataError(reason);
}
