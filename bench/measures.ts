/** What can be measured of a row: how it is written, and which direction is better. */
export const MEASURES = {
  requestsPerSecond: { title: 'requests/s', better: 'higher' },
  eventsPerSecond: { title: 'events/s', better: 'higher' },
  pagesPerSecond: { title: 'pages/s', better: 'higher' },
  megabytesPerSecond: { title: 'MB/s', better: 'higher' },
  meanUs: { title: 'mean latency, µs', better: 'lower' },
  p50Us: { title: 'p50 latency, µs', better: 'lower' },
  p99Us: { title: 'p99 latency, µs', better: 'lower' },
  quietP99Us: { title: 'p99 without a compaction, µs', better: 'lower' },
  compactionP99Us: { title: 'p99 of 4 s with a compaction and a list, µs', better: 'lower' },
  maxUs: { title: 'longest latency, µs', better: 'lower' },
  p50Ms: { title: 'p50, ms', better: 'lower' },
  p99Ms: { title: 'p99, ms', better: 'lower' },
  leaderP50Ms: { title: 'at the leader: p50, ms', better: 'lower' },
  leaderP99Ms: { title: 'at the leader: p99, ms', better: 'lower' },
  followerP50Ms: { title: 'at a follower: p50, ms', better: 'lower' },
  followerP99Ms: { title: 'at a follower: p99, ms', better: 'lower' },
  slowFollowerP50Ms: { title: 'at the slow follower: p50, ms', better: 'lower' },
  slowFollowerP99Ms: { title: 'at the slow follower: p99, ms', better: 'lower' },
  workSeconds: { title: 'time, s', better: 'lower' },
  tenfoldSeconds: { title: 'ten times the work: time, s', better: 'lower' },
  recoveryMs: { title: 'time, ms', better: 'lower' },
  cpuPerWriteMs: { title: 'CPU time per write, ms', better: 'lower' },
  memberMegabytes: { title: 'memory of one member, MB', better: 'lower' },
  listCpuMs: { title: 'CPU time per list: the server, ms', better: 'lower' },
  listApiCpuMs: { title: 'CPU time per list: the API server, ms', better: 'lower' },
  sickWriteP50Ms: { title: 'writes at that member: p50, ms', better: 'lower' },
  sickReadP50Ms: { title: 'reads at that member: p50, ms', better: 'lower' },
  writeP50Ms: { title: 'writes at healthy members: p50, ms', better: 'lower' },
  writeP99Ms: { title: 'writes at healthy members: p99, ms', better: 'lower' },
  readP50Ms: { title: 'reads at healthy members: p50, ms', better: 'lower' },
  readP99Ms: { title: 'reads at healthy members: p99, ms', better: 'lower' },
  longestCallMs: { title: 'longest call, ms', better: 'lower' },
  failures: { title: 'failed calls', better: 'lower' },
  calls: { title: 'of all calls', better: 'none' },
  sickFailures: { title: 'failed calls at that member', better: 'lower' },
  sickCalls: { title: 'of all calls there', better: 'none' },
  bridgedSeconds: { title: 'its own client is answered for, s', better: 'higher' },
  bridgedCallMs: { title: 'longest call until then, ms', better: 'lower' },
  leftSeconds: { title: 'it leaves after, s', better: 'none' },
  apiFailures: { title: 'failed calls of the API server', better: 'lower' },
  apiCalls: { title: 'of all its calls', better: 'none' },
  lateApiFailures: { title: 'its failed calls that began after the member left', better: 'lower' },
  apiLongestCallMs: { title: 'its longest call, ms', better: 'lower' },
  silentWatches: { title: 'its silent watches', better: 'lower' },
  endedWatches: { title: 'its ended watches', better: 'lower' },
  eventDelayMs: { title: 'longest delay of an event, ms', better: 'lower' },
  etcdctlFailures: { title: 'failed commands of etcdctl', better: 'lower' },
  etcdctlCalls: { title: 'of all its commands', better: 'none' },
  silentEtcdctlWatches: { title: 'silent watches of etcdctl', better: 'lower' },
  endedMembers: { title: 'members that ended', better: 'lower' },
  returnSeconds: { title: 'the member serves again after, s', better: 'lower' },
  lostElections: { title: 'controller managers that lost their lease', better: 'lower' },
  renewalSeconds: { title: 'longest time between its renewals, s', better: 'lower' },
  greedyServed: { title: 'answers or events for the greedy clients', better: 'higher' },
  cpuSecondsPer1000: { title: 'server CPU s per 1,000', better: 'lower' },
  cpuSeconds: { title: 'server CPU s', better: 'lower' },
  tenfoldCpuSeconds: { title: 'ten times the work: server CPU s', better: 'lower' },
  cpuGrowth: { title: 'CPU time of ten times the work ÷ once', better: 'none' },
  lists: { title: 'lists', better: 'none' },
  transactions: { title: 'transactions', better: 'none' },
  backgroundPerSecond: { title: 'calls/s of the busy clients', better: 'none' },
  lostLeases: { title: 'lost leases', better: 'lower' },
  leases: { title: 'of all leases', better: 'none' },
  elections: { title: 'elections', better: 'lower' },
  writtenMegabytes: { title: 'written to the device, MB', better: 'lower' },
  fillWrittenMegabytes: { title: 'the fill: written to the device, MB', better: 'lower' },
  fillCpuSeconds: { title: 'the fill: server CPU s', better: 'lower' },
  periodWrittenMegabytes: { title: 'a period: written to the device, mean, MB', better: 'lower' },
  periodCpuSeconds: { title: 'a period: server CPU s, mean', better: 'lower' },
  periodP50Us: { title: 'a period: p50 of the writes, median, µs', better: 'lower' },
  periodP99Us: { title: 'a period: p99 of the writes, median, µs', better: 'lower' },
  longestWriteUs: { title: 'longest write, µs', better: 'lower' },
  retriedWrites: { title: 'writes that failed and were sent again', better: 'none' },
  largestDiskMegabytes: { title: 'largest store on disk, MB', better: 'lower' },
  wakeUpsPerSecond: { title: 'wake-ups a second', better: 'lower' },
  peakMegabytes: { title: 'peak memory, MB', better: 'lower' },
  residentMegabytes: { title: 'memory held, MB', better: 'lower' },
  anonymousMegabytes: { title: 'anonymous memory held, MB', better: 'lower' },
  idleCpuMsPerSecond: { title: 'idle CPU, ms a second', better: 'lower' },
  smallPagesSeconds: { title: 'list in pages of 500, s', better: 'lower' },
  largePagesSeconds: { title: 'list in pages of 10,000, s', better: 'lower' },
  listWritesP50Us: { title: 'p50 of the writes during a list, µs', better: 'lower' },
  listWritesP99Us: { title: 'p99 of the writes during a list, µs', better: 'lower' },
  streamSeconds: { title: 'list by RangeStream, s', better: 'lower' },
  snapshotSeconds: { title: 'snapshot save, s', better: 'lower' },
  snapshotWrittenMegabytes: { title: 'written to the device meanwhile, MB', better: 'lower' },
  wholeListSeconds: { title: 'list without a limit, s', better: 'lower' },
  wholeListPeakMegabytes: { title: 'peak memory in a list without a limit, MB', better: 'lower' },
  wholeListAnonymousMegabytes: { title: 'peak anonymous memory meanwhile, MB', better: 'lower' },
  afterListResidentMegabytes: { title: 'memory 50 s later, MB', better: 'lower' },
  afterListAnonymousMegabytes: { title: 'anonymous memory 50 s later, MB', better: 'lower' },
  coldListSeconds: { title: 'cold start to the end of the first list, s', better: 'lower' },
  peerPortMs: { title: 'until the peer port listens, ms', better: 'lower' },
  firstAnswerMs: { title: 'until the first answer, ms', better: 'lower' },
  restartSeconds: { title: 'kill -9 to first answer, s', better: 'lower' },
  restartPeakMegabytes: { title: 'peak memory of the restart, MB', better: 'lower' },
  restartResidentMegabytes: { title: 'memory held after the restart, MB', better: 'lower' },
  failoverMedianMs: { title: 'to the next acknowledged write, median, ms', better: 'lower' },
  failoverWorstMs: { title: 'to the next acknowledged write, worst, ms', better: 'lower' },
  failedCalls: { title: 'failed calls at the other members', better: 'lower' },
  wallSeconds: { title: 'wall time, s', better: 'lower' },
  peakOverIdleMegabytes: { title: 'peak memory over idle, MB', better: 'lower' },
  peakAnonymousOverIdleMegabytes: {
    title: 'peak memory over idle without mapped files, MB',
    better: 'lower',
  },
  beforePerSecond: { title: 'puts/s before', better: 'higher' },
  duringPerSecond: { title: 'puts/s meanwhile', better: 'higher' },
  throughputShare: { title: 'puts/s meanwhile ÷ before', better: 'none' },
  afterShare: { title: 'puts/s afterwards ÷ before', better: 'none' },
  beforeP99Us: { title: 'p99 latency before, µs', better: 'lower' },
  duringP99Us: { title: 'p99 latency meanwhile, µs', better: 'lower' },
  p99Growth: { title: 'p99 meanwhile ÷ before', better: 'none' },
  beforeMaxUs: { title: 'longest latency before, µs', better: 'lower' },
  duringMaxUs: { title: 'longest latency meanwhile, µs', better: 'lower' },
  compactionSeconds: { title: 'the compaction is answered after, s', better: 'lower' },
  compactionCpuSeconds: { title: 'the compaction until idle: server CPU s', better: 'lower' },
  compactionWrittenMegabytes: {
    title: 'the compaction until idle: written to the device, MB',
    better: 'lower',
  },
  joinSeconds: { title: 'a new member has everything after, s', better: 'lower' },
  fullCollectionMs: { title: 'longest full garbage collection, ms', better: 'lower' },
  diskMegabytes: { title: 'store on disk, MB', better: 'lower' },
  usageSeconds: { title: 'the count took, s', better: 'lower' },
  deliveryMedianMs: { title: 'put to the last watcher’s event, median, ms', better: 'lower' },
  deliveryWorstMs: { title: 'put to the last watcher’s event, worst, ms', better: 'lower' },
  deliveries: { title: 'deliveries', better: 'none' },
  caughtUpSeconds: { title: 'until all have caught up, s', better: 'lower' },
  scenarioSeconds: { title: 'the scenario took, s', better: 'lower' },
  delayP50Ms: { title: 'event-loop delay, p50, ms', better: 'lower' },
  delayP99Ms: { title: 'event-loop delay, p99, ms', better: 'lower' },
  delayP999Ms: { title: 'event-loop delay, p99.9, ms', better: 'lower' },
  delayMaxMs: { title: 'event-loop delay, longest, ms', better: 'lower' },
  delayMeanMs: { title: 'event-loop delay, mean, ms', better: 'lower' },
  delaySamples: { title: 'samples of the delay', better: 'none' },
  wait999Ms: { title: 'wait of who comes at any moment, p99.9, ms', better: 'lower' },
  turnMaxMs: { title: 'longest turn, ms', better: 'lower' },
  turnFifthMs: { title: 'fifth longest turn, ms', better: 'lower' },
  turnTenthMs: { title: 'tenth longest turn, ms', better: 'lower' },
  turnCpuMs: { title: 'most CPU time within a turn, ms', better: 'lower' },
  turns: { title: 'turns', better: 'none' },
  generatorBusyPercent: { title: 'load generator busy, % of a core', better: 'none' },
  othersBusyPercent: { title: 'other processes busy, % of a core', better: 'none' },
} as const satisfies Record<string, { title: string; better: 'higher' | 'lower' | 'none' }>;

