import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { defaultConfig, startServer } from 'kvorum';
import { FREE_PORTS, greet } from './greet.cjs';

const { authToken, authTokenTtlSeconds, backendFreelistType, socketReuseAddress } = defaultConfig();
assert.deepEqual([authToken, authTokenTtlSeconds, backendFreelistType, socketReuseAddress], ['simple', 300, 'map', false]);

const lines = [];
const note = (message) => lines.push(message);
const logger = { debug() {}, info: note, warn: note, error: note, child: () => logger };
const config = defaultConfig({ ...FREE_PORTS, dataDir: 'module.etcd', authToken: 'simple', authTokenTtlSeconds: 60 });
const server = await startServer(config, { logger });
await greet(server.clientUrls[0]);
await server.stop();
await server.stopped;
assert.ok(lines.includes('ready to serve client requests'));
assert.ok(existsSync('module.etcd/member'));
