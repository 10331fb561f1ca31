import { bytesOfText } from '../../base/byte-text.js';
import { groupDigits } from '../etcdctl/output/columns.js';
import { WRITES, type WriteAction } from './change.js';
import { EVENT, type Explain, shortKey, Tally, type Values } from './tally.js';

/** Further kinds are counted with the keys that are not objects. */
const MAX_KINDS = 200;
const OTHERS = 'other keys';

const forEachWrite = <T>(create: () => T): Record<WriteAction, T> => ({
  create: create(),
  replace: create(),
  delete: create(),
});

/** The writes of a plan, for its preview. Kubernetes' Events are many and matter least, so they stand apart. */
export class WriteSummary {
  readonly #kinds = new Map<string, Record<WriteAction, number>>();
  readonly #events = forEachWrite(() => new Tally());
  readonly #others = forEachWrite(() => new Tally());

  add(action: WriteAction, key: Buffer, values: Values, kind = OTHERS): void {
    (kind === EVENT ? this.#events : this.#others)[action].add(key, kind, values);
    const row = this.#kinds.has(kind) || this.#kinds.size < MAX_KINDS ? kind : OTHERS;
    this.#kinds.getOrInsertComputed(row, () => forEachWrite(() => 0))[action]++;
  }

  /** Empty if no object of Kubernetes is written. */
  describeKinds(): string {
    if ([...this.#kinds.keys()].every((kind) => kind === OTHERS)) return '';
    const rank = (kind: string): number => [OTHERS, EVENT].indexOf(kind);
    const lines = [...this.#kinds]
      .sort(([a], [b]) => rank(a) - rank(b) || (a < b ? -1 : 1))
      .map(([kind, counts]) => {
        const parts = WRITES.flatMap((action) =>
          counts[action] === 0 ? [] : `${groupDigits(counts[action])} to ${action}`,
        );
        return `  ${kind === OTHERS ? kind : shortKey(bytesOfText(kind))}: ${parts.join(', ')}\n`;
      });
    return `Changes by kind:\n${lines.join('')}`;
  }

  /** All but Events. */
  describe(explain: Explain | undefined): string {
    return WRITES.map((action) => this.#others[action].describe(`to ${action}`, explain)).join('');
  }

  /** With their values only if nothing else is written. */
  describeEvents(explain: Explain | undefined): string {
    return WRITES.map((action) =>
      this.#kinds.size === 1
        ? this.#events[action].describe(`to ${action}`, explain)
        : this.#events[action].describe(`of Events to ${action}`),
    ).join('');
  }
}
