const assert = require('node:assert/strict');
const { systemClock } = require('kvorum/dist/src/base/clock.js');
const { silentLogger } = require('kvorum/dist/src/base/logger.js');
const { loadConfig } = require('kvorum/dist/src/config/index.js');
const { startServer } = require('kvorum/embed');
const { FREE_PORTS, greet } = require('./greet.cjs');

async function main() {
  const request = await loadConfig(['--data-dir=required.etcd'], {});
  assert.equal(request.action, 'start');
  const config = { ...request.config, ...FREE_PORTS };
  const server = await startServer(config, { clock: systemClock, logger: silentLogger });
  await greet(server.clientUrls[0]);
  await server.stop();
}

void main();
