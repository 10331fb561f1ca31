import { Lease } from '../../src/proto/generated/etcdserverpb.js';
import type { BodyWriter, LoadConnection, StreamReceiver } from '../load/connection.js';
import { MessageReader } from '../load/messages.js';
import { writerOf } from '../load/single-call.js';

const { path, request, response } = Lease.methods.leaseKeepAlive;

/** A client that renews one lease on a stream of its own, and opens another when that ends. */
export class LeaseHolder implements StreamReceiver {
  /** When the grant or the last renewal was confirmed. */
  renewedMs = performance.now();
  /** The server has answered that the lease is gone. */
  isLost = false;
  readonly #client: LoadConnection;
  readonly #body: BodyWriter;
  #stream: { readonly id: number; readonly reader: MessageReader } | undefined;
  #onOutcome: ((isAnswered: boolean) => void) | undefined;

  constructor(client: LoadConnection, id: bigint) {
    this.#client = client;
    this.#body = writerOf(request.encode({ id }));
  }

  /** Asks for a renewal, also if an earlier one has no answer yet. The connection must be flushed. */
  send(): void {
    this.#stream ??= {
      id: this.#client.stream(path, this),
      reader: new MessageReader((bytes, start, end) => this.#answer(bytes.subarray(start, end))),
    };
    this.#client.send(this.#stream.id, this.#body);
  }

  /** Like `send`, and resolves to false if the stream ends without an answer. */
  renew(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#onOutcome = resolve;
      this.send();
    });
  }

  data(bytes: Buffer, start: number, end: number): void {
    this.#stream?.reader.data(bytes, start, end);
  }

  end(): void {
    this.#stream = undefined;
    this.#onOutcome?.(false);
  }

  #answer(message: Buffer): void {
    if (response.decode(message).ttl > 0) this.renewedMs = this.#client.nowMs;
    else this.isLost = true;
    this.#onOutcome?.(true);
  }
}
