import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { type Clock, systemClock } from 'kvorum/dist/src/base/clock.js';
import { type Logger, silentLogger } from 'kvorum/dist/src/base/logger.js';
import { type Random, seededRandom } from 'kvorum/dist/src/base/random.js';
import { type Config, loadConfig, StartError, verifyBootstrap } from 'kvorum/dist/src/config/index.js';
import { type Resolver, systemResolver } from 'kvorum/dist/src/embed/discovery/index.js';
import { defaultConfig, startServer } from 'kvorum/dist/src/embed/index.js';
import type { RunningServer } from 'kvorum/dist/src/embed/start-server.js';
import { FREE_PORTS, greet } from './greet.cjs';

const { resolve } = createRequire(import.meta.url);
for (const path of ['package.json', 'bin/etcd', 'bin/etcdctl', 'proto/etcdserverpb/rpc.proto', 'deploy/etcd.service']) {
  assert.ok(resolve(`kvorum/${path}`).endsWith(path));
}

await assert.rejects(loadConfig(['--no-such-flag'], {}), StartError);
const request = await loadConfig(['--data-dir=paths.etcd', '--auth-token-ttl=7'], {});
assert.ok(request.action === 'start');
const token: string = request.config.authToken;
assert.deepEqual([token, request.config.authTokenTtlSeconds], [defaultConfig().authToken, 7]);
const config: Config = { ...request.config, ...FREE_PORTS };
assert.equal(verifyBootstrap(config).size, 1);

const { nowMs, unixMs, setTimeout, setInterval, setImmediate } = systemClock;
const clock: Clock = { nowMs, unixMs, setTimeout, setInterval, setImmediate };
const logger: Logger = silentLogger;
const random: Random = seededRandom(1);
const resolver: Resolver = systemResolver;
const server: RunningServer = await startServer(config, { clock, logger, random, resolver });
await greet(server.clientUrls[0]);
await server.stop();
