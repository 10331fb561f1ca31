import { EtcdError } from '../../base/errors.js';

/**
 * Limit of waiting calls. Each new call reads all candidates for the same name, which takes a millisecond
 * with this many.
 */
export const MAX_CALLS = 10_000;
/** A single address cannot take all of them, so others can still wait for locks. */
export const MAX_OF_ADDRESS = MAX_CALLS / 2;

/** Counts the calls that wait for a lock or for leadership, by the address they come from. */
export class WaitingCalls {
  readonly #byAddress = new Map<string, number>();
  #count = 0;

  /**
   * Counts a call until the function that is returned is called.
   * @throws EtcdError RequestTooManyRequests
   */
  begin(address = ''): () => void {
    const own = this.#byAddress.get(address) ?? 0;
    if (this.#count >= MAX_CALLS || own >= MAX_OF_ADDRESS) {
      throw new EtcdError('RequestTooManyRequests');
    }
    this.#count++;
    this.#byAddress.set(address, own + 1);
    return () => {
      this.#count--;
      const left = (this.#byAddress.get(address) ?? 1) - 1;
      if (left === 0) this.#byAddress.delete(address);
      else this.#byAddress.set(address, left);
    };
  }
}
