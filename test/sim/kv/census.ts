import assert from 'node:assert/strict';
import { storeFamilies } from '../../../src/http/metrics/store-families.js';
import { Inspect, UsageRequest, UsageResponse } from '../../../src/proto/generated/kvorumpb.js';
import type { KvorumServer } from '../../../src/server/index.js';
import { FIRST_REVISION, type Revisions } from '../../support/workload/revisions.js';
import type { SimClient } from '../client.js';
import type { Scheduler } from '../scheduler.js';
import { callForMessages } from './calls.js';
import { PREFIX } from './keys.js';

const METRICS = 'etcd_debugging_mvcc_';
/** The newest slab of the cache stays, whatever the limit is. */
const LARGEST_SLAB_BYTES = 128 << 10;

/** What a member has counted at a revision. */
interface Count {
  readonly revision: number;
  readonly prefix: string;
  readonly keys: number;
  /** Replaced versions that it keeps. */
  readonly oldVersions?: number;
}

/** Asks members how much they hold: by their metrics, and by the usage of a prefix. */
export class Census {
  readonly #counts: Count[] = [];

  scrape(server: KvorumServer): void {
    const { store, backend, options } = server;
    // The metrics count the keys of an entry that is under way, or that a stop has abandoned.
    if (!store.isReadable || backend.isBusy || server.scope.isClosed) return;
    const values = new Map<string, number | undefined>();
    for (const family of storeFamilies(server)) {
      if (family.type === 'histogram' || !family.name.startsWith(METRICS)) continue;
      values.set(family.name.slice(METRICS.length), family.sample()[0]?.value);
    }
    this.#counts.push({
      revision: values.get('current_revision') ?? 0,
      prefix: '',
      keys: values.get('keys_total') ?? 0,
      oldVersions: store.oldVersionCount,
    });
    const mostBytes = Math.max(options.backendCacheBytes, LARGEST_SLAB_BYTES);
    assert.ok(store.cacheSizeBytes <= mostBytes, 'the cache keeps its limit');
  }

  /** Rejects with `GrpcError`. It gives up after `timeoutMs`. */
  async askForUsage(client: SimClient, timeoutMs: number, scheduler: Scheduler): Promise<void> {
    const request = UsageRequest.encode({
      prefix: Buffer.from(PREFIX),
      delimiter: Buffer.from('/'),
      descend: true,
    });
    const { path } = Inspect.methods.usage;
    const [bytes] = await callForMessages(client, path, request, { timeoutMs }, scheduler);
    const { header, total } = UsageResponse.decode(bytes as Buffer);
    this.#counts.push({ revision: header?.revision ?? 0, prefix: PREFIX, keys: total?.keys ?? 0 });
  }

  /** `whole` must be complete. */
  checkAll(whole: Revisions): void {
    for (const { revision, prefix, keys, oldVersions = 0 } of this.#counts) {
      const live = [...whole.keys].filter(
        (key) => key.startsWith(prefix) && whole.valueAt(key, revision),
      );
      assert.equal(
        keys,
        live.length,
        `the number of keys below "${prefix}" at revision ${revision}`,
      );
      let changes = 0;
      for (let each = FIRST_REVISION + 1; each <= revision; each++)
        changes += whole.at(each).length;
      assert.ok(
        oldVersions <= changes - keys,
        `${oldVersions} old versions at revision ${revision}`,
      );
    }
  }
}
