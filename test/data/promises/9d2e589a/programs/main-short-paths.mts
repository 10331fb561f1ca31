import assert from 'node:assert/strict';
import { systemClock } from 'kvorum/clock';
import { loadConfig } from 'kvorum/config';
import { startServer } from 'kvorum/embed';
import { silentLogger } from 'kvorum/logger';
import { systemRandom } from 'kvorum/random';
import { FREE_PORTS, greet } from './greet.cjs';

const request = await loadConfig(['--data-dir=short-paths.etcd'], {});
assert.ok(request.action === 'start');
const dependencies = { clock: systemClock, logger: silentLogger, random: systemRandom };
const server = await startServer({ ...request.config, ...FREE_PORTS }, dependencies);
await greet(server.clientUrls[0]);
await server.stop();
