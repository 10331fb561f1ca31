import { BackupError, WrongKeyError } from '../../../backup/index.js';
import { sleep } from '../../../base/clock.js';
import { errorText } from '../../../base/errors.js';
import { type BackOff, backOffMs } from '../../../base/scope.js';
import { StandbyDirectory } from './directory.js';
import { type Limit, Standby, type StandbyDependencies, StandbyStoreError } from './standby.js';

/** Interval of listings. Members write a segment every two seconds. */
const POLL_MS = 1000;
/** Interval of checks whether a promotion has begun or ended. */
const WATCH_MS = 100;
/**
 * The pause before a stuck standby lists the whole backup, which is expensive. It often needs only
 * to wait: a full backup can be ahead of the segments for some seconds, and a new timeline has none
 * at first.
 */
const STUCK: BackOff = { firstMs: 5000, longestMs: 60_000 };
const REPORT_INTERVAL_MS = 60_000;
const STORE_CHECK_INTERVAL_MS = 3_600_000;
/** Limit of old stores that are kept, each of full size. A promotion ignores this limit. */
export const MAX_KEPT_STORES = 3;

export interface FollowOptions {
  readonly dataDir: string;
  /** The cluster that the user has named; '' if none. */
  readonly cluster: string;
  /** Chooses the cluster of a new standby, or throws. Nothing is created before. */
  readonly chooseCluster: () => Promise<string>;
  readonly signal: AbortSignal;
}

/**
 * Keeps a data directory seconds behind a backup, and waits out all failures of the backup.
 * Resolves to true when the directory has been promoted, and to false when the signal is aborted.
 * @throws BackupError if the directory cannot be used or a new standby has a wrong key,
 * StandbyStoreError
 */
export async function followBackup(
  options: FollowOptions,
  dependencies: StandbyDependencies,
): Promise<boolean> {
  const { dataDir, signal } = options;
  const directory = new StandbyDirectory(dataDir, dependencies);
  if ((await directory.checkPromoted()) || (await directory.inheritPromotion())) return true;
  await directory.checkUsable();
  const cluster =
    (await directory.findCluster(dependencies.storage)) ?? (await options.chooseCluster());
  if (options.cluster !== '' && options.cluster !== cluster) {
    throw new BackupError(`${dataDir} follows cluster ${cluster}, not ${options.cluster}`);
  }
  await directory.create();
  await directory.warnOfFormerMember();
  const checkInterrupted = async () => signal.aborted || (await directory.checkRequested());
  const checkPromoting = async () => (await directory.readState())?.revisionBump !== undefined;
  if (await checkPromoting()) {
    dependencies.logger.warn('a promotion has begun: if it was interrupted, run it again');
  }
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    // A promotion removes the files that are read here, after it has made the member.
    const isBusy = (await checkInterrupted()) || (await checkPromoting().catch(() => true));
    if (await directory.checkPromoted()) return true;
    const unlock = isBusy ? undefined : await directory.lock();
    if (unlock === undefined) {
      if (isFirst && !isBusy) throw new BackupError(`another process uses the standby ${dataDir}`);
      await sleep(dependencies.clock, WATCH_MS);
      continue;
    }
    try {
      if (await checkPromoting()) continue;
      const standby = await Standby.open(cluster, directory, { ...dependencies, signal });
      const limit = { checkInterrupted, keptStores: MAX_KEPT_STORES };
      await keepUp(standby, directory, limit, dependencies).finally(() => standby.close());
    } finally {
      await unlock();
    }
  }
  return false;
}

/** Runs until it is interrupted. */
async function keepUp(
  standby: Standby,
  directory: Pick<StandbyDirectory, 'warnOfKept'>,
  limit: Required<Omit<Limit, 'index'>>,
  { clock, logger }: StandbyDependencies,
): Promise<void> {
  let resynchronizeMs = clock.nowMs();
  let attempts = 0;
  let report = { text: '', dueMs: 0 };
  /** Logs each change of the situation, and otherwise once a minute. */
  const isReportDue = (text: string): boolean => {
    if (text === report.text && clock.nowMs() < report.dueMs) return false;
    report = { text, dueMs: clock.nowMs() + REPORT_INTERVAL_MS };
    return true;
  };
  let storageCheckMs = clock.nowMs();
  let storeCheckMs = clock.nowMs();
  while (!(await limit.checkInterrupted())) {
    const lastReport = report;
    try {
      if (clock.nowMs() >= storeCheckMs) {
        await standby.checkStore(limit);
        storeCheckMs = clock.nowMs() + STORE_CHECK_INTERVAL_MS;
      }
      if (await standby.applyNext(limit)) {
        attempts = 0;
        resynchronizeMs = clock.nowMs() + STUCK.firstMs;
        if (clock.nowMs() >= storageCheckMs) {
          await standby.checkRightStorage();
          storageCheckMs = clock.nowMs() + REPORT_INTERVAL_MS;
        }
        const { timeline = '', revision, unixMs = 0 } = standby.state ?? {};
        const fields = { revision, time: new Date(unixMs).toISOString() };
        if (isReportDue(timeline)) logger.info('the standby has all that is saved', fields);
      } else if (clock.nowMs() >= resynchronizeMs && !(await limit.checkInterrupted())) {
        resynchronizeMs = clock.nowMs() + backOffMs(STUCK, ++attempts);
        await standby.resynchronize(limit);
        const { warning: reason } = standby;
        if (reason && isReportDue(reason)) logger.warn('the standby keeps its data', { reason });
      }
    } catch (error) {
      if (error instanceof StandbyStoreError) throw error;
      // It would look like a running standby, and have nothing to promote.
      if (error instanceof WrongKeyError && standby.state === undefined) throw error;
      const fields = { error: errorText(error), revision: standby.state?.revision };
      const isStopping = await limit.checkInterrupted();
      if (!isStopping && isReportDue(fields.error)) logger.warn('the standby waits', fields);
    }
    if (report !== lastReport) await directory.warnOfKept();
    for (let left = POLL_MS; left > 0 && !(await limit.checkInterrupted()); left -= WATCH_MS) {
      await sleep(clock, WATCH_MS);
    }
  }
}
