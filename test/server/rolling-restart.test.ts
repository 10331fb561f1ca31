import assert from 'node:assert/strict';
import test from 'node:test';
import type { ClusterQueries } from '../../src/peer/index.js';
import { restartProblem } from '../../src/server/membership/rolling-restart.js';

/** A character for each member: `+` has a leader, `?` has none, `-` is down, `L` is a learner. */
function problemOf(states: string, size = states.length): Promise<string | undefined> {
  const members = [...states].map((state, number) => ({
    ...{ id: BigInt(number + 1), name: `m${number}`, isLearner: state === 'L' },
    ...{ peerUrls: [`http://m${number}`], clientUrls: [], state },
  }));
  const stateAt = (url = '') => members.find(({ peerUrls }) => peerUrls.includes(url))?.state;
  const fact = async ([url]: readonly string[]) => (stateAt(url) === '?' ? 0n : 1n);
  return restartProblem(members, size, {
    async members(url) {
      if (stateAt(url) === '-') throw new Error('connection refused');
      return { clusterId: 1n, members };
    },
    fact: fact as ClusterQueries['fact'],
  });
}

test('a restart is refused while the quorum needs the member that would go first', async () => {
  const problems = {
    '-++': 'm2 would restart while m0 does not answer',
    '+L+': 'm2 would restart while m1 is a learner',
    '?++': 'm2 would restart while m0 has no leader',
    // The leader has just died.
    '-??': 'm2 would restart while m0 does not answer',
    // It runs alone, with a witness.
    '-+': 'm1 would restart while m0 does not answer',
    '-+L++': 'm4 would restart while m0 does not answer and m2 is a learner',
  };
  for (const [states, problem] of Object.entries(problems))
    assert.equal(await problemOf(states), problem, states);
});

test('it passes if the quorum survives, or if waiting would not help', async () => {
  const survives = ['+++', '++-', '++L', '-++++', '-+++-', '--+++++'];
  const hopeless = ['+', '-', '++', '--?', '---', 'L-?'];
  for (const states of [...survives, ...hopeless])
    assert.equal(await problemOf(states), undefined, states);
});

test('the size after the update counts', async () => {
  assert.equal(await problemOf('-++++', 3), 'm2 would restart while m0 does not answer');
  assert.equal(await problemOf('+++--', 3), undefined);
  assert.equal(await problemOf('-++', 5), undefined);
});
