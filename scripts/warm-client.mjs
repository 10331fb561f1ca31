// Runs the usual commands of dist/programs/etcdctl.cjs, and keeps what V8 has compiled for them beside it. An optional
// part of `npm run build`: without it, commands only start more slowly.
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http2';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { socketPathFor } from './local-socket.mjs';

const { compile, evaluate, keepCompiled } = createRequire(import.meta.url)('../bin/bundled.cjs');

/**
 * What scripts and test suites call again and again. The functions that these run are compiled beforehand, the others
 * when needed: what is kept of them is read at every start.
 */
const USUAL_COMMANDS = [
  ['version'],
  ['get', 'a'],
  ['get', '/', '--prefix', '-keys-only'],
  ['get', 'a', '-w', 'json'],
  ['put', 'a', 'b'],
  ['put', 'a', 'b', '--user=root:password'],
  ['del', 'a'],
  ['lease', 'grant', '60'],
  ['member', 'list'],
  ['role', 'add', 'a'],
  ['role', 'grant-permission', 'a', 'readwrite', 'a'],
  ['user', 'add', 'a:password'],
  ['user', 'grant-role', 'a', 'a'],
  ['auth', 'enable'],
  // The TLS connection fails here, but the client's code for it gets compiled.
  [
    'get',
    'a',
    '--insecure-transport=false',
    '--insecure-skip-tls-verify',
    '--command-timeout=20ms',
  ],
];
/** gRPC's frame of an empty message. */
const EMPTY_MESSAGE = Buffer.alloc(5);

/** A server that answers every call with an empty message, on a local socket. */
async function startAnswering(path) {
  const server = createServer();
  server.on('stream', (stream) => {
    stream.respond(
      { ':status': 200, 'content-type': 'application/grpc' },
      { waitForTrailers: true },
    );
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.end(EMPTY_MESSAGE);
  });
  await once(server.listen(path), 'listening');
  return server;
}

/** Runs the usual commands, and keeps the code that V8 has compiled meanwhile. */
async function warmClient() {
  const script = compile('etcdctl');
  const { runEtcdctl } = evaluate(script);
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-build-'));
  const socket = socketPathFor(directory);
  process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
  const server = await startAnswering(socket);
  const terminal = {
    stdin: [],
    write() {},
    writeError() {},
    environment: { ETCDCTL_ENDPOINTS: `unix://${socket}` },
    showsProgress: false,
    onInterrupt: () => () => {},
  };
  try {
    for (const command of USUAL_COMMANDS) await runEtcdctl(command, terminal);
    keepCompiled('etcdctl', script);
  } finally {
    server.close();
  }
}

await warmClient();
