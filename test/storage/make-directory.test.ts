import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { makeDurableDirectory } from '../../src/storage/make-directory.js';

/** Directories whose names are on disk only once the directory above was synced. */
class Directories {
  readonly made = new Set(['/', '/var']);
  readonly durable = new Set(['/', '/var']);
  /** So many changes are made before the process ends. */
  changesLeft = Number.POSITIVE_INFINITY;

  async exists(path: string): Promise<boolean> {
    return this.made.has(path);
  }

  async makeDirectory(path: string): Promise<void> {
    this.#change();
    this.made.add(path);
  }

  async syncDirectory(path: string): Promise<void> {
    this.#change();
    for (const each of this.made) if (dirname(each) === path) this.durable.add(each);
  }

  #change(): void {
    if (this.changesLeft-- <= 0) throw new Error('the process ends');
  }
}

test('directories that are made survive a loss of power, although the process that began to make them died', async () => {
  for (let changes = 0; changes < 8; changes++) {
    const disk = new Directories();
    disk.changesLeft = changes;
    await assert.rejects(makeDurableDirectory('/var/lib/etcd/member', disk));
    disk.changesLeft = Number.POSITIVE_INFINITY;
    await makeDurableDirectory('/var/lib/etcd/member', disk);
    assert.deepEqual(disk.durable, disk.made, `it died after ${changes} changes`);
  }
});
