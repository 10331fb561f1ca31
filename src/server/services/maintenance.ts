import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { storeSizeFields } from '../../base/go/bytes.js';
import { formatDuration } from '../../base/go/duration.js';
import type { Logger } from '../../base/logger.js';
import { SharedWork } from '../../base/shared-work.js';
import type { Backend } from '../../storage/backend/index.js';
import type { MemberMetrics } from '../metrics.js';
import { hashBuckets } from './corruption/backend-hash.js';

interface Dependencies {
  readonly backend: Backend;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Pick<MemberMetrics, 'hashes'>;
}

/** What operators ask of the whole backend. Calls at the same time share one run. */
export class Maintenance {
  readonly #dependencies: Dependencies;
  readonly #defragmentation = new SharedWork<void>();
  readonly #hash = new SharedWork<number>();

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** The outcome is also logged, because clients need not wait for it. */
  defragment(): Promise<void> {
    const { backend, logger, clock } = this.#dependencies;
    return this.#defragmentation.run(0, async () => {
      const { path } = backend;
      const [sizeBytes, inUseBytes] = [backend.knownSizeBytes, backend.sizeInUseBytes()];
      const startMs = clock.nowMs();
      logger.info('starting defragment');
      logger.info('defragmenting', { path, ...storeSizeFields(sizeBytes, inUseBytes) });
      try {
        await backend.defragment();
      } catch (error) {
        logger.warn('failed to defragment', { error: errorText(error) });
        throw error;
      }
      logger.info('finished defragmenting directory', {
        path,
        'current-db-size-bytes-diff': backend.sizeBytes() - sizeBytes,
        'current-db-size-in-use-bytes-diff': backend.sizeInUseBytes() - inUseBytes,
        ...storeSizeFields(backend.sizeBytes(), backend.sizeInUseBytes()),
        took: formatDuration(clock.nowMs() - startMs),
      });
      logger.info('finished defragment', { 'current-db-size-bytes': backend.sizeBytes() });
    });
  }

  /** The checksum of all buckets (Maintenance.Hash). */
  hash(): Promise<number> {
    const { backend, clock, metrics } = this.#dependencies;
    return this.#hash.run(0, async () => {
      const startMs = clock.nowMs();
      const hash = await hashBuckets(backend);
      metrics.hashes.observe((clock.nowMs() - startMs) / 1000);
      return hash;
    });
  }
}
