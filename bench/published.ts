/** Which figures the READMEs show, and how. */
import { formatNumber } from './format.js';
import { figureOf, type MeasureName } from './measures.js';
import { type BenchmarkName, failuresOf, type RowResult, type Run } from './results.js';
import {
  describeRun,
  FULL_ROUNDS,
  markdownTable,
  medianRatio,
  renderScaledTable,
  renderTable,
} from './table.js';

/** A table of bench/README.md. */
interface Section {
  /** The measures that it shows, by the names of their rows. */
  readonly rows: Readonly<Record<string, readonly MeasureName[]>>;
  /** It shows events rather than speeds: it has no ratios, and one round is enough. */
  readonly isStory?: boolean;
  /** It has one line for each row, with both of the row's sizes. */
  readonly isScaled?: boolean;
  /** Default: {@link FULL_ROUNDS}. */
  readonly fewestRounds?: number;
  /** How the title of the first column begins; default: `etcd`. */
  readonly base?: string;
}

const LATENCY = ['p50Ms', 'p99Ms'] as const;
const RATE = ['requestsPerSecond', 'p99Us', 'cpuSecondsPer1000'] as const;
const SLOW_DISK = ['sickWriteP50Ms', 'writeP99Ms', 'longestCallMs', 'failures', 'calls'] as const;
const LOST_LEADER = ['longestCallMs', 'failures', 'calls'] as const;
const SCALED = ['workSeconds', 'tenfoldSeconds', 'cpuGrowth'] as const;
const FULL_DISK = ['apiFailures', 'apiCalls', 'apiLongestCallMs', 'silentWatches'] as const;

export const SECTIONS: Readonly<Record<BenchmarkName, Section>> = {
  surroundings: {
    rows: {
      'plane-2ms': [...LATENCY, 'cpuPerWriteMs', 'memberMegabytes'],
      'plane-30ms': LATENCY,
      'plane-sync': [...LATENCY, 'cpuPerWriteMs'],
      'reads-2ms': LATENCY,
      'reads-30ms': LATENCY,
      'put-follower-30ms': ['p50Ms'],
      'put-leader-2ms': LATENCY,
      'busy-2ms': [...LATENCY, 'cpuPerWriteMs'],
      'catch-up-30ms': ['recoveryMs'],
      'failover-30ms': ['recoveryMs'],
    },
  },
  loopback: {
    rows: {
      'range-64x16': ['requestsPerSecond', 'peakMegabytes'],
      'put-1x1': ['requestsPerSecond', 'p99Us'],
      'watch-1000': ['eventsPerSecond'],
      'upkeep-large': ['restartSeconds', 'joinSeconds'],
      'small-cluster': [
        'p50Us',
        'quietP99Us',
        'compactionP99Us',
        'cpuSecondsPer1000',
        'residentMegabytes',
      ],
      'large-cluster': [
        'residentMegabytes',
        'anonymousMegabytes',
        'smallPagesSeconds',
        'listWritesP99Us',
        'wholeListPeakMegabytes',
      ],
      'first-list': ['smallPagesSeconds'],
      start: ['firstAnswerMs', 'cpuSeconds'],
      'cluster-put-64x16': ['requestsPerSecond', 'p99Us'],
      'cluster-put-16x4': RATE,
      'cluster-put-1x1': RATE,
      'cluster-idle': ['idleCpuMsPerSecond', 'memberMegabytes'],
    },
  },
  bursts: {
    isScaled: true,
    fewestRounds: 3,
    rows: {
      deletion: SCALED,
      'catch-up': SCALED,
      comparisons: SCALED,
      'distant-leases': SCALED,
      'new-clients': SCALED,
    },
  },
  'consistent-lists': {
    rows: {
      'in-a-row': ['p50Ms'],
      isolated: ['p50Ms', 'listCpuMs', 'listApiCpuMs'],
      frequent: ['p50Ms', 'listCpuMs', 'listApiCpuMs'],
    },
  },
  'sick-member': {
    rows: {
      'follower-300ms': SLOW_DISK,
      'leader-300ms': SLOW_DISK,
      'leader-killed': LOST_LEADER,
      'leader-loses-power': LOST_LEADER,
      'link-cut': LOST_LEADER,
      'leader-wrong-mtu': [...LOST_LEADER, 'sickFailures', 'sickCalls'],
    },
  },
  'hung-disk': {
    isStory: true,
    rows: {
      'leader-for-good': [
        'bridgedSeconds',
        'leftSeconds',
        'peakMegabytes',
        'failedCalls',
        'apiFailures',
        'apiCalls',
        'silentWatches',
        'returnSeconds',
      ],
      'leader-for-a-while': ['lostElections', 'failures', 'calls'],
    },
  },
  'full-disk': {
    isStory: true,
    rows: {
      'follower-slowly': FULL_DISK,
      'follower-at-once': FULL_DISK,
      'leader-slowly': FULL_DISK,
      'leader-at-once': FULL_DISK,
    },
  },
  transports: {
    base: 'grpc-js',
    rows: {
      '64x16': ['requestsPerSecond', 'cpuSecondsPer1000'],
      '1x1': ['requestsPerSecond', 'cpuSecondsPer1000'],
    },
  },
};

