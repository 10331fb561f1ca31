import { gunzipSync } from 'node:zlib';
import { parseFileName } from '../../../src/backup/file-names.js';
import type { BackupStorage } from '../../../src/backup/index.js';
import type { Life } from '../life.js';
import { OUTAGE_TEXT, SimBucket } from '../recovery/bucket.js';

/** A bucket that machines do not reach while they are cut off. */
export class SiteBucket extends SimBucket {
  isCutOff: (life: Life) => boolean = () => false;
  /** Whether a process is a member. The others are commands. */
  isMember: (life: Life) => boolean = () => true;
  /** The `--cluster` of commands. */
  chosenCluster = '';
  readonly #texts: string[] = [];

  /** Whether any cluster has saved this key. Unlike `savedKeys`, this holds while two clusters write here. */
  hasKey(key: string): boolean {
    return this.#texts.some((text) => text.includes(key));
  }

  override storageFor(life: Life, isSpared?: () => boolean): BackupStorage {
    const storage = super.storageFor(life, isSpared);
    const prefix = this.isMember(life) ? '' : this.chosenCluster;
    const reach = async (): Promise<BackupStorage> => {
      if (this.isCutOff(life)) throw new Error(OUTAGE_TEXT);
      return storage;
    };
    return {
      url: storage.url,
      async *list(directory, after) {
        for await (const name of (await reach()).list(directory, after))
          if (name.startsWith(prefix)) yield name;
      },
      async *read(name) {
        yield* (await reach()).read(name);
      },
      write: async (name, content, sizeBytes) => {
        const blocks: Buffer[] = [];
        for await (const block of content) blocks.push(Buffer.from(block));
        await (await reach()).write(name, blocks, sizeBytes);
        const bytes = Buffer.concat(blocks);
        const isSegment = parseFileName(name)?.kind === 'segment';
        this.#texts.push((isSegment ? gunzipSync(bytes) : bytes).toString('latin1'));
      },
      remove: async (names) => (await reach()).remove(names),
    };
  }
}
