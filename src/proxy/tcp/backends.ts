import type { Random } from '../../base/random.js';
import type { ServiceRecord } from '../../discovery/srv-lookup.js';

/** A server that receives connections. */
export interface Backend extends ServiceRecord {
  /** False after a failed attempt to connect. */
  isActive: boolean;
}

/** One in this many connections goes to a server of weight 0, if other servers have a weight (RFC 2782). */
const ZERO_WEIGHT_SHARE = 100;

/** Chooses the server for the next connection: one with the best priority among those that can be reached. */
export class Backends {
  readonly all: readonly Backend[];
  readonly #random: Random;
  #turn = 0;
  #suspects: readonly Backend[] = [];

  constructor(records: readonly ServiceRecord[], random: Random) {
    this.all = records.map((record) => ({ ...record, isActive: true }));
    this.#random = random;
  }

  /** Takes a server last, because it may be out of service. Only a minority can be. Returns false if it was a suspect. */
  suspect(backend: Backend): boolean {
    if (this.#suspects.includes(backend)) return false;
    const minority = Math.max(1, Math.floor((this.all.length - 1) / 2));
    this.#suspects = [backend, ...this.#suspects].slice(0, minority);
    return true;
  }

  clearSuspects(): void {
    this.#suspects = [];
  }

  /** Undefined if no server can be reached. */
  pick(): Backend | undefined {
    const active = this.all.filter(({ isActive }) => isActive);
    const trusted = active.filter((backend) => !this.#suspects.includes(backend));
    const usable = trusted.length > 0 ? trusted : active;
    const best = Math.min(...usable.map(({ priority }) => priority));
    const candidates = usable.filter(({ priority }) => priority === best);
    const weighted = candidates.filter(({ weight }) => weight > 0);
    const weightless = candidates.filter(({ weight }) => weight === 0);
    if (weighted.length === 0) return this.#inTurn(weightless);
    const isZeroWeightTurn = weightless.length > 0 && this.#random.below(ZERO_WEIGHT_SHARE) === 0;
    return isZeroWeightTurn ? this.#inTurn(weightless) : this.#byWeight(weighted);
  }

  #inTurn(candidates: readonly Backend[]): Backend | undefined {
    return candidates[this.#turn++ % candidates.length];
  }

  #byWeight(candidates: readonly Backend[]): Backend | undefined {
    const total = candidates.reduce((sum, { weight }) => sum + weight, 0);
    let rest = this.#random.below(total);
    return candidates.find(({ weight }) => {
      rest -= weight;
      return rest < 0;
    });
  }
}
