import type { KvorumServer } from '../server/index.js';
import { LEAVES_FREE_BYTES } from '../storage/space-budget.js';
import { anyOf, type Found, sizeText } from './catalog.js';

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
    const { besideReader: roomBytes, optional: fullBytes } = LEAVES_FREE_BYTES;
    const wanted = new Map(options.walDir === '' ? [] : [[options.walDir, roomBytes]]);
    wanted.set(options.dataDir, roomBytes + backend.sizeInUseBytes());
    const full: string[] = [];
    const low: string[] = [];
    for (const [directory, wantedBytes] of wanted) {
      // Not every file system reports its free space.
      const freeBytes = await disk.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY);
      if (freeBytes >= wantedBytes) continue;
      const text = `${directory} has ${sizeText(freeBytes)} free, and should have ${sizeText(wantedBytes)}`;
      (freeBytes < fullBytes ? full : low).push(text);
    }
    this.#found = { disk_full: anyOf(full), disk_low: anyOf(low) };
  }
}
