/**
 * How a member starts. These rules hold for every way:
 *
 * 1. **Silence is not absence.** Nothing founds or restores by itself while a member that any source
 *    names may be alive. It waits, and says for whom and which command overrides it.
 * 2. **Empty never wins over data**: not in a founding, a backup, its expiry, or a standby.
 * 3. **The last good copy stays** until its successor is durable. Any step can be killed, or lose
 *    its disk, and be repeated.
 * 4. **An order to destroy acts once**, and never within a process.
 * 5. **What has a good copy within reach repairs itself.** A check that could not be made has not
 *    passed.
 * 6. **No dead end.** Each refusal names a command that works as printed (`advice.ts`).
 * 7. **A member of another history is never counted, followed or voted for** (`identity.ts`).
 * 8. **What a member has learned is stored before it exits**: that its cluster exists
 *    (`known-cluster.ts`), that it was removed, that its data is outdated. A supervisor starts it again
 *    at a moment when nobody answers.
 * 9. **A cluster is known by its members' addresses**, in calls and in the backup. Flags may give
 *    another id. Only a new token says that a new cluster is wanted.
 * 10. **A setting that is left over or not needed never blocks a restore.** Something that exists but
 *    is not understood is never "nothing".
 *
 * As in etcd, a cluster of which nothing is known may be founded by a majority (`founders.ts`).
 *
 * Read on in the order of the steps: `inspect.ts` (the folder), `survey.ts` and
 * `cluster-search.ts` (peers, backup and witness), `plan.ts`, `prepare.ts`, `open.ts`.
 * `restarts.ts` repeats them after damage.
 * `directory/` makes a member of a store, also for `etcdutl`; `base/layout.ts` names the paths.
 */

import type { MemberData } from '../member-data.js';
import type { ServerOptions, StartActivity } from '../options.js';
import { activityOf } from './activity.js';
import { adviceFor } from './advice.js';
import { beginStart, type MemberDataDependencies, type Start } from './context.js';
import { BootstrapError, DataDirectoryError } from './directory/errors.js';
import { closeFolder, type Inspected, inspect } from './inspect.js';
import { finishOpening } from './open.js';
import { type Plan, type PlanKind, planStart } from './plan.js';
import { prepare } from './prepare.js';
import { Survey } from './survey.js';

/** The others may be starting at the same time, so a shorter wait is not worth a line. */
const REPORT_WAIT_AFTER_MS = 3000;
const REPORT_AGAIN_MS = 60_000;

/**
 * Opens the data of a member, and waits for others as long as that takes. If it throws, nothing is
 * left open.
 * @throws DataDirectoryError if the data is damaged or incomplete, BootstrapError
 */
export async function openMemberData(
  options: ServerOptions,
  dependencies: MemberDataDependencies,
): Promise<MemberData> {
  const start = beginStart(options, dependencies);
  const report = planReporter(start);
  try {
    for (;;) {
      show(start, { text: 'it reads its data and replays its WAL', waitsForMembers: false });
      const folder = await inspect(start);
      let data: MemberData | undefined;
      try {
        data = await follow(folder, start, report);
        if (data !== undefined) return data;
      } finally {
        if (data === undefined) await closeFolder(folder);
      }
    }
  } finally {
    start.scope.close();
  }
}

/** Follows plans until the member is open, or until the folder has changed: then undefined. */
async function follow(
  folder: Inspected,
  start: Start,
  report: (plan: Plan, reason: string) => void,
): Promise<MemberData | undefined> {
  const survey = new Survey(folder, start);
  const backup = start.flags.hasRestoreUrl || start.flags.hasBackupUrl ? ' and the backup' : '';
  show(start, { text: `it asks the other members${backup}`, waitsForMembers: false });
  for (;;) {
    const surroundings = await survey.take();
    const plan = planStart(folder, start.flags, surroundings, start.progress);
    const reason = [plan.reason, ...(await adviceFor(plan, start, surroundings))].join('; ');
    report(plan, reason);
    show(start, activityOf(plan, surroundings, folder.kind !== 'blank'));
    if (plan.kind === 'refuse') {
      const Refusal = 'backend' in folder ? BootstrapError : DataDirectoryError;
      throw new Refusal(reason, 'damage' in folder ? { cause: folder.damage } : {});
    }
    const outcome = await prepare(plan, folder, surroundings, start);
    if (outcome === 'inspect again') return undefined;
    if (outcome !== 'ask again') return await finishOpening(outcome, start);
  }
}

function show({ activity }: Start, now: StartActivity): void {
  if (activity !== undefined) Object.assign(activity, now);
}

/** Logs each plan in one line; one that repeats itself, once a minute. */
function planReporter({ clock, logger, startedMs }: Start): (plan: Plan, reason: string) => void {
  const reported = new Map<PlanKind, { readonly reason: string; readonly atMs: number }>();
  return ({ kind, isAlarming }, reason) => {
    const atMs = clock.nowMs();
    const last = reported.get(kind);
    if (last?.reason === reason && atMs - last.atMs < REPORT_AGAIN_MS) return;
    if (kind === 'wait' && atMs - startedMs < REPORT_WAIT_AFTER_MS) return;
    reported.set(kind, { reason, atMs });
    logger
      .child('server/start')
      [isAlarming ? 'warn' : 'info']('start plan', { plan: kind, reason });
  };
}
