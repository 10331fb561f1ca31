/** The settings and the patch of docs/kubernetes.md, on a machine whose root is a directory. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { guideBlock } from '../suites/kubeadm/guide.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';

const HEADING = 'Web UI, audit log and backup';

/** A block of the guide, with its absolute paths below `root`. */
const blockBelow = (root: string, language: 'sh' | 'yaml'): string =>
  guideBlock(HEADING, language).replace(/\/(?:etc|mnt|var)\//g, `${root}$&`);

function variablesBelow(root: string): Record<string, string> {
  const variables: { name: string; value: string }[] = parse(blockBelow(root, 'yaml')).etcd.local
    .extraEnvs;
  return Object.fromEntries(variables.map(({ name, value }) => [name, value]));
}

test('the audit log is on a volume of the patch, and no start warns of it', async (t) => {
  const root = temporaryDirectory(t);
  assert.equal((await runCommand('sh', ['-ec', blockBelow(root, 'sh')])).exitCode, 0);
  const { spec } = parse(readFileSync(join(root, 'etc/kubernetes/patches/etcd.yaml'), 'utf8'));
  const mounts: { mountPath: string }[] = spec.containers[0].volumeMounts;
  for (const { mountPath } of mounts) mkdirSync(mountPath, { recursive: true });

  const dataDirectory = join(root, 'var/lib/etcd');
  mkdirSync(dataDirectory, { recursive: true });
  const environment = { ...variablesBelow(root), ETCD_LISTEN_UI_URLS: 'http://127.0.0.1:0' };
  const member = await startMember(t, { dataDirectory, environment });
  await member.stop();
  await member.start();
  assert.doesNotMatch(member.output, /"level":"warn".*audit/);
});

test('the image has the directory of the audit log, so a member starts without the patch', () => {
  const dockerfile = readFileSync(join(repositoryRoot, 'Dockerfile'), 'utf8');
  const made = /&& mkdir -p (.*) \\$/m.exec(dockerfile)?.[1]?.split(' ');
  assert.ok(made?.includes(dirname(variablesBelow('').ETCD_AUDIT_LOG ?? '')));
});
