import { join } from 'node:path';
import {
  type BackupFile,
  type BackupStorage,
  farthest,
  filesOf,
  planRestore,
  REVISION_STEP,
  readCatalog,
  readFullBackup,
  readSegment,
  skipDamage,
  type Timeline,
  timeName,
  WrongKeyError,
} from '../backup/index.js';
import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import { DATABASE } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import { parseTimeline, type Timeline as TimelineRecord } from '../base/timeline.js';
import { decodeMember, formatId, TIMELINE_KEY } from '../membership/index.js';
import { ClusterMemberAttrSetRequest } from '../proto/generated/membershippb.js';
import { decodeInternalRequest, RequestKind } from '../proto/internal-request.js';
import { type Entry, EntryType } from '../raft/index.js';
import type { InitialMember, SavedCluster, ServerOptions } from '../server/options.js';
import { type InitialClusterOptions, initialClusterOf } from '../server/state/initial-cluster.js';
import {
  addressesAfter,
  isForcedRemoval,
  type MemberAddress,
} from '../server/state/log-membership.js';
import { RESTORE_KEY } from '../server/state/state.js';
import { timelineOfEntry } from '../server/state/timeline-entry.js';
import { Bucket } from '../storage/backend/index.js';
import { BoltFile } from '../storage/bolt/index.js';
import type { Disk } from '../storage/disk.js';
import { makeDurableDirectory } from '../storage/make-directory.js';
import { writeBlocks } from '../storage/write-blocks.js';
import { isTokenOf, mayHaveToken } from './identity.js';

/** The search downloads one full backup for each timeline, so it looks only at the newest ones. */
const MAX_SEARCHED_CLUSTERS = 8;
const MAX_SEARCHED_TIMELINES = 3;
/** A restore without flags gives its member these URLs. They do not identify a machine. */
const DEFAULT_PEER_URL = 'http://localhost:2380';
const DEFAULT_CLIENT_URL = 'http://localhost:2379';

export type AddressOptions = InitialClusterOptions &
  Partial<Pick<ServerOptions, 'advertiseClientUrls'>>;

type SavedMember = MemberAddress & { readonly clientUrls: readonly string[] };

interface SavedState {
  readonly members: SavedMember[];
  readonly record?: TimelineRecord | undefined;
  /** None of its full backups can be read. */
  readonly isUnread?: boolean;
  /** The revision with which its cluster began, if that was restored. */
  readonly restoredRevision?: number | undefined;
}

interface FoundClusters {
  /** The id of the newest one with a member at this one's address. */
  readonly atAddress?: string;
  /** Without that, the newest one with this member's token and name. Its machine may have had another address. */
  readonly namesake?: string | undefined;
  /** One that may have this member, but is damaged, or encrypted with another key. */
  readonly unread?: string | undefined;
}

interface Dependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Looks for this member in the backed-up clusters that are newer than the one of its flags. The flags
 * give another id after `kubeadm upgrade`, or after a restore with other flags.
 * @throws BackupError, or the error of the disk or storage
 */
export async function findSavedCluster(
  storage: BackupStorage,
  timelines: readonly Timeline[],
  options: AddressOptions,
  scratchDirectory: string,
  dependencies: Dependencies,
): Promise<FoundClusters> {
  const { clusterId, memberId, members: initial } = initialClusterOf(options);
  const ownUrls = initial.find(({ id }) => id === memberId)?.peerUrls ?? [];
  const isHere = ({ peerUrls }: SavedMember): boolean =>
    peerUrls.some((url) => url !== DEFAULT_PEER_URL && ownUrls.includes(url));
  const hasPublishedHere = ({ name, peerUrls, clientUrls }: SavedMember): boolean =>
    peerUrls.join() === DEFAULT_PEER_URL &&
    !ownUrls.includes(DEFAULT_PEER_URL) &&
    name === options.name &&
    clientUrls.some(
      (url) => url !== DEFAULT_CLIENT_URL && options.advertiseClientUrls?.includes(url),
    );
  const endsMs = new Map(
    timelines.map((each) => [each.cluster, farthest(filesOf(each))?.unixMs ?? 0]),
  );
  const newestFirst = [...endsMs].sort(([, a], [, b]) => b - a).slice(0, MAX_SEARCHED_CLUSTERS);
  const ownEndMs = endsMs.get(formatId(clusterId));
  const token = options.initialClusterToken;
  let namesake: string | undefined;
  let unread: string | undefined;
  for (const [cluster] of newestFirst) {
    if (cluster === formatId(clusterId)) break;
    // Unrelated clusters may use the same URLs. So if the cluster of our flags has a backup, only a
    // later restore can have replaced it.
    const [first] = timelines.filter((each) => each.cluster === cluster);
    const isRestored = first?.fullBackups.some(({ revision }) => revision > REVISION_STEP) === true;
    if (ownEndMs !== undefined && !(isRestored && first.name > timeName(ownEndMs))) continue;
    // A forced start or a restore begins a timeline without the lost members. This may be one of
    // them, so search earlier timelines too.
    const searched = timelines
      .filter((each) => each.cluster === cluster)
      .slice(-MAX_SEARCHED_TIMELINES);
    for (const timeline of searched.toReversed()) {
      dependencies.logger.info('looking for this member in the backup', {
        cluster,
        history: timeline.name,
      });
      // Another cluster's files may have another key.
      const { members, record, isUnread } = await stateAtEnd(
        storage,
        timeline,
        scratchDirectory,
        dependencies,
        true,
      ).catch((error: unknown): SavedState => {
        if (!(error instanceof WrongKeyError)) throw error;
        return { members: [], isUnread: true };
      });
      if (isUnread && mayHaveToken(token, undefined, BigInt(`0x${cluster}`), []))
        unread ??= cluster;
      if (isRestored && members.some(hasPublishedHere)) return { atAddress: cluster };
      const isOfToken = mayHaveToken(
        token,
        isTokenOf(record, token),
        BigInt(`0x${cluster}`),
        members,
      );
      if (isOfToken && members.some(isHere)) return { atAddress: cluster };
      if (record?.token === token && members.some(({ name }) => name === options.name))
        namesake ??= cluster;
    }
  }
  return { namesake, unread };
}

