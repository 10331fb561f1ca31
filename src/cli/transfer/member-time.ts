/** A member notes times on its own clock, which may differ from this machine's. */
import { formatDuration } from '../../base/go/duration.js';
import { Inspect, type RevisionAtResponse } from '../../proto/generated/kvorumpb.js';
import { isUnknownMethod } from '../etcdctl/inspect-queries.js';
import { timeText } from '../etcdutl/backup-parts.js';
import type { Cluster } from './cluster.js';
import { MAX_UNTIMED_MS } from './unclear-time.js';

/** A member knows the times of its writes only to a second. */
const HARMLESS_SKEW_MS = 1000;

export interface ClockSkew {
  /** How far the member's clock is ahead of this machine's. If the answer was slow, it is rather too low. */
  readonly aheadMs: number;
  /** Empty if the clocks agree, or the answer was too slow to tell. */
  readonly warning: string;
}

/** Undefined for etcd. */
async function ask(cluster: Cluster, unixMs: number): Promise<RevisionAtResponse | undefined> {
  return cluster.call(Inspect.methods.revisionAt, { unixMs }).catch((error: unknown) => {
    if (!isUnknownMethod(error)) throw error;
    return undefined;
  });
}

/** Undefined for etcd. */
export async function skewOf(cluster: Cluster): Promise<ClockSkew | undefined> {
  const askedMs = cluster.clock.unixMs();
  const now = await ask(cluster, Number.MAX_SAFE_INTEGER);
  if (now === undefined) return undefined;
  const aheadMs = now.unixMs - cluster.clock.unixMs();
  const behindMs = askedMs - now.unixMs;
  const leastMs = Math.max(aheadMs, behindMs);
  if (leastMs <= HARMLESS_SKEW_MS) return { aheadMs, warning: '' };
  const skew = `${formatDuration(Math.round(leastMs / 1000) * 1000)} ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
  const warning = `warning: the member's clock is ${skew} this machine's, and --at counts on the member's\n`;
  return { aheadMs, warning };
}

/**
 * The revisions that the member has seen before a time and after it. `isOpen`: the revision at that
 * time may be any of those in between.
 */
export async function revisionsAround(cluster: Cluster, unixMs: number) {
  const found = await ask(cluster, unixMs);
  if (found === undefined)
    throw new Error('this server does not report when it wrote a revision: use --rev');
  if (found.revision === 0) {
    throw new Error(
      `the member does not know its revision at ${timeText(unixMs)}: it has started later, or its clock was set back. ` +
        'Use --rev, or name the backup with --from',
    );
  }
  const isOpen = found.nextRevision > found.revision && unixMs > found.unixMs;
  return { ...found, isOpen, isVague: unixMs - found.unixMs > MAX_UNTIMED_MS };
}
