import assert from 'node:assert/strict';
import test from 'node:test';
import { type Contender, kvorumContender } from '../../bench/contenders.js';
import { readCommandLine } from '../../bench/loopback.js';
import { runRounds } from '../../bench/rounds.js';
import type { Row } from '../../bench/rows/row.js';
import { compareRow } from '../../bench/rows/run-row.js';
import { turns } from '../support/wait.js';

const SERVERS = ['A', 'B', 'C'].map((title): Contender => ({ ...kvorumContender(), title }));
const ONE_ROUND = readCommandLine(['--rounds=1']);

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
  await compareRow(rowInTurns(notes), SERVERS, ONE_ROUND);
  assert.equal(notes.join(''), 'AaBbCcCcBbAaAaBbCc');
});

test('the others go on when one fails', async () => {
  const notes: string[] = [];
  const outcomes = await compareRow(rowInTurns(notes, 'B'), SERVERS, ONE_ROUND);
  assert.equal(notes.join(''), 'AaBbCcCcAaAaCc');
  assert.deepEqual(
    outcomes.map(({ rounds, failure }) => failure ?? rounds.length),
    [1, 'it broke', 1],
  );
});

test('a row keeps to its own limits of rounds', async () => {
  const count = async (limits: Partial<Row>, argument: string): Promise<number | undefined> => {
    const row = { name: '', title: '', description: '', run: async () => ({}), ...limits };
    const [outcome] = await compareRow(row, SERVERS, readCommandLine([argument]));
    return outcome?.rounds.length;
  };
  assert.equal(await count({ maxRounds: 1 }, '--rounds=2'), 1);
  assert.equal(await count({ minRounds: 5 }, '--rounds=2'), 5);
  assert.equal(await count({ minRounds: 5 }, '--rounds=7'), 7);
  assert.equal(await count({ minRounds: 5 }, '--quick'), 1);
});

test('rounds go forth and back, and a server that has failed gets no further one', async () => {
  const notes: string[] = [];
  const columns = await runRounds(SERVERS, { rounds: 3 }, async ({ title }) => {
    notes.push(title);
    if (title === 'B' && notes.length > 3) throw new Error('it broke');
    return {};
  });
  assert.equal(notes.join(''), 'ABCCBAAC');
  assert.deepEqual(columns[1], { rounds: [{}], failure: 'it broke' });
});

test('every other row begins with the last server, and keeps its columns in order', async () => {
  const notes: string[] = [];
  const columns = await runRounds(SERVERS, { rounds: 1, rowIndex: 1 }, async ({ title }) => ({
    calls: notes.push(title),
  }));
  assert.equal(notes.join(''), 'CBA');
  assert.deepEqual(columns[0], { rounds: [{ calls: 3 }] });
});

test('a word chooses the row of that name, or else those that begin with it', () => {
  const namesOf = (word: string) => readCommandLine([word]).rows.map(({ name }) => name);
  assert.deepEqual(namesOf('long-life'), ['long-life']);
  assert.deepEqual(namesOf('put'), ['put-64x16', 'put-16x4', 'put-1x1']);
});
