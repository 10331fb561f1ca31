import type { KvorumServer } from '../server/index.js';
import type { Disk } from '../storage/disk.js';
import { freeBytesIn } from '../storage/free-bytes.js';
import { anyOf, type Found, sizeText } from './catalog.js';

/** One WAL file. */
const FULL_BYTES = 64e6;
/** Free space for the next WAL files, and for a merge of LevelDB's tables. */
const RESERVE_BYTES = 256e6;

/** The free space on the disks of the store and the WAL. */
export class FreeSpace {
  readonly #server: KvorumServer;
  #found: Found = {};

  constructor(server: KvorumServer) {
    this.#server = server;
  }

  get found(): Found {
    return this.#found;
  }

  async sample(): Promise<void> {
    const { options, backend, disk } = this.#server;
    this.#found = await ofFreeSpace(options, disk, backend.sizeInUseBytes());
  }
}

export async function ofFreeSpace(
  { dataDir, walDir }: { readonly dataDir: string; readonly walDir: string },
  disk: Disk,
  storeBytes: number,
): Promise<Found> {
  const wanted = new Map(walDir === '' ? [] : [[walDir, RESERVE_BYTES]]);
  wanted.set(dataDir, RESERVE_BYTES + storeBytes);
  const full: string[] = [];
  const low: string[] = [];
  for (const [directory, wantedBytes] of wanted) {
    const freeBytes = await freeBytesIn(disk, directory);
    if (freeBytes >= wantedBytes) continue;
    const text = `${directory} has ${sizeText(freeBytes)} free, and should have ${sizeText(wantedBytes)}`;
    (freeBytes < FULL_BYTES ? full : low).push(text);
  }
  return { disk_full: anyOf(full), disk_low: anyOf(low) };
}
