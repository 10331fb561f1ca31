import { join } from 'node:path';
import {
  type BackupStorage,
  farthest,
  type History,
  type Piece,
  piecesOf,
  planRestore,
  readBaseFile,
  readCatalog,
  readSegment,
  skipDamage,
} from '../../backup/index.js';
import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { DATABASE } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import { decodeMember } from '../../membership/index.js';
import { Bucket } from '../../storage/backend/index.js';
import { BoltFile } from '../../storage/bolt/index.js';
import type { Disk } from '../../storage/disk.js';
import { makeFolder } from '../../storage/make-folder.js';
import { writeBlocks } from '../../storage/write-blocks.js';
import type { InitialMember, SavedCluster } from '../options.js';
import { addressesAfter, type MemberAddress } from '../state/log-membership.js';

interface Dependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The members of a cluster at the end of its backup; undefined if nothing of it is saved.
 * @throws BackupError, or the error of the disk or storage
 */
export async function readSavedCluster(
  storage: BackupStorage,
  cluster: string,
  scratchFolder: string,
  dependencies: Dependencies,
): Promise<SavedCluster | undefined> {
  const histories = await readCatalog(storage, dependencies.clock, cluster);
  const newest = histories.at(-1);
  if (newest === undefined) return undefined;
  // The newest history need not be the one that is restored, and the members of either may live.
  const plan = await planRestore(storage, histories, {}).catch(() => undefined);
  const restored = histories.find(({ name }) => name === plan?.base.history);
  const named = new Map<string, InitialMember>();
  for (const history of new Set([
    newest,
    restored ?? histories.findLast(({ bases }) => bases.length > 0) ?? newest,
  ])) {
    const members = await membersAtEnd(storage, history, scratchFolder, dependencies);
    for (const { name, peerUrls } of members) {
      named.set(peerUrls.join(), { name: name || peerUrls.join(), peerUrls });
    }
  }
  return { members: [...named.values()], newestPiece: farthest(piecesOf(newest))?.name ?? '' };
}

/** As far as its sound files tell. A restore that needs a damaged one says so. */
async function membersAtEnd(
  storage: BackupStorage,
  history: History,
  scratchFolder: string,
  dependencies: Dependencies,
): Promise<MemberAddress[]> {
  let members: MemberAddress[] = [];
  let baseIndex = 0;
  let damage: unknown;
  const skip = (error: unknown): undefined => {
    skipDamage(error);
    damage ??= error;
  };
  for (const base of history.bases.toReversed()) {
    const read = await membersOfBase(storage, base, scratchFolder, dependencies).catch(skip);
    if (read === undefined) continue;
    [members, baseIndex] = [read, base.index];
    break;
  }
  for (const segment of history.segments) {
    if (segment.index <= baseIndex) continue;
    const content = await readSegment(storage, segment).catch(skip);
    members = addressesAfter(members, content?.entries ?? []);
  }
  if (damage !== undefined) {
    const fields = { error: errorText(damage) };
    dependencies.logger.warn('cannot read which members a file of the backup names', fields);
  }
  return members;
}

async function membersOfBase(
  storage: BackupStorage,
  base: Piece,
  scratchFolder: string,
  { disk }: Dependencies,
): Promise<MemberAddress[]> {
  await makeFolder(scratchFolder, disk);
  const file = await disk.open(join(scratchFolder, DATABASE), 'create');
  try {
    await writeBlocks(file, readBaseFile(storage, base));
    const buckets = await (await BoltFile.open(file)).buckets();
    const members: MemberAddress[] = [];
    for await (const batch of buckets.find(({ name }) => name === Bucket.members)?.scan() ?? []) {
      for (const [, value] of batch) members.push(decodeMember(value.toString()));
    }
    return members;
  } finally {
    await file.close();
    await disk.removeTree(scratchFolder);
  }
}
