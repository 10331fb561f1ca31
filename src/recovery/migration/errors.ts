/** A data directory cannot be converted as requested. The message says why, and nothing has changed. */
export class MigrationRefusedError extends Error {
  override readonly name = 'MigrationRefusedError';
}

/** Refuses the data of a removed member, because neither etcd nor kvorum can start on it. */
export function refuseRemoved(memberId: bigint, removedIds: readonly bigint[]): void {
  if (!removedIds.includes(memberId)) return;
  throw new MigrationRefusedError(
    'this member was removed from its cluster, so no server can start with its data: empty its data directory and add it again',
  );
}

/** The message for a disk with too little space for kvorum's data. */
export function notEnoughSpace(freeBytes: number, neededBytes: number): string {
  return `the disk has ${megabytes(freeBytes)} MB left, and kvorum needs up to ${megabytes(neededBytes)} MB in addition to the data of etcd`;
}

const megabytes = (sizeBytes: number): number => Math.ceil(sizeBytes / 1e6);
