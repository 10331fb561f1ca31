/**
 * The proof of the wire: members of this project and of a real etcd in one cluster. Not part of the
 * test suite, for it needs etcd's program and some minutes:
 *
 *     npm run suite interop -- --etcd <path of etcd> [--only <words>] [--seed <number>]
 *
 * `KVORUM_INTEROP_ETCD` names the program too. Prints a line for each step; the exit code is 1 when one
 * has failed.
 */
import '../../support/clear-variables.js';
import { parseArgs } from 'node:util';
import { CleanupList } from '../../support/cleanup.js';
import { etcdVersion, programAt, serverUnderTest } from '../../support/programs.js';
import { Report } from './report.js';
import { bootstrapTogether, goDown, join, loseLeaders, refuse, replaceAll } from './scenarios.js';
import { shareUsers } from './users.js';

const { values } = parseArgs({
  options: {
    etcd: { type: 'string' },
    only: { type: 'string', default: '' },
    seed: { type: 'string', default: String(Date.now() % 100_000) },
  },
});
const path = values.etcd ?? process.env.KVORUM_INTEROP_ETCD;
if (path === undefined) {
  console.error('name a real etcd: --etcd <path>, or KVORUM_INTEROP_ETCD');
  process.exit(2);
}

const seed = Number(values.seed);
const version = etcdVersion(programAt(path));
const minor = Number(version.split('.')[1]);
const real = { ...programAt(path), label: `etcd ${version}` };
const own = { ...serverUnderTest(), label: 'kvorum' };
/** Members of older releases do not join a cluster of this project's version. */
const isOlder = minor < 7;
/** Since 3.6 a cluster goes down by a version when it is told to. */
const wayBack = minor >= 7 ? 'as it is' : minor === 6 ? 'after a downgrade' : 'while one stays';
/** Members compare their data all the time; a difference would end the cluster's service. */
const longLog =
  minor >= 6
    ? [
        '--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true',
        '--compact-hash-check-time=1s',
        '--corrupt-check-time=3s',
      ]
    : [
        '--experimental-initial-corrupt-check',
        ...(minor >= 5
          ? [
              '--experimental-compact-hash-check-enabled',
              '--experimental-compact-hash-check-time=1s',
            ]
          : []),
        '--experimental-corrupt-check-time=3s',
      ];
/** Little of the log is kept, so that a newcomer needs a snapshot. */
const ownShortLog = [...longLog, '--snapshot-count=100', '--snapshot-catchup-entries=20'];
const shortLog = minor < 6 ? [...longLog, '--snapshot-count=100'] : ownShortLog;

type Run = (cleanup: CleanupList) => Promise<void>;
const scenarios: (readonly [name: string, run: Run])[] = [];
const report = new Report((line) => console.log(line));

for (const catchUp of ['log', 'snapshot'] as const) {
  const isShort = catchUp === 'snapshot';
  const [realFlags, ownFlags] = isShort ? [shortLog, ownShortLog] : [longLog, longLog];
  const realBootstraps = { initialProgram: real, initialFlags: realFlags };
  const ownBootstraps = { initialProgram: own, initialFlags: ownFlags };
  const ownJoins = { newcomer: own, newcomerFlags: ownFlags };
  const realJoins = { newcomer: real, newcomerFlags: realFlags };
  scenarios.push([
    `kvorum joins ${real.label} by ${catchUp}`,
    (cleanup) => join(cleanup, report, { ...realBootstraps, ...ownJoins, seed, catchUp }),
  ]);
  const act = isOlder ? refuse : join;
  scenarios.push([
    `${real.label} joins kvorum by ${catchUp}`,
    (cleanup) => act(cleanup, report, { ...ownBootstraps, ...realJoins, seed, catchUp }),
  ]);
}
scenarios.push([
  `${real.label} replaced by kvorum one by one, and back ${wayBack}`,
  (cleanup) =>
    replaceAll(cleanup, report, {
      initialProgram: real,
      initialFlags: shortLog,
      replacement: own,
      replacementFlags: ownShortLog,
      wayBack,
      seed,
    }),
]);

if (!isOlder) {
  for (const leader of ['initial member', 'newcomer'] as const) {
    scenarios.push([
      `${real.label} and kvorum go down by a version, led by the ${leader}`,
      (cleanup) =>
        goDown(cleanup, report, {
          initialProgram: real,
          initialFlags: shortLog,
          newcomer: own,
          newcomerFlags: ownShortLog,
          leader,
          seed,
        }),
    ]);
  }
}
for (const [initialProgram, secondProgram] of [
  [own, real],
  [real, own],
] as const) {
  const together = { initialProgram, secondProgram, seed };
  scenarios.push([
    `${initialProgram.label}, ${secondProgram.label} and ${initialProgram.label} bootstrap together`,
    (cleanup) => bootstrapTogether(cleanup, report, { ...together, initialFlags: shortLog }),
  ]);
  scenarios.push([
    `${initialProgram.label}, ${secondProgram.label} and ${initialProgram.label} lose their leaders`,
    // A write that waits across a snapshot is not proposed again, so the log is long.
    (cleanup) => loseLeaders(cleanup, report, { ...together, initialFlags: longLog, own }),
  ]);
  scenarios.push([
    `${initialProgram.label}, ${secondProgram.label} and ${initialProgram.label} share their users`,
    (cleanup) => shareUsers(cleanup, report, { ...together, initialFlags: longLog, patient: own }),
  ]);
}

console.log(`again with --seed ${seed}`);
for (const [name, run] of scenarios) {
  if (!name.includes(values.only)) continue;
  await report.scenario(name, async () => {
    const cleanup = new CleanupList();
    try {
      await run(cleanup);
    } finally {
      await cleanup.run();
    }
  });
}
process.exit(report.finish() ? 0 : 1);
