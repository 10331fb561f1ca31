/**
 * `npm run test:windows`: packs the package, and runs scenarios.ts with Windows' Node.js under Wine, in a network of its
 * own. KVORUM_WINDOWS_NODE is the directory of `node.exe`; without it, micromamba installs one. Arguments go to that
 * Node.js, such as `--test-name-pattern`. Wine proves nothing about durability or NTFS.
 */
import '../../support/clear-variables.js';
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { Workshop } from '../../package/clone.js';
import { findOnPath } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';

/** Under Wine, Node.js cannot write to a pipe of Linux. */
const SCRIPT = `
  exec >log 2>&1 </dev/null
  ip link set lo up
  wineboot --init
  wine winecfg -v win10
  wine node "$@"
`;
/** Wine's services end with the namespace of processes. */
const NAMESPACES = ['--map-root-user', '--net', '--pid', '--mount-proc', '--kill-child'];

const inWine = (path: string): string => `Z:${resolve(path).replaceAll('/', '\\')}`;

async function installNode(shop: Workshop): Promise<string> {
  assert.ok(findOnPath('micromamba'), 'needs micromamba, or KVORUM_WINDOWS_NODE');
  const directory = join(shop.directory, 'node');
  const words = ['create', '-qy', '-p', directory, '--platform=win-64', '-c', 'conda-forge'];
  // V8 of Node.js 26 cannot reserve its memory under Wine 8.
  await shop.run(shop.directory, 'micromamba', ...words, 'nodejs=22');
  return directory;
}

/** Linux's npm unpacks the package, since that takes many minutes under Wine. */
async function makeProject(shop: Workshop): Promise<string> {
  const project = shop.project('my café');
  const packing = ['pack', '--silent', `--pack-destination=${project}`];
  const archive = (await shop.run(repositoryRoot, 'npm', ...packing)).stdout.trim();
  await shop.run(project, 'npm', 'install', '--offline', '--no-bin-links', `./${archive}`);
  return project;
}

test("the scenarios pass on Windows' Node.js", async (t) => {
  assert.ok(findOnPath('wine'), "needs Debian's wine and wine64");
  const shop = new Workshop(t);
  const { directory } = shop;
  const node = process.env.KVORUM_WINDOWS_NODE ?? (await installNode(shop));
  const project = await makeProject(shop);
  const variables = [
    `PATH=${process.env.PATH}`,
    `HOME=${directory}`,
    `TMPDIR=${directory}`,
    'LANG=C.UTF-8',
    'WINEDEBUG=-all',
    'WINEDLLOVERRIDES=mscoree,mshtml=',
    `WINEPATH=${inWine(node)}`,
  ];
  const scenarios = inWine(join(import.meta.dirname, 'scenarios.js'));
  const words = [
    'sh',
    '-ec',
    SCRIPT,
    'sh',
    '--test-reporter=spec',
    ...process.argv.slice(2),
    scenarios,
  ];
  writeFileSync(join(project, 'log'), '');
  await shop
    .run(project, 'env', '-i', ...variables, 'unshare', ...NAMESPACES, ...words)
    .finally(() => console.log(readFileSync(join(project, 'log'), 'utf8')));
});
