import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

/** Addresses for the members a and b, whose data is in `directory`. */
async function site(t: TestContext, directory: string, origin = 'http://127.0.0.1') {
  const ports = await freePorts(4);
  const urlOf = (index: number): string => `${origin}:${ports[index]}`;
  const member = (index: number, name: string, flags: string[]): Member => {
    const made = new Member({
      name,
      dataDirectory: join(directory, name),
      peerPort: ports[index] ?? 0,
      clientPort: ports[index + 2] ?? 0,
      flags: [
        `--listen-peer-urls=${urlOf(index)}`,
        `--initial-advertise-peer-urls=${urlOf(index)}`,
        ...flags,
      ],
    });
    t.after(() => made.kill());
    return made;
  };
  return {
    list: `a=${urlOf(0)},b=${urlOf(1)}`,
    members: (...flags: string[]) => [member(0, 'a', flags), member(1, 'b', flags)] as const,
  };
}

const start = (members: readonly Member[]) => Promise.all(members.map((each) => each.start()));
const kill = (members: readonly Member[]) => Promise.all(members.map((each) => each.kill()));
const untilLogged = (member: Member, text: RegExp) =>
  waitUntil(
    () => member.output,
    () => text.test(member.output),
  );

async function etcdctl({ clientUrl }: Member, line: string): Promise<string> {
  const words = [
    join(repositoryRoot, 'bin', 'etcdctl'),
    `--endpoints=${clientUrl}`,
    ...line.split(' '),
  ];
  const { exitCode, stdout, stderr } = await runCommand(process.execPath, words);
  assert.equal(exitCode, 0, stderr);
  return stdout.trim();
}

test('a copy at new addresses leaves the original its members, its witness and its backup', async (t) => {
  const [directory, copy] = [temporaryDirectory(t), temporaryDirectory(t)];
  const [here, there] = [await site(t, directory), await site(t, copy)];
  const flags = [
    `--initial-cluster=${here.list}`,
    `--witness-url=file://${temporaryDirectory(t)}`,
    `--backup-url=file://${temporaryDirectory(t)}`,
  ];
  const first = here.members(...flags);
  await start(first);
  await untilLogged(first[0], /"witness":"ready"/);
  await etcdctl(first[0], 'put old 1');
  await kill(first);
  cpSync(directory, copy, { recursive: true });
  const original = here.members(...flags);
  await start(original);
  const members = await etcdctl(original[0], 'member list');

  await assert.rejects(there.members(...flags)[0].start(), /this directory is a copy of member/);
  const moving = [...flags, `--new-addresses=${there.list}`];
  const refusal = String(
    await there
      .members(...moving)[0]
      .start()
      .catch((error) => error),
  );
  const word = /--new-addresses-backup=keep-\w+/.exec(refusal)?.[0] ?? assert.fail(refusal);
  const copies = there.members(...moving, `--backup-url=file://${temporaryDirectory(t)}`, word);
  await start(copies);
  await etcdctl(copies[0], 'put of-copy 1');
  await etcdctl(original[0], 'put of-original 1');
  const keys = 'get --prefix o --keys-only';
  assert.equal(await etcdctl(copies[1], keys), 'of-copy\n\nold');
  assert.equal(await etcdctl(original[1], keys), 'of-original\n\nold');
  assert.equal(await etcdctl(original[0], 'member list'), members);

  await waitUntil("the copy's leader to find the record", () =>
    copies.some(({ output }) => /another cluster/.test(output)),
  );
  await kill([original[0], copies[1]]);
  await untilLogged(original[1], /going on alone/);
  await etcdctl(original[1], 'put alone 1');
  assert.doesNotMatch(copies[0].output, /going on alone/);
});

test('with users and TLS, the members wait for certificates that have the new address', async (t) => {
  if (!requireOpenssl(t)) return;
  const directory = temporaryDirectory(t);
  const authority = TestCa.create(t);
  const { certFile, keyFile } = authority.issue('peer');
  const here = await site(t, directory, 'https://127.0.0.1');
  const there = await site(t, directory, 'https://127.0.0.2');
  const flags = [
    `--peer-cert-file=${certFile}`,
    `--peer-key-file=${keyFile}`,
    '--peer-client-cert-auth',
    `--peer-trusted-ca-file=${authority.caFile}`,
    '--bcrypt-cost=4',
  ];
  const before = here.members(...flags, `--initial-cluster=${here.list}`);
  await start(before);
  for (const line of ['put kept 1', 'user add root:pw', 'auth enable'])
    await etcdctl(before[0], line);
  await kill(before);

  // As under kubeadm, each has another --initial-cluster now.
  const after = there.members(...flags, `--new-addresses=${there.list}`);
  const started = start(after);
  await untilLogged(after[0], /make a peer certificate with the new address.*not 127\.0\.0\.2/);
  authority.issue('peer', { names: ['IP:127.0.0.1', 'IP:127.0.0.2'] });
  await started;
  assert.equal(await etcdctl(after[1], '--user=root:pw get kept'), 'kept\n1');
  assert.doesNotMatch(
    await etcdctl(after[1], '--user=root:pw member list'),
    /https:..127\.0\.0\.1/,
  );
});
