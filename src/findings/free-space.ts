import type { KvorumServer } from '../server/index.js';
import { freeBytesIn } from '../storage/free-bytes.js';
import { anyOf, type Found, sizeText } from './catalog.js';

/** One WAL file. */
const FULL_BYTES = 64e6;
/** Room for the next WAL files, and for a merge of LevelDB's tables. */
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
    const wanted = new Map(options.walDir === '' ? [] : [[options.walDir, RESERVE_BYTES]]);
    wanted.set(options.dataDir, RESERVE_BYTES + backend.sizeInUseBytes());
    const full: string[] = [];
    const low: string[] = [];
    for (const [directory, wantedBytes] of wanted) {
      const freeBytes = await freeBytesIn(disk, directory);
      if (freeBytes >= wantedBytes) continue;
      const text = `${directory} has ${sizeText(freeBytes)} free, and should have ${sizeText(wantedBytes)}`;
      (freeBytes < FULL_BYTES ? full : low).push(text);
    }
    this.#found = { disk_full: anyOf(full), disk_low: anyOf(low) };
  }
}
