/**
 * A restore succeeds in any empty directory, also in one beside the member's own. The command warns of
 * that. A member with data goes on and reports it, and one without data does not begin empty.
 */
import { basename, dirname, join, resolve } from 'node:path';
import {
  DATABASE,
  INITIAL_RESTORE,
  layoutOf,
  MEMBER_DIRECTORY,
  STANDBY_DIRECTORY,
} from '../../base/layout.js';
import { decodeMember, type Member } from '../../membership/index.js';
import { decodeConfChange, EntryType } from '../../raft/index.js';
import { isMarker } from '../../server/member-marker.js';
import { decodeMetadata } from '../../server/replication/log-metadata.js';
import type { Disk } from '../../storage/disk.js';
import { readRestoredWal, readWalMetadata, walExists } from '../../storage/wal/index.js';

/** In a larger directory, such as /tmp, only the usual names are tried. */
const MAX_ENTRIES = 128;
/** The name of the `.snap` file of a restore, which has term 1. */
const RESTORED_SNAP = /^0{15}1-.*\.snap$/;

interface Neighbour {
  readonly path: string;
  /** It is the parent or a child of the directory; otherwise a sibling. */
  readonly isNested: boolean;
}

/** Where a restore without `--data-dir` goes, with and without `--name`. */
const defaultNames = (name: string): string[] => [`${name}.etcd`, 'default.etcd'];

async function neighboursOf(dataDir: string, name: string, disk: Disk): Promise<Neighbour[]> {
  const own = resolve(dataDir);
  const parent = dirname(own);
  const list = async (directory: string): Promise<string[]> => {
    const names = await disk.readDirectory(directory).catch((): string[] => []);
    const usual = [...defaultNames(name), name, 'default'];
    return names
      .filter((each) => names.length <= MAX_ENTRIES || usual.includes(each))
      .filter((each) => ![MEMBER_DIRECTORY, INITIAL_RESTORE, STANDBY_DIRECTORY].includes(each))
      .map((each) => join(directory, each));
  };
  const nested = [parent, ...(await list(own))].map((path) => ({ path, isNested: true }));
  const siblings = (await list(parent)).map((path) => ({ path, isNested: false }));
  return [...nested, ...siblings].filter(({ path }) => path !== own);
}

/** Other people's directories may be unreadable or damaged, and then prove nothing. */
async function select(
  neighbours: readonly Neighbour[],
  check: (neighbour: Neighbour) => Promise<boolean>,
): Promise<string[]> {
  const paths: string[] = [];
  for (const each of neighbours) if (await check(each).catch(() => false)) paths.push(each.path);
  return paths;
}

/** When a restore has written this data directory; undefined if none has, or that is long ago. */
async function restoredUnixMs(dataDir: string, disk: Disk): Promise<number | undefined> {
  const { snapDirectory } = layoutOf(dataDir);
  if (!(await disk.exists(snapDirectory))) return undefined;
  const name = (await disk.readDirectory(snapDirectory)).find((each) => RESTORED_SNAP.test(each));
  return name === undefined
    ? undefined
    : ((await disk.writtenUnixMs(join(snapDirectory, name))) ?? 0);
}

/** The member for which a directory was restored; `unknown` if its WAL is elsewhere. Undefined once it has run. */
async function restoredMember(
  dataDir: string,
  disk: Disk,
): Promise<Member | 'unknown' | undefined> {
  const { timelineFile, walDirectory, snapDirectory } = layoutOf(dataDir);
  if (await disk.exists(timelineFile)) return undefined;
  if (!(await walExists(disk, walDirectory)))
    return (await isMarker(join(snapDirectory, DATABASE), disk)) ? 'unknown' : undefined;
  const wal = await readRestoredWal(disk, walDirectory);
  if (wal === undefined) return undefined;
  const { memberId } = decodeMetadata(wal.metadata);
  const added = wal.entries
    .filter(({ type }) => type === EntryType.confChange)
    .map(({ data }) => decodeConfChange(data))
    .find(({ nodeId }) => nodeId === memberId);
  return added ? decodeMember(Buffer.from(added.context).toString()) : 'unknown';
}

export interface RunningMember {
  readonly dataDir: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Its own data comes from a restore, which outranks earlier ones. */
  readonly isRestored: boolean;
  /** When its timeline began. It stands for the time of that restore, once the `.snap` file is purged. */
  readonly timelineUnixMs?: number | undefined;
  /** Those of the other members of its cluster, whose directories may be beside its own. */
  readonly otherPeerUrls: readonly string[];
}

/** The directories around a member's own that were restored for it later, and that no member has started on. */
export async function findUnusedRestores(own: RunningMember, disk: Disk): Promise<string[]> {
  const neighbours = await neighboursOf(own.dataDir, own.name, disk);
  return await select(neighbours, async ({ path, isNested }) => {
    const unixMs = await restoredUnixMs(path, disk);
    if (unixMs === undefined) return false;
    if (own.isRestored) {
      const ownUnixMs = (await restoredUnixMs(own.dataDir, disk)) ?? own.timelineUnixMs ?? 0;
      // Its data may be a copy of this directory, and `tar` keeps only whole seconds.
      if (unixMs < ownUnixMs + 1000) return false;
    }
    const member = await restoredMember(path, disk);
    if (member === undefined) return false;
    const urls = member === 'unknown' ? [] : member.peerUrls;
    if (urls.some((url) => own.peerUrls.includes(url))) return true;
    if (urls.some((url) => own.otherPeerUrls.includes(url))) return false;
    return isNested || defaultNames(own.name).includes(basename(path));
  });
}

export interface RestoreTarget {
  readonly dataDir: string;
  readonly name: string;
  /** Undefined for a standby. */
  readonly memberId?: bigint;
}

/** The data directories around the target of a restore that its member may be using instead. */
export async function findUsedDirectories(target: RestoreTarget, disk: Disk): Promise<string[]> {
  const { dataDir, name, memberId } = target;
  const own = basename(resolve(dataDir));
  const hasHadMember = await hasMemberFiles(dataDir, disk).catch(() => false);
  return await select(await neighboursOf(dataDir, name, disk), async ({ path, isNested }) => {
    const { snapDirectory, walDirectory } = layoutOf(path);
    if (isNested || own === `${basename(path)}.etcd`) return await hasMemberFiles(path, disk);
    // The target is the member's own directory then, and the sibling is old data that was moved aside.
    if (hasHadMember || basename(path).startsWith(own)) return false;
    if (!(await disk.exists(snapDirectory)) || (await restoredMember(path, disk))) return false;
    const metadata = await readWalMetadata(disk, walDirectory);
    return metadata !== undefined && decodeMetadata(metadata).memberId === memberId;
  });
}

/** Also after the operator has moved `member` aside, under a name that begins like it. */
async function hasMemberFiles(dataDir: string, disk: Disk): Promise<boolean> {
  for (const name of await disk.readDirectory(dataDir)) {
    if (name.startsWith(MEMBER_DIRECTORY) && (await disk.exists(join(dataDir, name, 'snap'))))
      return true;
  }
  return false;
}
