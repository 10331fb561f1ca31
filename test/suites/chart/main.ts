/**
 * The chart as real pods. This builds the images and starts a node, in which `run.ts` runs the
 * scenarios. docs/testing.md lists what it needs.
 *
 *   npm run suite chart
 *   npm run suite chart -- --only sizes,losses   of upgrade, sizes, losses, snapshot, move, aliases; or none
 *   npm run suite chart -- --dns-cache 0         in seconds, instead of 30
 *   npm run suite chart -- --keep                keeps the node and failed releases until Ctrl-C
 *
 * `--base` and `--same-image` are those of the suite kubeadm.
 */
import '../../support/clear-variables.js';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { CleanupList } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { findOnPath } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';
import { run } from '../image/host.js';
import { Images, stockImage } from '../kubeadm/images.js';
import { KubernetesNode, nodeObstacles } from '../kubeadm/node.js';
import { API } from './api.js';
import {
  EARLIER_CHART,
  EARLIER_COMMIT,
  REAL_ETCD,
  REPOSITORY,
  readOptions,
  TAG,
} from './options.js';

const options = readOptions();
const release = process.env.KVORUM_ETCD_RELEASE ?? '';
const obstacles = [
  ...nodeObstacles(),
  ...['helm', 'git', 'openssl'].flatMap((name) =>
    findOnPath(name) ? [] : `${name} is not on PATH`,
  ),
  ...(release === '' ? ['KVORUM_ETCD_RELEASE names no directory with an etcd, 3.6 or later'] : []),
];
if (obstacles.length > 0) throw new Error(`this test cannot run here: ${obstacles.join('; ')}`);

/** Ends the running node, also at Ctrl-C: its cgroups would stay. */
const cleanup = new CleanupList();
let ending: Promise<void> | undefined;
const end = (): Promise<void> => (ending ??= cleanup.run());
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => void end().finally(() => process.exit(process.exitCode ?? 1)));
}

const program = (name: string): string[] => [
  process.execPath,
  '--enable-source-maps',
  join(import.meta.dirname, name),
];
const quoted = (words: readonly string[]): string => words.map((word) => `'${word}'`).join(' ');

async function startNode(): Promise<KubernetesNode> {
  console.log('Building the images');
  const earlier = temporaryDirectory(cleanup);
  const sources = join(earlier, 'sources.tar');
  run('git', ['-C', repositoryRoot, 'archive', `--output=${sources}`, EARLIER_COMMIT]);
  run('tar', ['-C', earlier, '-xf', sources]);
  const images = new Images(cleanup, options.base ?? join(homedir(), '.cache', 'kvorum-images'));
  const [image, etcd] = [`${REPOSITORY}:${TAG}`, join(release, 'etcd')];
  const archives = [
    ...images.kubernetes(),
    images.withPrograms(stockImage('etcd'), [etcd]),
    images.earlierKvorum(`${REPOSITORY}:${EARLIER_COMMIT}`, earlier),
    options['same-image'] ? images.archiveOf(image) : images.kvorum(image),
  ];
  console.log('Starting the node');
  const node = await KubernetesNode.start(cleanup, archives);
  await node.initCluster({});
  await node.run(`
    install '${findOnPath('helm')}' /opt/helm && ln -sf /opt/helm /usr/local/bin/
    install '${etcd}' ${REAL_ETCD}
    cp -r '${earlier}/deploy/helm' ${EARLIER_CHART}
    kubectl proxy &>/var/log/proxy.log &`);
  await node.until(`curl -fsS ${API}/readyz`);
  await node.run(`${quoted(program('addons.js'))} &>/var/log/addons.log &`);
  await node.until('cat /var/log/addons.log && grep -q "the addons run" /var/log/addons.log');
  return node;
}

try {
  const node = await startNode();
  if (options.keep) {
    const enter = join(temporaryDirectory(cleanup), 'enter');
    const words = quoted([...node.entrance(), 'env', `--chdir=${repositoryRoot}`]);
    writeFileSync(enter, `#!/bin/sh\nexec nsenter ${words} "$@"\n`, { mode: 0o700 });
    console.log(`A shell with helm and kubectl: ${enter} bash`);
    console.log(`A scenario again: ${enter} ${program('run.js').join(' ')} --only sizes`);
  }
  const words = [...node.entrance(), ...program('run.js'), ...process.argv.slice(2)];
  const [code] = await once(spawn('nsenter', words, { stdio: 'inherit' }), 'exit');
  process.exitCode = code ?? 1;
  if (options.keep) {
    console.log(`The node stays until Ctrl-C, or: kill ${process.pid}`);
    await once(process, 'SIGINT');
  }
} finally {
  await end();
}
