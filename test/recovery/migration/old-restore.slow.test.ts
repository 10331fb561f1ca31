/** Debian's `etcdctl` is 3.4. Its restore keeps the term of a newer snapshot, of which it does not know. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { missingProgramNotice } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';

const STOCK_ETCDCTL = '/usr/bin/etcdctl';
const skip = !existsSync(STOCK_ETCDCTL) && missingProgramNotice('etcdctl');

test("two members start on a snapshot that Debian's etcdctl has restored", { skip }, async (t) => {
  const directory = temporaryDirectory(t);
  const file = join(directory, 'saved.db');
  const ask = async ({ clientUrl }: { clientUrl: string }, ...words: string[]): Promise<string> => {
    const flags = [`--endpoints=${clientUrl}`, '--command-timeout=60s'];
    const result = await runCommand(join(repositoryRoot, 'bin', 'kvorum'), [...flags, ...words]);
    assert.equal(result.exitCode, 0, result.stderr);
    return result.stdout;
  };
  const old = await startMember(t, { name: 'old' });
  await ask(old, 'put', 'saved', 'yes');
  await ask(old, 'snapshot', 'save', file);
  await old.stop();

  const ports = await freePorts(2);
  const urlOf = (port: number): string => `http://127.0.0.1:${port}`;
  const cluster = `--initial-cluster=${ports.map((port) => `m${port}=${urlOf(port)}`)}`;
  const members = await Promise.all(
    ports.map(async (peerPort) => {
      const [name, dataDirectory] = [`m${peerPort}`, join(directory, `${peerPort}`)];
      const flags = [`--name=${name}`, `--data-dir=${dataDirectory}`, cluster];
      const words = [
        'snapshot',
        'restore',
        file,
        `--initial-advertise-peer-urls=${urlOf(peerPort)}`,
      ];
      const { exitCode, stderr } = await runCommand(STOCK_ETCDCTL, [...words, ...flags]);
      assert.equal(exitCode, 0, stderr);
      return await startMember(t, { name, dataDirectory, peerPort, flags: [cluster] });
    }),
  );
  for (const member of members) {
    assert.match(member.output, /converted the data of etcd/);
    assert.equal(await ask(member, 'get', 'saved'), 'saved\nyes\n');
    await ask(member, 'put', 'later', 'yes');
    assert.deepEqual(
      (await ask(member, 'member', 'list')).match(/(?<=started, )\w+/g)?.sort(),
      members.map(({ name }) => name).sort(),
    );
    await member.stop();
    await member.start();
  }
});
