import type { Random } from '../../base/random.js';
import type { ServiceRecord } from '../../discovery/srv-lookup.js';

/** A server that receives connections. */
export interface Backend extends ServiceRecord {
  /** False after a failed attempt to connect. */
  isActive: boolean;
  /** It accepts connections for its probes, but serves no client. */
  isOutOfService: boolean;
}

/** One in this many connections goes to a server of weight 0, if other servers have a weight (RFC 2782). */
const ZERO_WEIGHT_SHARE = 100;

/** Chooses the server for the next connection: one with the best priority among those that can be reached. */
export class Backends {
  readonly all: readonly Backend[];
  readonly #random: Random;
  #turn = 0;

  constructor(records: readonly ServiceRecord[], random: Random) {
    this.all = records.map((record) => ({ ...record, isActive: true, isOutOfService: false }));
    this.#random = random;
  }

  /** Those that are out of service come last. Undefined if no server can be reached. */
  pick(): Backend | undefined {
    const active = this.all.filter(({ isActive }) => isActive);
    const serving = active.filter(({ isOutOfService }) => !isOutOfService);
    const usable = serving.length > 0 ? serving : active;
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
