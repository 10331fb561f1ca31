/** Calls over real connections, and the advice for a member that has stopped as it is printed. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { BlankPeerHandler } from '../../src/http/index.js';
import { createMessage, MessageType } from '../../src/raft/index.js';
import { connect, untilSaved } from '../backup/saved.js';
import { CLUSTER_ID, TestMember } from '../peer/support/test-member.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

const PATIENT = 'export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s';

async function type(command: string): Promise<string> {
  const script = `PATH=${join(repositoryRoot, 'bin')}:$PATH; ${PATIENT}; ${command}`;
  const { exitCode, stdout, stderr } = await runCommand('sh', ['-c', script], { timeoutMs: 0 });
  assert.equal(exitCode, 0, stderr);
  return stdout;
}

test('a member without data notes who dials it, and at which address', async (context) => {
  const server = createServer().listen(0, '127.0.0.1');
  context.after(() => void server.close());
  await once(server, 'listening');
  const blank = new BlankPeerHandler((handler) => server.on('request', handler));
  blank.report({ clusterId: 5n, stage: 'blank', origin: '' });
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const caller = await TestMember.start(1n, context);
  caller.transport.addPeer(2n, [`http://${host}`]);
  await waitUntil('a call', () => blank.calls.length > 0);
  assert.deepEqual(blank.calls, [
    { clusterId: CLUSTER_ID, from: 1n, to: 2n, peerUrls: [caller.url], host },
  ]);
});

for (const status of [403, 410]) {
  test(`a proxy's status ${status} is no removal`, async (context) => {
    const counts = { GET: 0, POST: 0 };
    const proxy = createServer((request, response) => {
      if (request.url !== '/raft/probing') counts[request.method as 'GET' | 'POST']++;
      request.resume();
      response.writeHead(status).end('access denied');
    }).listen(0, '127.0.0.1');
    context.after(() => void proxy.close());
    await once(proxy, 'listening');
    const member = await TestMember.start(1n, context);
    member.transport.addPeer(2n, [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`]);
    member.transport.send([
      createMessage({ type: MessageType.heartbeat, from: 1n, to: 2n, term: 2 }),
    ]);
    await waitUntil('further attempts', () => counts.GET > 4 && member.unreachable.length > 0);
    assert.equal(member.removedFromClusterCount, 0);
  });
}

async function threeMembers(context: TestContext) {
  const root = temporaryDirectory(context);
  const ports = await freePorts(6);
  const names = ['a', 'b', 'c'];
  const list = names.map((name, at) => `${name}=http://127.0.0.1:${ports[3 + at]}`).join();
  const flags = [`--initial-cluster=${list}`, '--strict-reconfig-check=false'];
  const members = names.map((name, at) => {
    const [clientPort = 0, peerPort = 0] = [ports[at], ports[3 + at]];
    return new Member({ name, dataDirectory: join(root, name), clientPort, peerPort, flags });
  });
  const [a, b, c] = members as [Member, Member, Member];
  const stopAll = () => Promise.all(members.map((member) => member.kill()));
  const untilLearner = () =>
    waitUntil('the learner', async () =>
      /"isLearner":true/.test(await (await fetch(`${a.peerUrl}/members`)).text()),
    );
  return { a, b, c, members, flags, stopAll, untilLearner };
}

test('a member that a forced start has removed stops, and both ways on work as printed', async (context) => {
  const { a, b, c, members, flags, stopAll, untilLearner } = await threeMembers(context);
  try {
    await Promise.all(members.map((member) => member.start()));
    await connect(context, a).put('key', 'good');
    await stopAll();
    flags.push('--force-new-cluster');
    await a.start();
    flags.pop();
    await assert.rejects(c.start(), /permanently removed/);
    const [, keep = ''] =
      /keep the data of this side.*?run: ([^";]*)/.exec(c.output) ?? assert.fail();
    await a.kill();
    await assert.rejects(c.start(), /permanently removed/);

    await type(keep);
    await Promise.all([b.start(), c.start()]);
    await connect(context, c).put('key', 'accident');
    await a.start();
    await waitUntil('both have stopped', () => !b.isRunning && !c.isRunning);

    const [, printed = ''] = /settings that this prints: ([^";]*)/.exec(c.output) ?? assert.fail();
    const added = type(printed.replace('=URL', `=${a.clientUrl}`));
    await untilLearner();
    await assert.rejects(c.start(), /start it again, and it joins/);
    await c.start();
    await added;
    assert.equal(`${(await connect(context, c).get('key'))?.value}`, 'good');
  } finally {
    await stopAll();
  }
});

test('an empty cluster of one stops for the cluster that lists it, and both ways on work as printed', async (context) => {
  const { a, b, c, flags, stopAll, untilLearner } = await threeMembers(context);
  const listing = (...some: Member[]): string =>
    `--initial-cluster=${some.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`;
  const untilEnded = async (): Promise<void> => {
    await waitUntil('its end', () => !c.isRunning);
    await assert.rejects(c.start(), /takes it for one of its cluster/);
  };
  try {
    flags[0] = listing(c);
    await c.start();
    await connect(context, c).put('key', 'good');
    flags.push('--initial-cluster-state=existing');
    const joined = [c];
    for (const member of [a, b]) {
      await type(
        `etcdctl --endpoints=${c.clientUrl} member add ${member.name} --peer-urls=${member.peerUrl}`,
      );
      joined.push(member);
      flags[0] = listing(...joined);
      await member.start();
    }
    await stopAll();
    rmSync(c.dataDirectory, { recursive: true });
    flags.pop();
    flags[0] = listing(c);
    await c.start();
    await Promise.all([a.start(), b.start()]);
    await untilEnded();

    await stopAll();
    await type(
      /stop the members of the other cluster for good, and run: ([^;]*)/.exec(c.output)?.[1] ??
        assert.fail(),
    );
    await c.start();
    await Promise.all([a.start(), b.start()]);
    await untilEnded();

    const [, printed = ''] = /settings that this prints: ([^";]*)/.exec(c.output) ?? assert.fail();
    const replaced = type(printed.replace('=URL', `=${a.clientUrl}`));
    await untilLearner();
    flags.push(listing(a, b, c), '--initial-cluster-state=existing');
    await c.start();
    await replaced;
    assert.equal(`${(await connect(context, c).get('key'))?.value}`, 'good');
  } finally {
    await stopAll();
  }
});

for (const adviser of ['status', 'log']) {
  test(`members that were restored from their own snapshots serve after the steps of the ${adviser}`, async (context) => {
    const { a, b, c, members, flags, stopAll } = await threeMembers(context);
    const fileOf = ({ dataDirectory }: Member): string => `${dataDirectory}.db`;
    const restore = async ({ name, dataDirectory, peerUrl }: Member, file: string) => {
      rmSync(dataDirectory, { recursive: true });
      const own = `--name=${name} --initial-advertise-peer-urls=${peerUrl} ${flags[0]}`;
      await type(`etcdutl snapshot restore '${file}' --data-dir='${dataDirectory}' ${own}`);
    };
    try {
      await Promise.all(members.map((member) => member.start()));
      for (const member of [a, c, b]) {
        await connect(context, member).put('key', member.name);
        await type(`etcdctl --endpoints=${member.clientUrl} snapshot save '${fileOf(member)}'`);
      }
      await stopAll();
      await Promise.all(members.map((member) => restore(member, fileOf(member))));
      const starts = members.map((member) => member.start().catch(() => {}));
      const printed = /on each run what its log prints: ([^"]*)/;
      await waitUntil('the advice', () => members.every(({ output }) => printed.test(output)));
      if (adviser === 'log') {
        const commands = members.map(({ output }) => printed.exec(output)?.[1] ?? assert.fail());
        await stopAll();
        await Promise.all(starts);
        await Promise.all(commands.map((line) => type(line.replace('FILE', `'${fileOf(b)}'`))));
        await Promise.all(members.map((member) => member.start()));
      } else {
        const words = [
          'status',
          '--cluster',
          `--endpoints=${members.map(({ clientUrl }) => clientUrl)}`,
        ];
        const steps =
          /b at \S+: revision 4\n.*: revision 3\n.*: revision 2\nChoose the state .* of b at .*\n +1\. Stop the members that have another revision/;
        await waitUntil('the steps', async () =>
          steps.test((await runCommand(join(repositoryRoot, 'bin', 'kvorum'), words)).stdout),
        );
        await Promise.all([a.kill(), c.kill(), starts[0], starts[2]]);
        await Promise.all([a, c].map((member) => restore(member, fileOf(b))));
        await Promise.all([a.start(), c.start(), starts[1]]);
      }
      for (const member of members)
        assert.equal(`${(await connect(context, member).get('key'))?.value}`, 'b');
    } finally {
      await stopAll();
    }
  });
}

test('members that were restored to different moments of a backup keep the earlier one, if the operator chooses it', async (context) => {
  const { a, b, flags, stopAll } = await threeMembers(context);
  const url = pathToFileURL(temporaryDirectory(context)).href;
  const restore = ({ name, dataDirectory, peerUrl }: Member, moment: string) => {
    rmSync(dataDirectory, { recursive: true });
    const own = `--name=${name} --initial-advertise-peer-urls=${peerUrl} ${flags[0]}`;
    return type(`etcdutl backup restore '${url}' ${moment} --data-dir='${dataDirectory}' ${own}`);
  };
  try {
    flags.push(`--backup-url=${url}`);
    await Promise.all([a.start(), b.start()]);
    const revision = await connect(context, a).put('key', 'good');
    await untilSaved(url, revision);
    await untilSaved(url, await connect(context, a).put('key', 'mistake'));
    await stopAll();
    const [first] = await Promise.all([restore(a, `--revision=${revision}`), restore(b, '')]);
    const starts = [a, b].map((member) => member.start().catch(() => {}));
    const advice =
      /choose the state to keep; if it is from a backup, .* repeat \\"etcdutl backup restore/;
    await waitUntil('the advice', () => advice.test(a.output) && advice.test(b.output));
    const words = ['status', '--cluster', `--endpoints=${a.clientUrl},${b.clientUrl}`];
    await waitUntil('the steps', async () =>
      /Choose the state to keep.*`backup restore` with the options/s.test(
        (await runCommand(join(repositoryRoot, 'bin', 'kvorum'), words)).stdout,
      ),
    );
    await Promise.all([b.kill(), starts[1]]);
    await restore(b, /restore the other members with (.*)/.exec(first)?.[1] ?? assert.fail(first));
    await Promise.all([b.start(), starts[0]]);
    assert.equal(`${(await connect(context, b).get('key'))?.value}`, 'good');
  } finally {
    await stopAll();
  }
});
