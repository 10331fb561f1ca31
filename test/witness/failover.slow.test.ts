import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { startS3Server } from '../backup/s3-server.js';
import { etcdutlWith, untilSaved } from '../backup/saved.js';
import { Cluster } from '../cluster/support/cluster.js';
import { ClusterRun } from '../cluster/support/run.js';
import { runCommand } from '../support/command.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { isLong, UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import {
  directoryUrl,
  httpText,
  metricOf,
  pairAt,
  rereadFlags,
  serverWith,
  untilReady,
  untilState,
} from './pair.js';

const ROUNDS = isLong ? 10 : 1;

/** Loses the follower and the leader in turn under load, with a backup at the witness's URL. */
async function loseInTurn(
  t: TestContext,
  url: string,
  variables: Record<string, string>,
  how: 'kill' | 'pause',
): Promise<void> {
  const program = serverWith(variables);
  const run = await ClusterRun.start(t, { ...pairAt(url, `--backup-url=${url}`), program });
  const { cluster } = run;
  for (let round = 0; round < ROUNDS; round++) {
    for (const role of ['follower', 'leader'] as const) {
      const lost = (await untilReady(cluster))[role];
      if (how === 'kill') await lost.kill();
      else lost.pause();
      await untilState(cluster.others(lost)[0] ?? assert.fail(), 'alone');
      await run.progress();
      if (how === 'kill') await lost.start();
      else lost.resume();
    }
  }
  const { leader } = await untilReady(cluster);
  await run.finish();
  await untilSaved(url, await leader.client.put('last', 'write'), undefined, variables);
  const verified = await etcdutlWith(variables, 'backup', 'verify', url);
  assert.equal(verified.exitCode, 0, verified.stdout + verified.stderr);
}

test('with a bucket as witness, either member is killed and no write is lost', async (t) => {
  const variables = await startS3Server(t);
  if (variables !== undefined) await loseInTurn(t, 's3://backups/pair', variables, 'kill');
});

test(
  'with a directory as witness, either member freezes and serves nothing stale',
  { skip: UNLESS_FULL },
  (t) => loseInTurn(t, directoryUrl(t), {}, 'pause'),
);

test('a member runs alone and is lost too', async (t) => {
  const url = directoryUrl(t);
  const ports = await freePorts(2);
  const memberFlags = ports.map((port) => [
    `--witness-url=${url}`,
    `--listen-metrics-urls=http://127.0.0.1:${port}`,
  ]);
  const cluster = await Cluster.start(t, { size: 2, memberFlags });
  const { leader, follower } = await untilReady(cluster);
  const index = cluster.members.indexOf(follower);
  await follower.client.put('both', 'have it');
  await follower.kill();
  await untilState(leader, 'alone');

  await t.test('it says so, but is healthy for Kubernetes', async () => {
    await leader.client.put('only', 'the leader has it');
    assert.equal(await metricOf(leader, 'kvorum_witness_state{state="alone"}'), 1);
    assert.equal(await metricOf(leader, 'kvorum_witness_state{state="ready"}'), 0);
    assert.ok((await metricOf(leader, 'kvorum_witness_writes_total')) > 0);
    assert.equal(await httpText(leader, '/readyz'), 'ok\n');
    assert.equal(JSON.parse(await httpText(leader, '/health')).health, 'true');
    assert.deepEqual((await cluster.status(leader))?.errors, []);
    const { stdout, exitCode } = await runCommand(process.execPath, [
      join(repositoryRoot, 'bin', 'kvorum'),
      'status',
      '--command-timeout=30s',
      `--endpoints=${leader.clientAddress}`,
    ]);
    assert.equal(exitCode, 0);
    assert.match(stdout, /^Witness of 127\.0\.0\.1:\d+: alone: .*on one disk/m);
  });

  await t.test('it goes on after a restart', async () => {
    await leader.kill();
    await leader.start();
    assert.equal((await leader.client.get('only'))?.value.toString(), 'the leader has it');
  });

  await t.test('the other one does not lead, and says why', async () => {
    await leader.kill();
    const starting = assert.rejects(follower.start(), /ended with SIGKILL[\s\S]*gone on alone/);
    const monitored = { clientAddress: `127.0.0.1:${ports[index]}` };
    await untilState(monitored, 'behind', /--force-new-cluster/);
    assert.equal(await metricOf(monitored, 'kvorum_witness_state{state="behind"}'), 1);
    const sinceTold = (): string => follower.output.split('gone on alone').at(-1) ?? '';
    await waitUntil('another campaign', () => sinceTold().includes('starting a new election'));
    assert.equal(await metricOf(monitored, 'etcd_server_has_leader'), 0);
    await follower.kill();
    await starting;
  });

  await t.test('whoever accepts the loss starts it with --force-new-cluster', async () => {
    memberFlags[index]?.push('--force-new-cluster');
    rereadFlags(cluster, follower);
    await follower.start();
    await follower.client.put('after', 'the loss');
    const { kvs } = await follower.client.range('');
    assert.deepEqual(
      kvs.map(({ key }) => key.toString()),
      ['after', 'both'],
    );
    await untilState(follower, 'unused', /this cluster has 1/);
  });
});
