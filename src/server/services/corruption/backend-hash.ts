import { crc32c } from '../../../base/crc32c.js';
import { TIMELINE_KEY } from '../../../membership/index.js';
import { type Backend, BUCKET_NAMES, Bucket } from '../../../storage/backend/index.js';

/** These records differ between members with the same content, so they are excluded from the hash. */
const EXCLUDED_KEYS = ['consistent_index', 'term', 'storageVersion'].map((name) =>
  Buffer.from(name),
);

/** CRC-32C of the names, keys and values of all buckets, computed on one consistent view in several turns. */
export async function hashBuckets(backend: Backend): Promise<number> {
  await using view = await backend.view();
  let hash = 0;
  for (const bucket of BUCKET_NAMES) {
    hash = crc32c(Buffer.from(bucket), hash);
    for await (const batch of view.scan(bucket)) {
      for (const [key, value] of batch) {
        if (bucket === Bucket.meta && EXCLUDED_KEYS.some((left) => left.equals(key))) continue;
        // A member that runs etcd lacks it.
        if (bucket === Bucket.cluster && TIMELINE_KEY.equals(key)) continue;
        hash = crc32c(value, crc32c(key, hash));
      }
    }
  }
  return hash;
}