export type MeasureName = keyof typeof MEASURES;

/** What one round of one row measured. */
export type Measures = { [Name in MeasureName]?: number };

export const MEASURE_NAMES = Object.keys(MEASURES) as MeasureName[];

/** The middle value; of an even number of values the mean of the middle two. NaN of none. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const upper = sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
  const lower = sorted[Math.floor((sorted.length - 1) / 2)] ?? Number.NaN;
  return (lower + upper) / 2;
}

/** These are added up over the rounds: a median would hide a failure that is rare. */
const COUNTS: readonly MeasureName[] = [
  'failedCalls',
  'failures',
  'calls',
  'sickFailures',
  'sickCalls',
  'apiFailures',
  'apiCalls',
  'lateApiFailures',
  'silentWatches',
  'endedWatches',
  'etcdctlFailures',
  'etcdctlCalls',
  'silentEtcdctlWatches',
  'endedMembers',
  'lostElections',
  'lostLeases',
  'leases',
  'elections',
];

export const isCount = (name: MeasureName): boolean => COUNTS.includes(name);

/** What a table shows of a measure: the median of the rounds, or the sum of a count. Undefined if no round has it. */
export function figureOf(rounds: readonly Measures[], name: MeasureName): number | undefined {
  const values = rounds.flatMap((round) => round[name] ?? []);
  if (values.length === 0) return undefined;
  return isCount(name) ? values.reduce((sum, value) => sum + value) : median(values);
}

/** The rounds' own ratios, in which a slow spell of the machine cancels out. */
export function ratiosOf(
  rounds: readonly Measures[],
  baseRounds: readonly Measures[],
  name: MeasureName,
): number[] {
  return rounds
    .map((round, index) => (round[name] ?? Number.NaN) / (baseRounds[index]?.[name] ?? Number.NaN))
    .filter((ratio) => !Number.isNaN(ratio));
}

/** The median of every measure over the rounds. */
export function medians(rounds: readonly Measures[]): Measures {
  const result: Measures = {};
  for (const name of MEASURE_NAMES) {
    const values = rounds.flatMap((round) => round[name] ?? []);
    if (values.length > 0) result[name] = median(values);
  }
  return result;
}
