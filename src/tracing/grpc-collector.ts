import { type Client, type ServiceError, status } from '@grpc/grpc-js';
import { grpcClient } from '../transport/grpc-js-client.js';
import { EXPORT_PATH } from './otlp.js';
import { type Collector, CollectorUnreachableError } from './span-queue.js';

const TIMEOUT_MS = 10_000;
const UNREACHABLE: ReadonlySet<number> = new Set([status.UNAVAILABLE, status.DEADLINE_EXCEEDED]);

const identity = (bytes: Buffer): Buffer => bytes;

/**
 * A collector at `host:port` that accepts gRPC without TLS, as in etcd. The connection is opened with the
 * first spans.
 */
export class GrpcCollector implements Collector {
  readonly #address: string;
  #client: Client | undefined;

  constructor(address: string) {
    this.#address = address;
  }

  send(request: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      // Throws for an invalid address.
      this.#client ??= grpcClient(this.#address);
      const options = { deadline: Date.now() + TIMEOUT_MS };
      const answered = (error: ServiceError | null): void => {
        if (error === null) resolve();
        else
          reject(
            UNREACHABLE.has(error.code) ? new CollectorUnreachableError(error.details) : error,
          );
      };
      this.#client.makeUnaryRequest(EXPORT_PATH, identity, identity, request, options, answered);
    });
  }

  close(): void {
    this.#client?.close();
  }
}
