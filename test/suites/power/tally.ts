import assert from 'node:assert/strict';
import type { Outage } from './cached-disk.js';
import type { PoweredMachine } from './machine.js';
import type { PhaseName } from './phases.js';

/** A start that replaces the store, or the member, could hide that data was lost. */
const HIDING_REPAIR = /"plan":"(repair|set-aside)|repaired the store/;
/** Repairs of what was never synced, and so never acknowledged: "After a crash" in docs/internals-store.md. */
const TAIL_REPAIR =
  /"msg":"((?:repairing|backend: |failed to read a snap|reading all records)[^"]*)"/g;
const TRUNCATION = /"msg":"saved snapshot to disk"/g;
const PURGED_SEGMENT = /"msg":"purged".*\.wal"/g;

/** What has happened to the clusters of one size, on one kind of disk and file system. */
export class Tally {
  /** Acknowledged writes that all members still had after the last failure. */
  verifiedWrites = 0;
  readonly #phases = new Map<PhaseName, { aimed: number; hit: number }>();
  readonly #repairs = new Map<string, number>();
  readonly #outages: Outage[] = [];
  #singleFailures = 0;
  #truncations = 0;
  #purgedSegments = 0;

  get hasLostSectors(): boolean {
    return this.#outages.some(({ wasInFlush, lostSectors }) => wasInFlush && lostSectors > 0);
  }

  noteFailure(phase: PhaseName, isHit: boolean): void {
    const { aimed, hit } = this.#phases.get(phase) ?? { aimed: 0, hit: 0 };
    this.#phases.set(phase, { aimed: aimed + 1, hit: hit + Number(isHit) });
  }

  /** One member has lost its power, while the others went on. */
  noteSingleFailure(): void {
    this.#singleFailures++;
  }

  noteOutage(outage: Outage): void {
    this.#outages.push(outage);
  }

  hasHit(phase: PhaseName): boolean {
    return (this.#phases.get(phase)?.hit ?? 0) > 0;
  }

  /** Reads the log of a run that has ended. Throws if it shows a repair that could hide a loss. */
  noteRun(machine: PoweredMachine): void {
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
    assert.ok(this.hasLostSectors, 'no disk has lost cached sectors during a flush');
    assert.ok(this.#truncations > 0, 'the WAL was never truncated');
    if (!this.#phases.has('new WAL segment')) return;
    assert.ok(this.#purgedSegments > 0, 'no segment of the WAL was deleted');
  }

  lines(): string[] {
    const failures = [...this.#phases.values()].reduce((sum, { aimed }) => sum + aimed, 0);
    const singles = this.#singleFailures > 0 ? ` and ${this.#singleFailures} of one member` : '';
    const inFlush = this.#outages.filter(({ wasInFlush }) => wasInFlush).length;
    const sectors = this.#outages.reduce((sum, { lostSectors }) => sum + lostSectors, 0);
    return [
      `${failures} power failures${singles}, ${this.verifiedWrites} acknowledged writes, none lost`,
      `${inFlush} of ${this.#outages.length} disks failed during a flush; ${sectors} cached sectors lost`,
      ...[...this.#phases].map(([phase, { aimed, hit }]) => `${phase}: ${hit} of ${aimed} hit`),
      `${this.#truncations} truncations of the WAL, ${this.#purgedSegments} segments deleted`,
      ...[...this.#repairs].map(([repair, count]) => `${count} × ${repair}`),
    ];
  }
}
