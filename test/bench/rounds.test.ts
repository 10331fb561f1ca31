import assert from 'node:assert/strict';
import test from 'node:test';
import { readCommandLine } from '../../bench/command-line.js';
import { compareRow, runRounds } from '../../bench/compare.js';
import { type Contender, kvorumContender } from '../../bench/contenders.js';
import { type BenchReport, renderSummary } from '../../bench/report.js';
import type { Row } from '../../bench/rows/row.js';
import { turns } from '../support/wait.js';

const SERVERS = ['A', 'B', 'C'].map((title): Contender => ({ ...kvorumContender(), title }));
const ONE_ROUND = readCommandLine(['--rounds=1']);
const silent = (): void => {};

/** A row of three turns. It notes each beginning in upper case, and each end in lower case. */
function rowInTurns(notes: string[], failing?: string): Row {
  return {
    name: 'turns',
    title: '',
    description: '',
    takesTurns: true,
    async run(bench) {
      const { title } = bench.contender;
      // The first server is the last to be ready.
      if (title === 'A') await turns(3);
      for (let turn = 0; turn < 3; turn++) {
        await bench.inTurn(async () => {
          notes.push(title);
          await turns();
          notes.push(title.toLowerCase());
          if (title === failing) throw new Error('it broke');
        });
      }
      return { p50Us: 1 };
    },
  };
}

test('servers that exist at once have the machine one at a time, forth and back', async () => {
  const notes: string[] = [];
  await runRounds(rowInTurns(notes), SERVERS, ONE_ROUND, silent);
  assert.equal(notes.join(''), 'AaBbCcCcBbAaAaBbCc');
});

test('the others go on when one fails', async () => {
  const notes: string[] = [];
  const outcomes = await runRounds(rowInTurns(notes, 'B'), SERVERS, ONE_ROUND, silent);
  assert.equal(notes.join(''), 'AaBbCcCcAaAaCc');
  assert.deepEqual(
    outcomes.map(({ rounds, failure }) => failure ?? rounds.length),
    [1, 'it broke', 1],
  );
});

test('a row keeps to its own limits of rounds', async () => {
  const count = async (limits: Partial<Row>, argument: string): Promise<number | undefined> => {
    const row = { name: '', title: '', description: '', run: async () => ({}), ...limits };
    const [outcome] = await runRounds(row, SERVERS, readCommandLine([argument]), silent);
    return outcome?.rounds.length;
  };
  assert.equal(await count({ maxRounds: 1 }, '--rounds=2'), 1);
  assert.equal(await count({ minRounds: 5 }, '--rounds=2'), 5);
  assert.equal(await count({ minRounds: 5 }, '--rounds=7'), 7);
  assert.equal(await count({ minRounds: 5 }, '--quick'), 1);
});

test('the README shows p50 and both p99 of small-cluster', async () => {
  const [row] = readCommandLine(['small-cluster']).rows;
  assert.ok(row !== undefined);
  const run = async () => ({ p50Us: 1, p99Us: 2, quietP99Us: 3, compactionP99Us: 4 });
  const report: BenchReport = {
    startedAt: '',
    quick: false,
    command: '',
    machine: { cores: 2, cpu: '', memoryGigabytes: 1, kernel: '', disk: '', commit: '', node: '' },
    titles: { etcd: undefined, kvorum: 'kvorum' },
    serverFlags: [],
    rounds: 1,
    secondsPerRound: 1,
    ceilings: [],
    rows: [await compareRow({ ...row, title: 'row', run }, [kvorumContender()], ONE_ROUND, silent)],
  };
  assert.deepEqual(renderSummary(report).trim().split('\n').slice(-3), [
    '| row | p50 latency, µs | – | 1 | – |',
    '|  | p99 without a compaction, µs | – | 3 | – |',
    '|  | p99 of 4 s with a compaction and a list, µs | – | 4 | – |',
  ]);
});

test('a table of builds is not written to a file', () => {
  assert.throws(() => readCommandLine(['--build=x', '--readme']), /only prints its table/);
});
