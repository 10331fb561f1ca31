import type { KvorumServer } from '../server/index.js';
import { anyOf, type Found, sizeText } from './catalog.js';

/** One file of the log. */
const FULL_BYTES = 64e6;
/** For the log's next files, and a merge of tables. */
const RESERVE_BYTES = 256e6;

/** The room on the disks of the store and the log. */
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
    const wanted = new Map(options.walDir === '' ? [] : [[options.walDir, RESERVE_BYTES]]);
    wanted.set(options.dataDir, RESERVE_BYTES + backend.sizeInUseBytes());
    const full: string[] = [];
    const low: string[] = [];
    for (const [directory, wantedBytes] of wanted) {
      // Not every file system tells it.
      const freeBytes = await disk.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY);
      if (freeBytes >= wantedBytes) continue;
      const text = `${directory} has ${sizeText(freeBytes)} free, and should have ${sizeText(wantedBytes)}`;
      (freeBytes < FULL_BYTES ? full : low).push(text);
    }
    this.#found = { disk_full: anyOf(full), disk_low: anyOf(low) };
  }
}