/** The table of README.md. Each of its figures is also in a section. `ROUNDS` stands for their number. */
const HEADLINE: readonly [title: string, BenchmarkName, row: string, MeasureName][] = [
  ['a control plane’s write, median, ms', 'surroundings', 'plane-2ms', 'p50Ms'],
  [
    'a write at a member whose disk takes 300 ms to flush, median, ms',
    'sick-member',
    'follower-300ms',
    'sickWriteP50Ms',
  ],
  [
    'failed calls without retries when the leader is killed, sum of ROUNDS kills',
    'sick-member',
    'leader-killed',
    'failures',
  ],
  [
    'a consistent list through kube-apiserver at 100 a second, median, ms',
    'consistent-lists',
    'frequent',
    'p50Ms',
  ],
  [
    'Puts a second on three members, 64 at a time',
    'loopback',
    'cluster-put-16x4',
    'requestsPerSecond',
  ],
  [
    'linearizable Ranges a second on one member, 1,024 at a time',
    'loopback',
    'range-64x16',
    'requestsPerSecond',
  ],
  [
    'CPU time of three members for a control plane’s write, ms',
    'surroundings',
    'plane-2ms',
    'cpuPerWriteMs',
  ],
  [
    'memory of one member of that control plane, MB',
    'surroundings',
    'plane-2ms',
    'memberMegabytes',
  ],
];

/** @throws if such a run is not fit for the READMEs. */
export function checkPublishable(
  run: Pick<Run, 'benchmark' | 'quick' | 'rounds' | 'titles'>,
): void {
  const { isStory = false, fewestRounds = FULL_ROUNDS, base = 'etcd' } = SECTIONS[run.benchmark];
  if (run.quick) throw new Error('the READMEs take only full runs, not quick ones');
  if (!isStory && run.rounds < fewestRounds) {
    throw new Error(`the READMEs take only runs of at least ${fewestRounds} rounds`);
  }
  const [first, ...others] = run.titles;
  if (!first?.startsWith(base) || others.join() !== 'kvorum') {
    throw new Error(`the READMEs take only runs with ${base} and this build, and no other`);
  }
}

/** The last of the runs in which the row has not failed. */
function findRow(
  runs: readonly Run[],
  benchmark: BenchmarkName,
  name: string,
): { run: Run; row: RowResult } | undefined {
  return runs
    .filter((run) => run.benchmark === benchmark)
    .flatMap((run) => run.rows.map((row) => ({ run, row })))
    .findLast(
      ({ run, row }) => row.name === name && failuresOf({ ...run, rows: [row] }).length === 0,
    );
}

/** The text between two markers, or what it still needs. */
export type Block = { readonly markdown: string } | { readonly missing: readonly string[] };

/** Lays out the rows that are wanted, if the runs have all of them, and against the same etcd. */
function blockOf(
  runs: readonly Run[],
  wanted: readonly (readonly [BenchmarkName, row: string])[],
  layOut: (titles: readonly string[], rows: RowResult[], sources: Run[]) => string,
): Block {
  const titles = runs.findLast((run) => wanted.some(([name]) => name === run.benchmark))?.titles;
  const comparable = runs.filter((run) => run.titles.join() === titles?.join());
  const found = wanted.map(([benchmark, row]) => findRow(comparable, benchmark, row));
  const missing = wanted.filter((_, at) => found[at] === undefined).map((each) => each.join(' '));
  if (titles === undefined || missing.length > 0) return { missing: [...new Set(missing)] };
  const sources = new Set(found.flatMap((each) => each?.run ?? []));
  return {
    markdown: layOut(
      titles,
      found.flatMap((each) => each?.row ?? []),
      [...sources],
    ),
  };
}

/** A benchmark's table in bench/README.md. A later run of a row replaces an earlier one. */
export function renderSection(runs: readonly Run[], benchmark: BenchmarkName): Block {
  const section = SECTIONS[benchmark];
  const wanted = Object.keys(section.rows).map((row) => [benchmark, row] as const);
  return blockOf(runs, wanted, (titles, rows, sources) => {
    const table = section.isScaled
      ? renderScaledTable({ titles, rows })
      : renderTable(
          { titles, rows },
          {
            measuresOf: ({ name }) => section.rows[name] ?? [],
            describeRatios: section.isStory ? undefined : medianRatio,
          },
        );
    return [table, ...sources.map(describeRun)].join('\n\n');
  });
}

/** The table in README.md. It waits for the sections whose figures it repeats. */
export function renderHeadline(runs: readonly Run[]): Block {
  const benchmarks = [...new Set(HEADLINE.map(([, benchmark]) => benchmark))];
  const missing = benchmarks.filter((benchmark) => 'missing' in renderSection(runs, benchmark));
  if (missing.length > 0) return { missing };
  const wanted = HEADLINE.map(([, benchmark, row]) => [benchmark, row] as const);
  return blockOf(runs, wanted, (titles, rows) => {
    const lines = HEADLINE.map(([title, , , name], index) => {
      const columns = rows[index]?.columns ?? [];
      return [
        title.replace('ROUNDS', String(columns[0]?.rounds.length)),
        ...columns.map(({ rounds }) => formatNumber(figureOf(rounds, name))),
      ];
    });
    return markdownTable([''], titles, lines);
  });
}
