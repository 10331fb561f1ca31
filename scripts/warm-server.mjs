// Runs the server of dist/programs/kvorum.cjs until it has answered some hundred calls, and keeps what V8 has compiled
// for them beside it: the next servers start with it. In a process of its own, since a server ends with its process.
import { mkdtempSync } from 'node:fs';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { removableName, removeAtExit } from '../dist/src/base/remove-at-exit.js';
import { socketPathFor } from './local-socket.mjs';

const CALLS = 200;

const { compile, evaluate, keepCompiled } = createRequire(import.meta.url)('../bin/bundled.cjs');
const directory = mkdtempSync(join(tmpdir(), 'kvorum-build-'));
process.on('exit', () => removeAtExit(directory));

const socketPath = socketPathFor(directory);
const socket = `unix://${socketPath}`;
const script = compile('kvorum');
void evaluate(script).runEtcd(
  [
    `--data-dir=${join(directory, removableName('data'))}`,
    `--listen-client-urls=${socket}`,
    `--advertise-client-urls=${socket}`,
    '--listen-peer-urls=http://127.0.0.1:0',
    '--unsafe-no-fsync',
    '--log-level=error',
  ],
  {},
);

const { runEtcdctl } = evaluate(compile('etcdctl'));
const terminal = {
  stdin: [],
  write() {},
  writeOrDrop() {},
  writeError: (text) => process.stderr.write(text),
  environment: { ETCDCTL_ENDPOINTS: socket },
  showsProgress: false,
  onInterrupt: () => () => {},
};
const run = async (...command) => (await runEtcdctl(command, terminal)) === 0;
const accepts = () =>
  new Promise((resolve) => {
    const probe = connect(socketPath, () => probe.destroy());
    probe.on('error', () => {}).on('close', (hasFailed) => resolve(!hasFailed));
  });
while (!(await accepts())) {
  // The server has said why it cannot start. scripts/build.mjs limits the wait for one that says nothing.
  if (process.exitCode) process.exit();
  await setTimeout(10);
}
for (let call = 0; call < CALLS; call++) {
  const isDone =
    (await run('put', `/key/${call % 10}`, 'value')) && (await run('get', '/', '--prefix'));
  if (!isDone) process.exit(1);
}
// V8 takes the code only with the settings that it was made with; the server has changed these (src/daemon/memory/heap.ts).
setFlagsFromString(
  '--heap-growing-percent=0 --semi-space-growth-factor=2 --allocation-site-pretenuring',
);
keepCompiled('kvorum', script);
process.exit();
