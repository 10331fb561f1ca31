import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { loadConfig, systemDependencies } from '../../src/config/load.js';
import { serverOptions } from '../../src/embed/server-options.js';
import { initialClusterOf } from '../../src/server/state/initial-cluster.js';
import { withCalls } from '../../src/start/known-cluster.js';
import { loadForFirstStart } from '../config/first-start.js';

const ON_LOOPBACK = 'http://127.0.0.1:12380';

for (const [listen, advertise, expectedMs] of [
  ['', '', 0],
  ['http://127.0.0.1:2380', '', 0],
  ['http://127.0.0.1:0', '', 0],
  [ON_LOOPBACK, ON_LOOPBACK, 0],
  [ON_LOOPBACK, '', 500],
  ['http://127.0.0.2:2380', '', 500],
  ['http://0.0.0.0:2380', '', 1500],
  ['http://10.0.0.4:2380', '', 1500],
  ['', 'http://10.0.0.4:2380', 1500],
] as const) {
  test(`a first start on "${listen}" that advertises "${advertise}" listens for ${expectedMs} ms`, async () => {
    const loaded = await loadForFirstStart(
      [
        ...(listen ? [`--listen-peer-urls=${listen}`] : []),
        ...(advertise ? [`--initial-advertise-peer-urls=${advertise}`] : []),
      ],
      {},
    );
    assert.ok('config' in loaded);
    assert.equal(serverOptions(loaded.config, silentLogger).listenForCallsMs, expectedMs);
  });
}

const EVERYWHERE = '--listen-peer-urls=http://0.0.0.0:2380';
const MACHINE = 'http://10.0.0.4:2380';
const TOLD = `--initial-advertise-peer-urls=${MACHINE}`;
const CALL = { clusterId: 1n, from: 2n, to: 3n, peerUrls: ['http://10.0.0.9:2380'] };

async function optionsOf(flags: readonly string[]) {
  const machine = {
    ...systemDependencies,
    hasLog: () => false,
    detectDefaultHost: () => '10.0.0.4',
  };
  const loaded = await loadConfig(flags, {}, machine);
  assert.ok('config' in loaded);
  return serverOptions(loaded.config, silentLogger);
}

for (const [flags, host, counts] of [
  [[], 'stale:2380', true],
  [[EVERYWHERE], 'stale:2380', true],
  [[EVERYWHERE, '--name=a'], 'stale:2380', true],
  [[EVERYWHERE, '--initial-advertise-peer-urls=http://localhost:2380'], 'stale:2380', true],
  [[EVERYWHERE, TOLD], 'stale:2380', false],
  [[EVERYWHERE, TOLD], '10.0.0.4:2380', true],
  [[EVERYWHERE, `--initial-cluster=default=${MACHINE}`], 'stale:2380', false],
  [[EVERYWHERE, TOLD, '--initial-cluster=default=http://alias:2380'], 'alias:2380', true],
  [[EVERYWHERE, '--initial-advertise-peer-urls=http://127.0.0.1:2380'], 'stale:2380', false],
  [[EVERYWHERE, '--initial-advertise-peer-urls=http://127.0.0.1:2380'], 'localhost:2380', true],
] as const) {
  test(`with "${flags.join(' ')}", a call to ${host} ${counts ? 'counts' : 'does not count'}`, async () => {
    const known = withCalls(undefined, [{ ...CALL, host }], await optionsOf(flags));
    assert.equal(known !== undefined, counts);
  });
}

test('a call of its own cluster under a foreign name counts only if it has the id of this member', async () => {
  const options = await optionsOf([EVERYWHERE, TOLD, `--initial-cluster=default=${MACHINE}`]);
  const { clusterId, memberId } = initialClusterOf(options);
  const counts = (to: bigint): boolean =>
    withCalls(undefined, [{ ...CALL, clusterId, to, host: 'stale:2380' }], options) !== undefined;
  assert.deepEqual([counts(3n), counts(memberId)], [false, true]);
});
