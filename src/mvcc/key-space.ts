import type { DeletionRun } from './deletion-run.js';
import type { KeyChange } from './key-change.js';
import type { KeyEntry } from './key-index/key-entry.js';
import { KeyTree } from './key-index/key-tree.js';
import type { Records } from './records.js';
import { revisionCode } from './revision-key.js';
import type { LeaseAttachments } from './types.js';

/**
 * The state of the store: the index, the records and the revisions. Every method is one synchronous step.
 * Callers are responsible for the order of calls.
 */
export class KeySpace {
  tree = new KeyTree();
  readonly records: Records;
  /** The newest revision. An empty store has revision 1; each transaction that writes adds one. */
  revision = 1;
  /**
   * A large transaction is being applied over several turns. The tree may contain changes of the revision
   * after {@link revision}, so readers must not use its counts.
   */
  isChanging = false;
  /** Reads below this revision are refused; -1: never compacted. At most {@link revision}. */
  compactedRevision = -1;
  /**
   * Changes when the content is cleared or closed. Reads of several steps that started in an earlier epoch
   * fail.
   */
  epoch = 0;
  private readonly leases: LeaseAttachments;

  constructor(records: Records, leases: LeaseAttachments) {
    this.records = records;
    this.leases = leases;
  }

  /** Clears keys and records before another state is taken over; keeps the revisions until then. */
  forget(): void {
    this.epoch++;
    this.tree = new KeyTree();
    this.records.clear();
  }

  /** Takes over the state of `other`, which uses the same record store. */
  takeOver(other: KeySpace): void {
    this.tree = other.tree;
    this.revision = other.revision;
    this.compactedRevision = other.compactedRevision;
  }

  /** Writes a key as change number `sub` of revision `main`. */
  put(main: number, sub: number, key: string, value: Uint8Array, lease: bigint): KeyChange {
    const code = revisionCode(sub, false);
    const entry = this.tree.get(key);
    const existed = entry?.isLive === true;
    const createRevision = existed ? entry.createRevision : main;
    const version = existed ? entry.version + 1 : 1;
    const record = this.records.appendPut(main, code, key, createRevision, version, value, lease);
    const oldLease = existed ? entry.lease : 0n;
    const previousAddress = existed && entry.modRevision < main ? entry.address : 0;
    const { length } = record;
    const changed = this.record(entry, key, main, code, createRevision, version, lease, length);
    if (oldLease !== lease) {
      if (oldLease !== 0n) this.leases.detach(oldLease, key);
      if (lease !== 0n) this.leases.attach(lease, key);
    }
    return { key, main, code, record, entry: changed, previousAddress };
  }

  private record(
    entry: KeyEntry | undefined,
    key: string,
    main: number,
    code: number,
    createRevision: number,
    version: number,
    lease: bigint,
    sizeBytes: number,
  ): KeyEntry {
    const address = this.records.lastAddress;
    if (entry === undefined) {
      const created = this.tree.create(key);
      created.change(main, code, createRevision, version, lease, address, sizeBytes);
      this.tree.insert(key, created);
      return created;
    }
    const wasLive = entry.isLive;
    entry.change(main, code, createRevision, version, lease, address, sizeBytes);
    if (!wasLive) this.tree.adjustLive(key, 1, main);
    return entry;
  }

  /**
   * Deletes an existing key as change number `sub` of revision `main`. The caller must adjust the tree's
   * count.
   */
  delete(main: number, sub: number, entry: KeyEntry): KeyChange {
    const { key, lease } = entry;
    const code = revisionCode(sub, true);
    const previousAddress = entry.modRevision < main ? entry.address : 0;
    const record = this.records.appendTombstone(main, code, key);
    entry.change(main, code, 0, 0, 0n, this.records.lastAddress, record.length);
    if (lease !== 0n) this.leases.detach(lease, key);
    return { key, main, code, record, entry, previousAddress };
  }

  /** Like {@link delete}, as the next change of a run. */
  deleteInRun(run: DeletionRun, entry: KeyEntry): void {
    const { records } = this;
    const { main } = run;
    const { lease } = entry;
    const code = run.codeAt(run.length);
    const size = records.appendToRun(run, entry, entry.modRevision < main ? entry.address : 0);
    entry.expectManyChanges();
    entry.change(main, code, 0, 0, 0n, records.lastAddress, size);
    if (lease !== 0n) this.leases.detach(lease, entry.key);
  }
}
