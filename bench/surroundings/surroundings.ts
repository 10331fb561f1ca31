export interface DiskKind {
  readonly title: string;
  /** For each flush of the disk's cache. */
  readonly syncMs: number;
  /** For each read and write; many can be under way. */
  readonly ioMs: number;
  /** 0: no limit. */
  readonly megabytesPerSecond: number;
}

/** The network between three members, and their disks. */
export interface Surroundings {
  /** Ends the names of its rows. */
  readonly name: string;
  readonly title: string;
  readonly roundTripMs: number;
  readonly disk: DiskKind;
  /** This one member has a {@link SLOW_SYNC_DISK} instead. */
  readonly slowMember?: 'leader' | 'follower';
}

export const NETWORK_DISK: DiskKind = {
  title: 'network disk',
  syncMs: 0,
  ioMs: 1,
  megabytesPerSecond: 125,
};
export const SLOW_SYNC_DISK: DiskKind = {
  title: 'local disk',
  syncMs: 10,
  ioMs: 0,
  megabytesPerSecond: 0,
};

export const ZONES: Surroundings = {
  name: '2ms',
  title: '2 ms',
  roundTripMs: 2,
  disk: NETWORK_DISK,
};
export const REGIONS: Surroundings = {
  name: '30ms',
  title: '30 ms',
  roundTripMs: 30,
  disk: NETWORK_DISK,
};
export const SLOW_SYNC: Surroundings = {
  name: 'sync',
  title: 'slow sync',
  roundTripMs: 0.3,
  disk: SLOW_SYNC_DISK,
};

export function withSlowDiskAt(slowMember: 'leader' | 'follower'): Surroundings {
  const title = `${ZONES.title}, slow sync at one member (${slowMember})`;
  return { ...ZONES, name: `slow-${slowMember}`, title, slowMember };
}
