/**
 * Checks that three members survive in small containers: 50,000 keys of 1 KB, then 30 clients overwrite 100 values of
 * 100 KB, then etcdctl lists the keys inside each container, as with `kubectl exec`.
 *
 *   npm run build && sudo node dist/bench/small-container.js [MiB, default 256] [parent cgroup]
 *
 * It creates its groups below the parent: by default this process's own group of cgroup v1. With v2, name a directory whose
 * `cgroup.subtree_control` has `memory`. It fails if it cannot create them, or if a process is killed.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KV } from '../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../test/cluster/support/cluster.js';
import { CleanupList } from '../test/support/cleanup.js';
import { runCommand } from '../test/support/command.js';
import { type Program, programAt, serverUnderTest } from '../test/support/programs.js';
import { repositoryRoot } from '../test/support/repository.js';

const PATIENT = { timeoutMs: 60_000 };

function ownGroup(): string {
  const path = /:memory:(.*)/.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  assert.ok(path !== undefined, 'without cgroup v1, name a parent group');
  return join('/sys/fs/cgroup/memory', path);
}

function inside(group: string, { command, leadingArguments, label }: Program): Program {
  const enter = ['-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', group];
  return { command: 'sh', leadingArguments: [...enter, command, ...leadingArguments], label };
}

async function write({ members }: Cluster): Promise<void> {
  const small = randomBytes(1024);
  for (let batch = 0; batch < 500; batch++) {
    const success = Array.from({ length: 100 }, (_, at) => ({
      requestPut: { key: Buffer.from(`/small/${batch}/${at}`), value: small },
    }));
    await members[0]?.client.call(KV.methods.txn, { success }, PATIENT);
  }
  const large = randomBytes(50_000).toString('hex');
  let count = 0;
  const clients = Array.from({ length: 30 }, async (_, at) => {
    while (count < 2000)
      await members[at % 3]?.client.put(`/large/${count++ % 100}`, large, PATIENT);
  });
  await Promise.all(clients);
}

const [mebibytes = '256', parent = ownGroup()] = process.argv.slice(2);
const groups = [0, 1, 2].map((at) => join(parent, `kvorum-${process.pid}-${at}`));
const [limitFile, eventsFile] = existsSync(join(parent, 'cgroup.controllers'))
  ? ['memory.max', 'memory.events']
  : ['memory.limit_in_bytes', 'memory.oom_control'];
const cleanup = new CleanupList();
try {
  for (const group of groups) {
    mkdirSync(group);
    writeFileSync(join(group, limitFile), `${mebibytes}M`, { flag: 'r+' });
  }
  const programs = groups.map((group) => inside(group, serverUnderTest()));
  const cluster = await Cluster.start(cleanup, { size: 3, programs, leader: 0 });
  await write(cluster);
  for (const [at, group] of groups.entries()) {
    const etcdctl = inside(group, programAt(join(repositoryRoot, 'bin', 'etcdctl')));
    const list = ['get', '/', '--prefix', '--keys-only', '--command-timeout=60s'];
    const endpoint = `--endpoints=${cluster.members[at]?.clientAddress}`;
    const result = await runCommand(etcdctl.command, [
      ...etcdctl.leadingArguments,
      endpoint,
      ...list,
    ]);
    assert.equal(result.exitCode, 0, `etcdctl has failed or was killed: ${result.stderr}`);
  }
  for (const group of groups)
    assert.match(readFileSync(join(group, eventsFile), 'utf8'), /^oom_kill 0$/m);
  console.log(`ok: nothing was killed in containers of ${mebibytes} MiB`);
} finally {
  await cleanup.run();
  for (const group of groups.filter((path) => existsSync(path))) rmdirSync(group);
}
