import { codeOfRevisionKey, mainOfRevisionKey } from './revision-key.js';

/**
 * Notices records that a scan should have met: every revision after the last compaction has changes,
 * numbered from 0. A gap is a reason to ask `RecordStore.checkComplete`, not yet damage, since tools that
 * edit etcd's database leave gaps too.
 */
export class RevisionGaps {
  #nextMain: number;
  #nextSub = 0;

  /** The scan begins at this revision. The first one has no change. */
  constructor(first: number) {
    this.#nextMain = Math.max(first, 2);
  }

  /** Takes the next change; returns whether something is missing before it. */
  isBefore(main: number, code: number, compactedRevision: number): boolean {
    const sub = Math.floor(code / 2);
    const isNew = main >= this.#nextMain;
    const hasGap =
      this.isAtEnd(main, compactedRevision) ||
      (main > compactedRevision && sub !== (isNew ? 0 : this.#nextSub));
    this.#nextMain = main + 1;
    this.#nextSub = sub + 1;
    return hasGap;
  }

  /** The same for a batch of a scan. */
  isIn(batch: readonly (readonly [Buffer, Buffer])[], compactedRevision: number): boolean {
    let hasGap = false;
    for (const [key] of batch) {
      if (this.isBefore(mainOfRevisionKey(key), codeOfRevisionKey(key), compactedRevision))
        hasGap = true;
    }
    return hasGap;
  }

  /** Whether revisions are missing if the scan ends below this one. */
  isAtEnd(below: number, compactedRevision: number): boolean {
    return Math.max(this.#nextMain, compactedRevision + 1) < below;
  }
}
