import type { SimMachine } from '../member.js';

export const COMMANDS = [
  'backup restore',
  'backup follow',
  'backup promote',
  'snapshot salvage',
  'snapshot restore',
  'reset-root-password',
] as const;

/**
 * Which plans of a start, and which commands, have met which faults. They meet if the fault strikes
 * a machine that follows the plan, or is the last one before the plan begins.
 */
export class Coverage {
  /** Hear of each machine that begins a plan. */
  readonly listeners = new Set<(machine: SimMachine) => void>();
  /** The last one. */
  fault = 'nothing happens';
  readonly #faultsByPlan = new Map<string, Set<string>>();

  began(machine: SimMachine, plan: string): void {
    this.#meet(plan, this.fault);
    for (const listener of this.listeners) listener(machine);
  }

  struck({ plan }: SimMachine, fault: string): void {
    this.fault = fault;
    if (plan !== undefined) this.#meet(plan, fault);
  }

  add(other: Coverage): void {
    for (const [plan, faults] of other.#faultsByPlan) {
      for (const fault of faults) this.#meet(plan, fault);
    }
  }

  /** A line for each plan. */
  report(plans: readonly string[], faults: readonly string[]): string[] {
    return plans.map((plan) => {
      const met = this.#faultsByPlan.get(plan);
      if (met === undefined) return `${plan}: never reached`;
      const missed = faults.filter((fault) => !met.has(fault));
      const share = `${plan}: ${faults.length - missed.length} of ${faults.length} faults`;
      return missed.length === 0 ? share : `${share}; never with: ${missed.join(' | ')}`;
    });
  }

  #meet(plan: string, fault: string): void {
    this.#faultsByPlan.set(plan, (this.#faultsByPlan.get(plan) ?? new Set<string>()).add(fault));
  }
}
