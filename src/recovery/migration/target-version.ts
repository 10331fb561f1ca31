import { compareMinor, parseVersion } from '../../peer/index.js';
import {
  clusterVersionText,
  minorText,
  storageVersionFor,
} from '../../server/state/cluster-version.js';
import { isDecided, NEWEST_RELEASE, OLDEST_RELEASE } from '../../server/state/releases.js';
import {
  Bucket,
  type BucketName,
  type FrozenState,
  type RecordVisitor,
  recordsOf,
} from '../../storage/backend/index.js';
import { MigrationRefusedError } from './errors.js';

/**
 * Keys in the small buckets whose values contain versions. etcd does not start if they are higher than its
 * own version.
 */
const CLUSTER_VERSION = 'clusterVersion';
const STORAGE_VERSION = 'storageVersion';
const DOWNGRADE = 'downgrade';

/**
 * The target version for a cluster with one member: that of the etcd to be started.
 * @throws MigrationRefusedError if this version is not possible
 */
export function parseTargetVersion(text: string, clusterVersion: string | undefined): string {
  // The expected form is `3.6`, but `3.6.14` is accepted too.
  const target = parseVersion(`${text}.0`) ?? parseVersion(text);
  if (target === undefined) {
    throw new MigrationRefusedError(`${JSON.stringify(text)} is not a version like "3.6"`);
  }
  const isKnown =
    compareMinor(target, OLDEST_RELEASE) >= 0 && compareMinor(target, NEWEST_RELEASE) <= 0;
  if (!isKnown) {
    const range = `${minorText(OLDEST_RELEASE)} to ${minorText(NEWEST_RELEASE)}`;
    throw new MigrationRefusedError(`version ${text} is not one of ${range}`);
  }
  const current = isDecided(clusterVersion) ? parseVersion(clusterVersion) : undefined;
  if (current !== undefined && compareMinor(target, current) > 0) {
    throw new MigrationRefusedError(
      `the cluster is at version ${minorText(current)}, and will upgrade to ${minorText(target)} automatically when all ` +
        'members run that version: omit --target-version',
    );
  }
  return clusterVersionText(target);
}

/** A state in the form in which a cluster of another version would have stored it. */
export class StateAtVersion implements FrozenState {
  readonly #state: FrozenState;
  readonly #clusterVersion: string;

  /** Takes over the state. */
  constructor(state: FrozenState, clusterVersion: string) {
    this.#state = state;
    this.#clusterVersion = clusterVersion;
  }

  get consistentIndex(): number {
    return this.#state.consistentIndex;
  }

  get term(): number {
    return this.#state.term;
  }

  async *visit(bucket: BucketName, visit: RecordVisitor): AsyncGenerator<void> {
    const changes = this.#changesOf(bucket);
    if (changes === undefined) {
      yield* this.#state.visit(bucket, visit);
      return;
    }
    const records = new Map<string, Buffer>();
    for (const [key, value] of await recordsOf(this.#state, bucket)) {
      records.set(key.toString('latin1'), value);
    }
    for (const [key, value] of changes) {
      if (value === undefined) records.delete(key);
      else records.set(key, Buffer.from(value));
    }
    for (const [key, value] of [...records].sort(([a], [b]) => (a < b ? -1 : 1))) {
      visit(Buffer.from(key, 'latin1'), value, 0, value.length);
    }
    yield;
  }

  close(): Promise<void> {
    return this.#state.close();
  }

  /** The changes in a bucket: new values, or undefined for deleted records. */
  #changesOf(bucket: BucketName): Map<string, string | undefined> | undefined {
    if (bucket === Bucket.meta) {
      return new Map([[STORAGE_VERSION, storageVersionFor(this.#clusterVersion)]]);
    }
    if (bucket !== Bucket.cluster) return undefined;
    return new Map<string, string | undefined>([
      [CLUSTER_VERSION, this.#clusterVersion],
      [DOWNGRADE, undefined],
    ]);
  }
}
