/** Bugs that only the client of the whole KV API finds. */
import { MvccStore } from '../../../src/mvcc/index.js';
import { Transaction } from '../../../src/mvcc/transaction.js';
import { FoundOperands } from '../../../src/server/kv/not-equal-operands.js';
import type { Bias } from '../scenario.js';
import { instead, type PlantedBug } from './plant.js';

const { deleteSome } = Transaction.prototype;
const { openCursor } = MvccStore.prototype;

const WHOLE_API: Bias = {
  members: 1,
  steps: 3,
  stepMs: [500, 1500],
  faults: { 'nothing happens': 1 },
  readers: ['whole KV API'],
  limits: { 'change.KEYS_PER_TURN': 1, 'range-read.SMALL_RECORDS': 0 },
};

export const KV_BUGS: Readonly<Record<string, PlantedBug>> = {
  'a large deletion ends after its first turn': {
    plant: instead(Transaction.prototype, 'deleteSome', {
      value(this: Transaction, ...range: Parameters<typeof deleteSome>) {
        deleteSome.apply(this, range);
      },
    }),
    bias: WHOLE_API,
  },
  'a read in a transaction sees the writes that follow it': {
    plant: instead(MvccStore.prototype, 'openCursor', {
      value(this: MvccStore, ...[start, end, { revision }, slice]: Parameters<typeof openCursor>) {
        return openCursor.call(this, start, end, { revision }, slice);
      },
    }),
    bias: WHOLE_API,
  },
  'no key of a range equals an operand': {
    plant: instead(FoundOperands.prototype, 'has', { value: () => false }),
    bias: WHOLE_API,
  },
};
