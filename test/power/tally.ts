import assert from 'node:assert/strict';
import type { Machine } from './machine.js';
import type { PhaseName } from './phases.js';

/** A start that replaces the store, or the member, could hide that data was lost. */
const HIDING_REPAIR = /"plan":"(repair|set-aside)|repaired the store/;
/** Repairs of what was never synced, and so never acknowledged: "After a crash" in docs/internals-store.md. */
const TAIL_REPAIR =
  /"msg":"((?:repairing|backend: |failed to read a snap|reading all records)[^"]*)"/g;
const TRUNCATION = /"msg":"saved snapshot to disk"/g;
const PURGED_SEGMENT = /"msg":"purged".*\.wal"/g;

/** What has happened to the clusters of one size on one file system. */
export class Tally {
  /** Acknowledged writes that all members still had after the last failure. */
  verifiedWrites = 0;
  readonly #phases = new Map<PhaseName, { aimed: number; hit: number }>();
  readonly #repairs = new Map<string, number>();
  #truncations = 0;
  #purgedSegments = 0;

  noteFailure(phase: PhaseName, isHit: boolean): void {
    const { aimed, hit } = this.#phases.get(phase) ?? { aimed: 0, hit: 0 };
    this.#phases.set(phase, { aimed: aimed + 1, hit: hit + Number(isHit) });
  }

  hasHit(phase: PhaseName): boolean {
    return (this.#phases.get(phase)?.hit ?? 0) > 0;
  }

  /** Reads the log of a run that has ended. Throws if it shows a repair that could hide a loss. */
  noteRun(machine: Machine): void {
    const log = machine.readLog();
    assert.ok(
      !HIDING_REPAIR.test(log),
      `${machine.name} has replaced its data: ${machine.logPath}`,
    );
    for (const [, repair = ''] of log.matchAll(TAIL_REPAIR)) {
      this.#repairs.set(repair, (this.#repairs.get(repair) ?? 0) + 1);
    }
    this.#truncations += log.match(TRUNCATION)?.length ?? 0;
    this.#purgedSegments += log.match(PURGED_SEGMENT)?.length ?? 0;
  }

  /** Throws if the run has not tested what it claims to. */
  assertComplete(): void {
    for (const [phase, { hit }] of this.#phases) assert.ok(hit > 0, `no failure hit: ${phase}`);
    assert.ok(this.#truncations > 0, 'the WAL was never truncated');
    if (!this.#phases.has('new WAL segment')) return;
    assert.ok(this.#purgedSegments > 0, 'no segment of the WAL was deleted');
  }

  lines(): string[] {
    const failures = [...this.#phases.values()].reduce((sum, { aimed }) => sum + aimed, 0);
    return [
      `${failures} power failures, ${this.verifiedWrites} acknowledged writes, none lost`,
      ...[...this.#phases].map(([phase, { aimed, hit }]) => `${phase}: ${hit} of ${aimed} hit`),
      `${this.#truncations} truncations of the WAL, ${this.#purgedSegments} segments deleted`,
      ...[...this.#repairs].map(([repair, count]) => `${count} × ${repair}`),
    ];
  }
}
