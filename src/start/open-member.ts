import { eventFields } from '../base/log-events.js';
import { BootstrapError, DataDirectoryError } from '../server/errors.js';
import type { MemberData } from '../server/member-data.js';
import type { ServerOptions, StartActivity } from '../server/options.js';
import { activityOf } from './activity.js';
import { adviceFor } from './advice.js';
import { beginStart, type MemberDataDependencies, type Start } from './context.js';
import { closeDirectory, type Inspected, inspect } from './inspect.js';
import { finishOpening } from './open.js';
import { type Plan, type PlanKind, planStart } from './plan.js';
import { prepare } from './prepare.js';
import { Survey } from './survey.js';

/** The others may be starting at the same time, so shorter waits are not logged. */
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
      const directory = await inspect(start);
      let data: MemberData | undefined;
      try {
        data = await follow(directory, start, report);
        if (data !== undefined) return data;
      } finally {
        if (data === undefined) await closeDirectory(directory);
      }
    }
  } finally {
    start.scope.close();
  }
}

/**
 * Carries out plans until the member is open. Returns undefined if a plan has changed the
 * directory, which must then be inspected again.
 */
async function follow(
  directory: Inspected,
  start: Start,
  report: (plan: Plan, reason: string) => void,
): Promise<MemberData | undefined> {
  const survey = new Survey(directory, start);
  const backup = start.flags.hasRestoreUrl || start.flags.hasBackupUrl ? ' and the backup' : '';
  show(start, { text: `it asks the other members${backup}`, waitsForMembers: false });
  for (;;) {
    const surroundings = await survey.take();
    const plan = planStart(directory, start.flags, surroundings, start.progress);
    const reason = [plan.reason, ...(await adviceFor(plan, start, surroundings))].join('; ');
    report(plan, reason);
    show(start, activityOf(plan, surroundings, directory.kind !== 'blank'));
    if (plan.kind === 'refuse') {
      const Refusal = 'backend' in directory ? BootstrapError : DataDirectoryError;
      throw new Refusal(reason, 'damage' in directory ? { cause: directory.damage } : {});
    }
    const outcome = await prepare(plan, directory, surroundings, start);
    if (outcome === 'inspect again') return undefined;
    if (outcome !== 'ask again') return await finishOpening(outcome, start);
  }
}

function show({ activity }: Start, now: StartActivity): void {
  if (activity !== undefined) Object.assign(activity, now);
}

/** Logs each plan. The same plan with the same reason is logged once a minute. */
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
      [isAlarming ? 'warn' : 'info'](
        'start plan',
        eventFields('start-plan', { plan: kind, reason }),
      );
  };
}
