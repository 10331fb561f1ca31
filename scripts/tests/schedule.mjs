// Decides which test files run at the same time.
//
// Members in real time hold elections after one second without a heartbeat. On an overloaded machine
// they fail tests without a fault, so clusters have a limit of their own.

export const MAX_CLUSTERS = 2;
/** Three members, and one that joins. A file with more runs several clusters, or one as heavy as two. */
const MEMBERS_OF_A_CLUSTER = 4;

function clustersOf({ cost }) {
  if (cost.members < 2) return 0;
  return cost.members <= MEMBERS_OF_A_CLUSTER ? 1 : MAX_CLUSTERS;
}

/** Clusters have the fewest slots, so they go first. Long files precede short ones, so that none runs alone at the end. */
const inOrder = (jobs) =>
  jobs.toSorted(
    (one, other) => clustersOf(other) - clustersOf(one) || other.cost.seconds - one.cost.seconds,
  );

/** Removes the first job from `waiting` that may start beside `running`, and returns it. */
function takeNext(waiting, running, filesAtOnce) {
  if (running.length >= filesAtOnce) return undefined;
  const clusters = running.reduce((sum, job) => sum + clustersOf(job), 0);
  const index = waiting.findIndex(
    (job) =>
      clusters + clustersOf(job) <= MAX_CLUSTERS &&
      // Two runs of one file could meet at a port or path that only this file uses.
      !running.some(({ name }) => name === job.name),
  );
  return index === -1 ? undefined : waiting.splice(index, 1)[0];
}

/** Calls `run` once for each job, and resolves to the results in the order in which they came. */
export async function runAll(jobs, filesAtOnce, run) {
  const waiting = inOrder(jobs);
  const running = new Map();
  const results = [];
  while (results.length < jobs.length) {
    const job = takeNext(waiting, [...running.keys()], filesAtOnce);
    if (job === undefined) {
      const [ended, result] = await Promise.race(running.values());
      running.delete(ended);
      results.push(result);
    } else running.set(job, Promise.all([job, run(job)]));
  }
  return results;
}

/** How long `runAll` takes at least: the processors, the slots or one repeated file set the limit. */
export function estimateSeconds(jobs, { filesAtOnce, processors }) {
  const sum = (of) => jobs.reduce((total, job) => total + of(job), 0);
  const byName = new Map();
  for (const { name, cost } of jobs) byName.set(name, (byName.get(name) ?? 0) + cost.seconds);
  return Math.max(
    sum(({ cost }) => cost.cpuSeconds) / processors,
    sum(({ cost }) => cost.seconds) / filesAtOnce,
    sum((job) => job.cost.seconds * clustersOf(job)) / MAX_CLUSTERS,
    ...byName.values(),
  );
}
