import type { StartActivity } from '../server/options.js';
import type { Surroundings } from './facts.js';
import type { PlanKind, StartPlan } from './plan.js';

const LOADING = 'it loads its data';
const CREATING = 'it creates a new cluster';
const JOINING = 'it asks to join its cluster';

const ACTIVITIES: Record<Exclude<PlanKind, 'wait' | 'refuse'>, string> = {
  restart: LOADING,
  move: 'it moves to its new addresses',
  force: 'it forces a new cluster without the other members',
  'take-over': "it converts etcd's data",
  found: CREATING,
  join: JOINING,
  rejoin: JOINING,
  'offer-empty': CREATING,
  restore: 'it restores the backup',
  'restore-snapshot': 'it restores a snapshot',
  'found-restored': LOADING,
  'found-closed': CREATING,
  'repair-from-log': 'it rebuilds its store from the WAL',
  'repair-from-peer': "it copies another member's store",
  'repair-from-backup': 'it rebuilds its store from the backup',
  'set-aside': 'it starts without its old data',
};

/** A plan in words. Its name alone may mislead: `found` creates a cluster, because none was found. */
export function actionOf(kind: PlanKind): string {
  if (kind === 'wait') return 'it waits';
  return kind === 'refuse' ? 'it does not start' : ACTIVITIES[kind];
}

/**
 * What the start is doing, for `/readyz` and other unauthenticated callers. It omits the advice,
 * which contains paths and flags.
 */
export function activityOf(
  { kind, reason, isPublic }: StartPlan,
  { peers }: Pick<Surroundings, 'peers'>,
  hasData: boolean,
): StartActivity {
  if (kind !== 'wait' && kind !== 'refuse')
    return { text: ACTIVITIES[kind], waitsForMembers: false };
  const silent = peers.filter(({ stage }) => stage === 'silent');
  const isNew = !hasData && silent.length > 0 && peers.every(({ stage }) => stage !== 'running');
  return {
    text: isPublic ? reason : 'it cannot go on yet; its log says why',
    waitsForMembers: isNew,
  };
}
