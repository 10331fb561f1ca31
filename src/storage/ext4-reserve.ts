/** Who may write into the reserve of ext2, ext3 and ext4: `ext4_has_free_clusters` in Linux's fs/ext4/balloc.c. */

export const EXT4_TYPE = 0xef53;
/** ext4 keeps up to this many blocks from everybody, for its own metadata. */
export const EXT4_KEPT_BLOCKS = 4096;

const CAP_SYS_RESOURCE = 1n << 24n;
/** The map of ids outside of any user namespace. */
const ALL_IDS = '0 0 4294967295';

/** The devices, as `major:minor`, whose reserve this process may use. `readOwn` reads a file in `/proc/self`. */
export async function devicesWithOwnReserve(source: {
  readOwn(name: string): Promise<string>;
}): Promise<Set<string>> {
  const readMap = (name: string): Promise<string> =>
    source.readOwn(name).catch((error: NodeJS.ErrnoException) => {
      // The kernel has no user namespaces.
      if (error.code === 'ENOENT') return ALL_IDS;
      throw error;
    });
  const [mounts, status, uidMap, gidMap] = await Promise.all([
    source.readOwn('mountinfo'),
    source.readOwn('status'),
    readMap('uid_map'),
    readMap('gid_map'),
  ]);
  const field = (name: string): string[] =>
    wordsOf(RegExp(`^${name}:(.*)`, 'm').exec(status)?.[1] ?? '');
  // The fourth id is the one for file systems.
  const user = outerId(field('Uid')[3], uidMap);
  const groups = [field('Gid')[3], ...field('Groups')].map((id) => outerId(id, gidMap));
  // The capabilities of a user namespace do not count.
  const isCapable =
    wordsOf(uidMap).join(' ') === ALL_IDS &&
    (BigInt(`0x${field('CapEff')[0] ?? 0}`) & CAP_SYS_RESOURCE) !== 0n;
  const devices = new Set<string>();
  for (const line of mounts.split('\n')) {
    const [, device, options = ''] = /^\d+ \d+ (\S+) .* - ext[234] \S* (\S+)$/.exec(line) ?? [];
    if (device === undefined) continue;
    const owner = (name: string): number =>
      Number(RegExp(`,${name}=(\\d+)`).exec(options)?.[1] ?? 0);
    const isInGroup = owner('resgid') !== 0 && groups.includes(owner('resgid'));
    if (user === owner('resuid') || isInGroup || isCapable) devices.add(device);
  }
  return devices;
}

/** What an id of this user namespace is outside of it; see user_namespaces(7). */
function outerId(id: string | undefined, map: string): number | undefined {
  for (const line of map.split('\n')) {
    const [first = 0, outerFirst = 0, count = 0] = wordsOf(line).map(Number);
    const offset = Number(id) - first;
    if (offset >= 0 && offset < count) return outerFirst + offset;
  }
  return undefined;
}

const wordsOf = (text: string): string[] => text.match(/\S+/g) ?? [];
