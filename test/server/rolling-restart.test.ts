import assert from 'node:assert/strict';
import test from 'node:test';
import type { ClusterQueries } from '../../src/peer/index.js';
import { restartProblem } from '../../src/server/membership/rolling-restart.js';
import { RESTART_CASES } from './restart-cases.js';

function problemOf(states: string, size = states.length): Promise<string | undefined> {
  const members = [...states].map((state, number) => ({
    id: BigInt(number + 1),
    name: `m${number}`,
    isLearner: state === 'L',
    peerUrls: [`http://m${number}`],
    clientUrls: [],
    state,
  }));
  const stateAt = (url = '') => members.find(({ peerUrls }) => peerUrls.includes(url))?.state;
  const fact = async ([url]: readonly string[]) => (stateAt(url) === '?' ? 0n : 1n);
  return restartProblem(members, size, {
    async members(url) {
      if (stateAt(url) === '-') throw new Error('connection refused');
      return { clusterId: 1n, members };
    },
    freeSpace: async ([url]) => ({
      state: 'full',
      appliedIndex: 1,
      snapshotBytes: 0,
      refusesPuts: false,
      asksToWait: false,
      isSlow: false,
      isOutOfService: stateAt(url) === 'F',
    }),
    fact: fact as ClusterQueries['fact'],
  });
}

test('a restart is refused only while the quorum needs the member that would go first', async () => {
  for (const { states, size, problem } of RESTART_CASES)
    assert.equal(await problemOf(states, size), problem, states);
});

test('a member that is out of service counts like one that is down', async () => {
  for (const { states, size, problem } of RESTART_CASES) {
    const expected = problem?.replaceAll('does not answer', 'is out of service');
    assert.equal(await problemOf(states.replaceAll('-', 'F'), size), expected, states);
  }
});
