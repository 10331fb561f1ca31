import { sleep } from '../../base/clock.js';
import { asError, GrpcCode } from '../../base/errors.js';
import {
  isRolloutRecord,
  MAX_OBJECTS,
  objectOf,
  readable,
} from '../../kubernetes/restore/index.js';
import { KV, Lease, Compare_CompareTarget as Target } from '../../proto/generated/etcdserverpb.js';
import { CallError } from '../etcdctl/connection.js';
import type { Change } from './change.js';
import { isRefusal } from './cluster.js';
import type { Plan } from './plan.js';
import { inBatches } from './state.js';
import { shortKey, Tally } from './tally.js';

/**
 * Kubernetes' garbage collector has a watch for each resource, so it may see a Pod before the ReplicaSet that was
 * written just earlier. It then checks that ReplicaSet, remembers its Deployment as deleted, and deletes it again.
 * The store cannot tell what the collector has seen, so a stage waits far longer than watches usually lag.
 */
const STAGE_PAUSE_MS = 1000;
/** Real chains of owners need about half as many. */
const MAX_PAUSES = 16;
/** How often a write may lose the race against a controller's report. */
const MAX_RENEWALS = 20;

/** `done`: the key is as wanted. The others say why it was left alone. */
export type Outcome = 'done' | 'changed' | 'ended' | 'tooLarge';

export interface Applied extends Record<Outcome, Tally> {
  /** The keys of objects that were not written, in Latin-1. */
  readonly unwritten: Set<string>;
}

/**
 * Carries out a plan. Each key has a transaction of its own that compares its revision first. So a
 * write may be repeated when its answer is lost, and every object has its own revision, as
 * Kubernetes' watchers assume.
 * @throws CallError
 */
export async function applyPlan(plan: Plan, onProgress: (done: number) => void): Promise<Applied> {
  const keys = {
    done: new Tally(),
    changed: new Tally(),
    ended: new Tally(),
    tooLarge: new Tally(),
    unwritten: new Set<string>(),
  };
  const { cluster } = plan.present;
  let done = 0;
  let pauses = 0;
  for await (const { writes, needsPause } of plan.stages()) {
    if (needsPause && pauses++ < MAX_PAUSES) await sleep(cluster.clock, STAGE_PAUSE_MS);
    for await (const batch of inBatches(writes)) {
      const results = await Promise.allSettled(
        batch.map(async (change) => {
          const name = change.key.toString('latin1');
          const isOrphan = plan.objects.protection
            .neededOwnersOf(name)
            .some((owner) => keys.unwritten.has(owner));
          const outcome = isOrphan ? 'changed' : await write(plan, change);
          keys[outcome].add(change.key);
          if (
            outcome !== 'done' &&
            change.place.id !== undefined &&
            keys.unwritten.size < MAX_OBJECTS
          )
            keys.unwritten.add(name);
        }),
      );
      for (const [at, result] of results.entries()) {
        if (result.status === 'fulfilled') continue;
        const error = asError(result.reason);
        error.message += ` (at the key ${shortKey((batch[at] as Change).key)})`;
        throw error;
      }
      done += batch.length;
      onProgress(done);
    }
  }
  return keys;
}

/**
 * The objects of Kubernetes that were written, but are gone, going or recreated. Those with a lease may end, and
 * controllers may replace their own in a namespace that existed before.
 */
export async function missingObjects(plan: Plan, { unwritten }: Applied): Promise<Tally> {
  const missing = new Tally();
  for await (const batch of inBatches(plan.changes())) {
    const objects = batch.filter(
      (change) => change.place.id !== undefined && change.lease === 0n && !isRolloutRecord(change),
    );
    await Promise.all(
      objects.map(async ({ key, value, place }) => {
        if (unwritten.has(key.toString('latin1'))) return;
        const [now] = (await plan.present.cluster.call(KV.methods.range, { key })).kvs;
        // A controller may have made another object of that name.
        const { id, isBeingDeleted } = readable(objectOf(now)) ?? {};
        // An import copies a terminating object as it is.
        const isCopy = plan.options.isImport && readable(objectOf({ value }))?.isBeingDeleted;
        const isGoing = isBeingDeleted && !isCopy;
        const isMissing = now === undefined || isGoing || (place.id && id && id !== place.id);
        if (isMissing && !(await plan.objects.controllers.namespaceKeeping({ key, value })))
          missing.add(key);
      }),
    );
  }
  return missing;
}

async function write(
  plan: Plan,
  change: Change,
  endedLeases = plan.options.endedLeases,
): Promise<Outcome> {
  try {
    return await writeGuarded(plan, change);
  } catch (error) {
    if (isTooLarge(error)) return 'tooLarge';
    if (!isRefusal(error, 'LeaseNotFound')) throw error;
  }
  if (endedLeases === 'skip') return 'ended';
  if (endedLeases === 'permanent') return write(plan, { ...change, lease: 0n }, 'skip');
  // With its old id, a lease is shared by the same keys, also in a second run, and its holder can renew it.
  await plan.present.cluster
    .call(Lease.methods.leaseGrant, { id: change.lease, ttl: endedLeases })
    .catch((error: unknown) => {
      if (!isRefusal(error, 'LeaseExist')) throw error;
    });
  return write(plan, change, 'skip');
}

async function writeGuarded(plan: Plan, change: Change, renewals = 0): Promise<Outcome> {
  const { key, value, lease, guard } = change;
  const deletes = change.action === 'delete';
  const { succeeded, responses } = await plan.present.cluster.call(KV.methods.txn, {
    compare: [{ key, target: Target.MOD, modRevision: guard }],
    success: [deletes ? { requestDeleteRange: { key } } : { requestPut: { key, value, lease } }],
    failure: [{ requestRange: { key } }],
  });
  if (succeeded) return 'done';
  const current = responses[0]?.responseRange?.kvs[0];
  if (current === undefined) return deletes ? 'done' : 'changed';
  if (!deletes && (await plan.hasBecome(change, current))) return 'done';
  if (guard === 0 && isRolloutRecord(change)) return 'done';
  const renewed = renewals < MAX_RENEWALS ? await plan.renew(change, current) : undefined;
  return renewed === undefined ? 'changed' : writeGuarded(plan, renewed, renewals + 1);
}

const isTooLarge = (error: unknown): boolean =>
  isRefusal(error, 'RequestTooLarge') ||
  (error instanceof CallError &&
    error.code === GrpcCode.resourceExhausted &&
    error.details.includes('larger than max'));
