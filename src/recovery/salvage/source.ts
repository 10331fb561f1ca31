import { join } from 'node:path';
import { DAMAGED_MEMBER, layoutOf, type MemberLayout, memberLayoutOf } from '../../base/layout.js';
import { RestoreError } from '../../server/errors.js';
import { StoreRemains } from '../../storage/backend/store-remains.js';
import { type Disk, hasCode } from '../../storage/disk.js';
import { walExists } from '../../storage/wal/index.js';
import type { ReplayDependencies } from '../backup/replay.js';
import { StandbyDirectory } from '../backup/standby/directory.js';
import { LOST_AND_FOUND, type Targets } from '../directory/new-member.js';

export interface SalvageSource extends MemberLayout {
  /** Further directories with data of a member, which are not read. */
  readonly others: readonly string[];
}

/**
 * Finds the store and the WAL in a data directory, a standby, a member's directory of any name, or a backend.
 * @throws RestoreError if there is neither
 */
export async function findRemains(
  { dataDir, walDir }: Targets,
  dependencies: ReplayDependencies,
): Promise<SalvageSource> {
  const { disk } = dependencies;
  const names = await namesIn(dataDir, disk);
  if (names.some((name) => /^(CURRENT|\d+\.ldb)$/.test(name))) {
    return { ...memberLayoutOf(dataDir, walDir), backendPath: dataDir, others: [] };
  }
  const standby = new StandbyDirectory(dataDir, dependencies);
  const stores =
    names.length === 0
      ? []
      : [...(await standby.listStores()), (await standby.readState())?.store ?? []].flat();
  const directories = new Set([
    layoutOf(dataDir).memberDirectory,
    ...stores.reverse().map((store) => join(standby.path, store)),
    ...names
      .filter((name) => name.startsWith(DAMAGED_MEMBER))
      .reverse()
      .map((name) => join(dataDir, name)),
  ]);
  const found: MemberLayout[] = [];
  for (const directory of directories) found.push(...(await dataIn(directory, disk)));
  if (found.length === 0) found.push(...(await dataIn(dataDir, disk)));
  if (found.length === 0 && walDir !== '' && (await walExists(disk, walDir)))
    found.push(layoutOf(dataDir));
  const [first, ...others] = found;
  if (first === undefined) throw new RestoreError(`${dataDir} has neither a store nor a WAL`);
  const [backendPath = first.backendPath, ...unused] = await storesOf(first, dependencies);
  return {
    ...first,
    backendPath,
    walDirectory: walDir || first.walDirectory,
    others: [...unused, ...others.map(({ memberDirectory }) => memberDirectory)],
  };
}

/** The best first. A repair sets the backend aside, and a start after its interruption creates an empty one. */
async function storesOf(
  { backendPath, damagedBackend }: MemberLayout,
  dependencies: ReplayDependencies,
): Promise<string[]> {
  if (!(await dependencies.disk.exists(damagedBackend))) return [backendPath];
  const current = new StoreRemains(backendPath, false, dependencies);
  await current.read();
  return current.revision === 0 ? [damagedBackend] : [backendPath, damagedBackend];
}

/** The operator may have moved the WAL of `--wal-dir` here. */
async function dataIn(directory: string, disk: Disk): Promise<MemberLayout[]> {
  const layout = memberLayoutOf(directory);
  const inside = (await namesIn(directory, disk))
    .filter((name) => name !== LOST_AND_FOUND)
    .map((name) => join(directory, name));
  const store = [layout.backendPath, layout.damagedBackend].find((path) => inside.includes(path));
  for (const walDirectory of [layout.walDirectory, directory, ...inside]) {
    const hasLog = (await namesIn(walDirectory, disk)).some((name) => name.endsWith('.wal'));
    if (hasLog) return [{ ...layout, walDirectory }];
  }
  const hasSnapshots = (await namesIn(layout.snapDirectory, disk)).length > 0;
  return store !== undefined || hasSnapshots ? [layout] : [];
}

function namesIn(directory: string, disk: Disk): Promise<string[]> {
  return disk.readDirectory(directory).catch((error: unknown) => {
    if (hasCode(error, 'ENOENT') || hasCode(error, 'ENOTDIR')) return [];
    throw error;
  });
}