/**
 * The members of a cluster at the end of its backup; undefined if nothing of it is saved.
 * @throws BackupError, or the error of the disk or storage
 */
export async function readSavedCluster(
  storage: BackupStorage,
  cluster: string,
  scratchDirectory: string,
  dependencies: Dependencies,
): Promise<SavedCluster | undefined> {
  const timelines = await readCatalog(storage, dependencies.clock, cluster);
  const newest = timelines.at(-1);
  if (newest === undefined) return undefined;
  // A restore may use an older timeline than the newest. The members of both may be alive, so
  // return all of them.
  const plan = await planRestore(storage, timelines, {}).catch(() => undefined);
  const restored = timelines.find(({ name }) => name === plan?.full.timeline);
  const named = new Map<string, InitialMember>();
  for (const timeline of new Set([
    newest,
    restored ?? timelines.findLast(({ fullBackups }) => fullBackups.length > 0) ?? newest,
  ])) {
    const { members } = await stateAtEnd(storage, timeline, scratchDirectory, dependencies);
    for (const { name, peerUrls } of members) {
      // Skip a single member at the default URL: it cannot be reached, and may be this one.
      if (members.length === 1 && peerUrls.join() === DEFAULT_PEER_URL) continue;
      named.set(peerUrls.join(), { name: name || peerUrls.join(), peerUrls });
    }
  }
  return { members: [...named.values()], newestFile: farthest(filesOf(newest))?.name ?? '' };
}

/**
 * The members and the record at the end of a timeline. Damaged files are skipped here; a restore that needs one
 * reports it.
 */
async function stateAtEnd(
  storage: BackupStorage,
  timeline: Timeline,
  scratchDirectory: string,
  dependencies: Dependencies,
  keepsLost = false,
): Promise<SavedState> {
  let members: SavedMember[] = [];
  let record: TimelineRecord | undefined;
  let fullIndex = 0;
  let damage: unknown;
  const skip = (error: unknown): undefined => {
    skipDamage(error);
    damage ??= error;
  };
  for (const full of timeline.fullBackups.toReversed()) {
    const read = await stateOfFullBackup(storage, full, scratchDirectory, dependencies).catch(skip);
    if (read === undefined) continue;
    [members, record, fullIndex] = [read.members, read.record, full.index];
    break;
  }
  for (const segment of timeline.segments) {
    if (segment.index <= fullIndex) continue;
    const content = await readSegment(storage, segment).catch(skip);
    const entries =
      content?.entries.filter((entry) => !(keepsLost && isForcedRemoval(entry))) ?? [];
    members = membersAfter(members, entries);
    record = entries.flatMap((entry) => timelineOfEntry(entry) ?? []).at(-1) ?? record;
  }
  if (damage !== undefined) {
    const fields = { error: errorText(damage) };
    dependencies.logger.warn('cannot read which members a file of the backup names', fields);
  }
  return { members, record, isUnread: timeline.fullBackups.length > 0 && fullIndex === 0 };
}

function membersAfter(before: readonly SavedMember[], entries: readonly Entry[]): SavedMember[] {
  const published = new Map<bigint, Pick<SavedMember, 'name' | 'clientUrls'>>();
  for (const { type, data } of entries) {
    if (type !== EntryType.normal || data.length === 0) continue;
    try {
      const { kind, body } = decodeInternalRequest(data);
      if (kind !== RequestKind.clusterMemberAttrSet) continue;
      const { memberId, memberAttributes } = ClusterMemberAttrSetRequest.decode(body);
      if (memberAttributes) published.set(memberId, memberAttributes);
    } catch {
      // An entry in the form of etcd 3.4.
    }
  }
  return addressesAfter(before, entries).map((member) => ({
    clientUrls: before.find(({ id }) => id === member.id)?.clientUrls ?? [],
    ...member,
    ...published.get(member.id),
  }));
}

/** @throws DamageError */
export async function stateOfFullBackup(
  storage: BackupStorage,
  full: BackupFile,
  scratchDirectory: string,
  { disk }: Dependencies,
): Promise<SavedState> {
  await makeDurableDirectory(scratchDirectory, disk);
  const file = await disk.open(join(scratchDirectory, DATABASE), 'create');
  try {
    await writeBlocks(file, readFullBackup(storage, full));
    const buckets = await (await BoltFile.open(file)).buckets();
    const members: SavedMember[] = [];
    for await (const batch of buckets.find(({ name }) => name === Bucket.members)?.scan() ?? []) {
      for (const [, value] of batch) members.push(decodeMember(value.toString()));
    }
    let record: TimelineRecord | undefined;
    let restoredRevision: number | undefined;
    for await (const batch of buckets.find(({ name }) => name === Bucket.cluster)?.scan() ?? []) {
      for (const [key, value] of batch) {
        if (key.equals(TIMELINE_KEY)) record = parseTimeline(JSON.parse(value.toString()));
        if (key.equals(RESTORE_KEY)) restoredRevision = Number(value.toString());
      }
    }
    return { members, record, restoredRevision };
  } finally {
    await file.close();
    await disk.removeTree(scratchDirectory);
  }
}
