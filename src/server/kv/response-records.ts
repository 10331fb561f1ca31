import { GrpcCode, RpcError } from '../../base/errors.js';
import { availableMemoryBytes } from '../../base/process-limits.js';
import type { RecordList } from '../../mvcc/index.js';

/** Go's math.MaxInt32, the largest message that etcd sends; so reading more is useless. */
export const MAX_ANSWER_BYTES = 2_147_483_647;

/**
 * Memory limit for the records of all transactions that are being answered: a quarter of the memory available
 * to this process. A transaction of a few hundred bytes can request the whole store a thousand times.
 * Finished responses are passed to the client's connection, which has its own limit.
 */
export const MAX_TXN_READ_BYTES = availableMemoryBytes() / 4;

/** Limit of the number of these records: the lists take 120 MB, and reading them takes seconds. */
export const MAX_TXN_READ_RECORDS = 10_000_000;

type Size = Pick<RecordList, 'length' | 'fieldBytes'>;
const NOTHING: Size = { length: 0, fieldBytes: 0 };

const TOO_MUCH = 'transactions read more at a time than fits into memory';

/** The total of all transactions. */
const all = { bytes: 0, records: 0 };

/** The records that one response keeps in memory until it is complete. */
export class ResponseRecords {
  readonly #isTxn: boolean;
  readonly #isWritten: boolean;
  #bytes = 0;
  #records = 0;
  /** The part of it that belongs to the current range. */
  #last = NOTHING;

  /**
   * A single range is limited only by the size of its response. `isWritten`: the transaction has changed keys, so
   * an error must not look like a refusal.
   */
  constructor(isTxn: boolean, isWritten = false) {
    this.#isTxn = isTxn;
    this.#isWritten = isWritten;
  }

  /**
   * Reports the current size of the range being read. If the limit is exceeded, throws RpcError ResourceExhausted, or
   * Unknown for a transaction that was applied.
   */
  update({ length, fieldBytes }: Size): void {
    const records = length - this.#last.length;
    const bytes = fieldBytes - this.#last.fieldBytes;
    this.#last = { length, fieldBytes };
    this.#records += records;
    this.#bytes += bytes;
    if (!this.#isTxn) return;
    all.records += records;
    all.bytes += bytes;
    if (records > 0 && (all.records > MAX_TXN_READ_RECORDS || all.bytes > MAX_TXN_READ_BYTES)) {
      if (!this.#isWritten) throw exhausted(`etcdserver: ${TOO_MUCH}`);
      const text = `etcdserver: the transaction was applied, but has no response: ${TOO_MUCH}`;
      throw new RpcError(GrpcCode.unknown, text);
    }
  }

  /** The current range is complete; later reports are about the next one. */
  finishRange(): void {
    this.#last = NOTHING;
  }

  /** Throws RpcError ResourceExhausted if the records are too large for a response. */
  checkAnswer(): void {
    if (this.#bytes <= MAX_ANSWER_BYTES) return;
    const sizes = `(${this.#bytes} vs. ${MAX_ANSWER_BYTES})`;
    throw exhausted(`trying to send message larger than max ${sizes}`);
  }

  [Symbol.dispose](): void {
    if (this.#isTxn) {
      all.records -= this.#records;
      all.bytes -= this.#bytes;
    }
    this.#records = 0;
    this.#bytes = 0;
  }
}

const exhausted = (text: string): RpcError => new RpcError(GrpcCode.resourceExhausted, text);
