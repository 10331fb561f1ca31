/** The manual, run to the letter: every command, line by line, in a directory that looks like a clone. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { connect, untilSaved } from '../backup/saved.js';
import type { Cleanup } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePortPair, freePorts } from '../support/ports.js';
import { findOnPath, missingProgramNotice } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { type Example, examplesOf } from './examples.js';
import { Shell } from './shell.js';

/** The real one, as Debian has it. */
const ETCD = '/usr/bin/etcd';
const PARTS = ['bin', 'dist', 'node_modules', 'package.json', 'deploy'];
/** What the documents say; the tests have other ports, since these may be taken. */
const PORTS = [2379, 2380, 2381, 2382, 2389, 2390];

/** A shell in a directory that looks like a clone. */
async function shellInClone(cleanup: Cleanup, backups = '/mnt/backups/etcd'): Promise<Shell> {
  const directory = temporaryDirectory(cleanup);
  for (const part of PARTS) symlinkSync(join(repositoryRoot, part), join(directory, part));
  const clientPort = await freePortPair();
  const free = [clientPort, clientPort + 1, ...(await freePorts(PORTS.length - 2))];
  const ports = new Map(PORTS.map((port, i) => [`${port}`, `${free[i]}`]));
  const translate = (text: string): string =>
    text
      .replace(/\b23(?:79|80|81|82|89|90)\b/g, (port) => ports.get(port) ?? port)
      .replace('/mnt/backups/etcd', backups);
  return new Shell(cleanup, { directory, translate });
}

function obstacleTo({ obstacle, steps }: Example): string | false {
  if (obstacle !== undefined) return `marked as not run: ${obstacle}`;
  const missing = ['curl', 'openssl'].find(
    (name) =>
      steps.some(({ command }) => new RegExp(`\\b${name}\\b`).test(command)) &&
      findOnPath(name) === undefined,
  );
  if (missing !== undefined) return `needs ${missing}`;
  const needsEtcd = steps.some(({ command }) => command.startsWith(ETCD));
  return needsEtcd && !existsSync(ETCD) ? missingProgramNotice('etcd') : false;
}

/** The pages of one row share a shell: the later ones use the member that the first has started. */
const READINGS = [
  ['README.md'],
  ['docs/security.md', 'docs/operations.md', 'docs/inspecting.md'],
  ['docs/library.md'],
  ['docs/undo.md'],
  ['docs/witness.md'],
  ['docs/coming-from-etcd.md'],
  ['docs/install.md', 'docs/cluster.md', 'docs/proxies.md', 'docs/kubernetes.md'],
];

describe('the commands do what they say, line by line, in', { concurrency: true }, () => {
  for (const pages of READINGS) {
    test(pages.join(', '), async (t) => {
      const shell = await shellInClone(t);
      const texts = pages.map((page) => readFileSync(join(repositoryRoot, page), 'utf8'));
      for (const example of texts.flatMap((text) => examplesOf(text))) {
        await t.test(example.heading, { skip: obstacleTo(example) }, async () => {
          if (example.file !== undefined) shell.save(example.file);
          for (const step of example.steps) await shell.run(step);
        });
      }
    });
  }

  test('the rehearsal of docs/backup.md, beside the cluster', async (t) => {
    const backups = temporaryDirectory(t);
    const member = await startMember(t, { flags: [`--backup-url=file://${backups}`] });
    await untilSaved(`file://${backups}`, await connect(t, member).put('/shop/tea', '3'));
    const shell = await shellInClone(t, backups);
    const examples = examplesOf(readFileSync(join(repositoryRoot, 'docs/backup.md'), 'utf8'));
    const { steps } = examples.find(({ heading }) => heading.includes('Rehearse')) ?? assert.fail();
    // The default ports may be taken.
    const urls =
      'ETCD_{LISTEN,ADVERTISE}_CLIENT_URLS=http://127.0.0.1:2379 ETCD_LISTEN_PEER_URLS=http://127.0.0.1:2380';
    await shell.run({ command: `export ${urls}`, expected: undefined });
    for (const step of steps) await shell.run(step);
  });
});
