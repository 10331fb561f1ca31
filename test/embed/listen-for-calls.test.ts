import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { serverOptions } from '../../src/embed/server-options.js';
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
