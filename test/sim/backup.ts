import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import {
  codeOfRevisionKey,
  isTombstoneCode,
  mainOfRevisionKey,
} from '../../src/mvcc/revision-key.js';
import {
  Maintenance,
  SnapshotRequest,
  SnapshotResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { KeyValue } from '../../src/proto/generated/mvccpb.js';
import { BoltFile } from '../../src/storage/bolt/index.js';
import type { DiskFile } from '../../src/storage/disk.js';
import type { Revisions } from '../support/workload/revisions.js';
import type { SimClient } from './client.js';
import type { SimMachine } from './member.js';
import { restoreBackup } from './restore.js';
import type { Scheduler } from './scheduler.js';

/** The live keys of a backup, with their values. */
interface Backup {
  readonly revision: number;
  readonly records: ReadonlyMap<string, string>;
}

/** Saves snapshots of members, as `etcdctl snapshot save` does, and looks whether they are worth anything. */
export class Backups {
  readonly #scheduler: Scheduler;
  readonly #backups: Backup[] = [];
  #underWay = 0;
  failure: unknown;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** Whether nothing is being read or restored. */
  get areDone(): boolean {
    return this.#underWay === 0;
  }

  /** Downloads one, and restores it on `spare`; nothing comes of it if the member ends meanwhile. */
  save(client: SimClient, spare: SimMachine): void {
    const blobs: Buffer[] = [];
    const stream = client.open(Maintenance.methods.snapshot.path, {
      take: (message) => void blobs.push(SnapshotResponse.decode(message).blob),
      ended: (reason) => {
        if (reason !== '') return;
        this.#underWay++;
        this.#read(blobs, spare)
          .catch((error: unknown) => {
            this.failure ??= error;
          })
          .finally(() => {
            this.#underWay--;
          });
      },
    });
    stream?.send(SnapshotRequest.encode({}));
  }

  /** Throws if a backup holds anything but what the store held at its revision; `whole` must be complete. */
  checkAll(whole: Revisions): void {
    for (const { revision, records } of this.#backups) {
      for (const key of whole.keys) {
        const wanted = whole.valueAt(key, revision)?.value;
        assert.equal(records.get(key), wanted, `${key} in a backup of revision ${revision}`);
      }
    }
  }

  async #read(blobs: readonly Buffer[], spare: SimMachine): Promise<void> {
    const bytes = Buffer.concat(blobs.slice(0, -1));
    assert.deepEqual(blobs.at(-1), createHash('sha256').update(bytes).digest());
    const bolt = await BoltFile.open(fileOf(bytes));
    const bucket = (await bolt.buckets()).find(({ name }) => name === 'key');
    const records = new Map<string, string>();
    let revision = 1;
    for await (const batch of bucket?.scan() ?? []) {
      for (const [key, value] of batch) {
        revision = mainOfRevisionKey(key);
        // A restore has raised the revision with it.
        if (value.length === 0) continue;
        const record = KeyValue.decode(value);
        if (isTombstoneCode(codeOfRevisionKey(key))) records.delete(record.key.toString());
        else records.set(record.key.toString(), record.value.toString());
      }
    }
    this.#backups.push({ revision, records });
    await restoreBackup(Buffer.concat(blobs), records, spare, this.#scheduler);
  }
}

/** A file that can be read and nothing else. */
function fileOf(bytes: Buffer): DiskFile {
  const refuse = (): never => {
    throw new Error('a backup is read only');
  };
  return {
    write: refuse,
    sync: refuse,
    writeThrough: refuse,
    truncate: refuse,
    read: async (target, offset, sizeBytes, position) =>
      bytes.copy(target, offset, position, position + sizeBytes),
    sizeBytes: async () => bytes.length,
    close: async () => {},
    [Symbol.asyncDispose]: async () => {},
  };
}
