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

/**
 * Clusters have the fewest slots, so they go first. Long files precede short ones, so that none runs alone at the end.
 * Optional jobs come last, in the order given.
 */
function inOrder(jobs) {
  const required = jobs.filter((job) => !job.isOptional);
  required.sort((a, b) => clustersOf(b) - clustersOf(a) || b.cost.seconds - a.cost.seconds);
  return [...required, ...jobs.filter((job) => job.isOptional)];
}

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

/**
 * Calls `run` once for each job, and resolves to the `results` in the order in which they came. An optional job that
 * would not end within `secondsLeft()` is `leftOut`.
 */
export async function runAll(jobs, { filesAtOnce, secondsLeft }, run) {
  const waiting = inOrder(jobs);
  const running = new Map();
  const results = [];
  const leftOut = [];
  // Machines differ from the stored costs by a quarter and more, so the estimates follow the pace of this run.
  const ended = { seconds: 1, storedSeconds: 1 };
  const fits = ({ cost }) => (cost.seconds * ended.seconds) / ended.storedSeconds <= secondsLeft();
  while (waiting.length + running.size > 0) {
    const job = takeNext(waiting, [...running.keys()], filesAtOnce);
    if (job === undefined) {
      const [done, result] = await Promise.race(running.values());
      running.delete(done);
      results.push(result);
      ended.seconds += result.cost.seconds;
      ended.storedSeconds += done.cost.seconds;
    } else if (job.isOptional && !fits(job)) leftOut.push(job);
    else running.set(job, Promise.all([job, run(job)]));
  }
  return { results, leftOut };
}
