/** The page for emergencies, run to the letter on a machine whose root is a folder and whose systemd is a small script. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { untilSaved } from '../backup/saved.js';
import type { Cleanup } from '../support/cleanup.js';
import { temporaryFolder } from '../support/folders.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { findOnPath, missingProgramNotice } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { sampled } from '../support/size.js';
import { examplesOf, type Step } from './examples.js';
import { Shell } from './shell.js';

const FOLDERS = [
  ...['etc/default', 'mnt/backups/etcd', 'mnt/var/lib/etcd', 'programs'],
  ...['var/lib/etcd', 'var/log/etcd'],
];
const PORTS = ['2379', '2380', '2381'];
/** The moment that the page restores. */
const MOMENT = '2026-12-17T09:30:00Z';

const SETTINGS = `
ETCD_NAME=master1
ETCD_LISTEN_PEER_URLS=http://127.0.0.1:2380
ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:2380
ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379
ETCD_BACKUP_URL=file:///mnt/backups/etcd
ETCD_INITIAL_CLUSTER=master1=http://127.0.0.1:2380`;
const METRICS = '\nETCD_LISTEN_METRICS_URLS=http://127.0.0.1:2381';

const PROGRAMS = {
  chown: '',
  journalctl: '[ "$1" != -u ] || cat "$(dirname "$0")/../log"',
  systemctl: `
cd "$(dirname "$0")/.."
case $1 in
  set-environment) echo "$2" > manager ;;
  stop)
    kill "$(cat pid)"
    while kill -0 "$(cat pid)" 2> /dev/null; do sleep 0.05; done ;;
  start)
    touch manager
    rm -f log
    env $(cat manager etc/default/etcd) ETCD_DATA_DIR="$PWD/var/lib/etcd/default" etcd < /dev/null &> log &
    echo $! > pid
    line='ready to serve client requests'
    [ "$2" != --no-block ] || line='restarting local member'
    until grep -qs "$line" log; do
      kill -0 $! || { cat log; exit 1; }
      sleep 0.05
    done ;;
esac`,
};

interface Machine {
  readonly root: string;
  readonly shell: Shell;
  readonly translate: (text: string) => string;
}

async function createMachine(cleanup: Cleanup): Promise<Machine> {
  const root = temporaryFolder(cleanup);
  for (const folder of FOLDERS) mkdirSync(join(root, folder), { recursive: true });
  const programFolder = join(root, 'programs');
  for (const [name, script] of Object.entries(PROGRAMS)) {
    writeFileSync(join(programFolder, name), `#!/bin/bash\n${script}\n`, { mode: 0o755 });
  }
  const free = await freePorts(PORTS.length);
  const translate = (text: string): string =>
    text
      .replace(/\b23(?:79|80|81)\b/g, (port) => `${free[PORTS.indexOf(port)]}`)
      .replace(/\/(?:etc|mnt|var)\//g, (folder) => root + folder);
  return { root, translate, shell: new Shell(cleanup, { folder: root, programFolder, translate }) };
}

const readPage = (name: string): string => readFileSync(join(repositoryRoot, 'docs', name), 'utf8');
const page = readPage('emergencies.md');

/** The commands below a heading, block by block. */
function blocksOf(heading: string, text = page): (readonly Step[])[] {
  const blocks = examplesOf(text).filter(
    (example) => example.heading === heading && !example.obstacle,
  );
  assert.notEqual(blocks.length, 0, heading);
  return blocks.map(({ steps }) => steps);
}

async function type(shell: Shell, command: string, ...expected: string[]): Promise<void> {
  await shell.run({ command, expected: expected.length === 0 ? undefined : expected });
}

test('when the quorum is lost, a survivor goes on alone with all data', async (context) => {
  const { shell, translate } = await createMachine(context);
  const ports = await freePorts(2);
  const others = ports.map((peerPort, i) => ({ name: `master${i + 2}`, peerPort }));
  const list = others.map(({ name, peerPort }) => `,${name}=http://127.0.0.1:${peerPort}`).join('');
  shell.save({ name: 'etc/default/etcd', text: SETTINGS + list });
  const flags = [translate(`--initial-cluster=master1=http://127.0.0.1:2380${list}`)];
  const [, ...members] = await Promise.all([
    type(shell, 'systemctl start etcd'),
    ...others.map((other) => startMember(context, { ...other, flags })),
  ]);
  await type(shell, 'kvorum put greeting hello', 'OK');
  for (const member of members) await member.kill();

  await type(shell, 'systemctl stop etcd && systemctl start --no-block etcd');
  for (const step of blocksOf('The quorum is lost').flat()) await shell.run(step);
  await type(shell, 'kvorum get greeting --print-value-only', 'hello');
  await type(shell, `grep -c '"plan":"force"' log`, '1');
  await type(shell, 'systemctl stop etcd && systemctl start etcd');
  await type(shell, `grep -c 'is for another occasion' log`, '1');
});

/** Gives the machine the certificates and users of the page about security. */
async function startSecured(shell: Shell): Promise<void> {
  const security = examplesOf(readPage('security.md'));
  const stepsBelow = (heading: string): Step[] =>
    security.filter((example) => example.heading === heading).flatMap(({ steps }) => steps);
  for (const step of [...stepsBelow('TLS'), ...stepsBelow('Users and roles')]) {
    if (!step.command.startsWith('kvorum --name')) await shell.run(step);
    else {
      // The same member as a service.
      const flags = step.command.matchAll(/--([\w-]*(?:-file|-auth))(?: (\w\S*))?/g);
      const variables = [...flags].map(
        ([, name = '', value = 'true']) =>
          `\nETCD_${name.toUpperCase().replaceAll('-', '_')}=${value}`,
      );
      const text = SETTINGS.replaceAll('http:', 'https:') + METRICS + variables.join('');
      shell.save({ name: 'etc/default/etcd', text });
      await type(shell, 'systemctl start etcd');
    }
  }
  await type(shell, 'kvorum auth status', 'Authentication Status: true', '…');
}

async function startPlain(shell: Shell): Promise<void> {
  shell.save({ name: 'etc/default/etcd', text: SETTINGS + METRICS });
  await type(shell, 'systemctl start etcd');
}

async function startWithPassword(shell: Shell): Promise<void> {
  await startPlain(shell);
  await type(shell, 'kvorum user add root:secret && kvorum auth enable');
  await type(shell, 'export ETCDCTL_USER=root:secret');
}

const SETUPS = [
  { name: 'with TLS and users', start: startSecured },
  { name: 'without them', start: startPlain },
  { name: 'with a password', start: startWithPassword },
];

for (const { name, start } of sampled(SETUPS, 3)) {
  const skip = start === startSecured && !findOnPath('openssl') && missingProgramNotice('openssl');
  test(`yesterday’s state comes back, in part and as a whole, ${name}`, {
    skip,
  }, async (context) => {
    const { shell, translate } = await createMachine(context);
    await start(shell);
    await type(shell, 'kvorum put /shop/apples 3', 'OK');
    const metrics = translate('http://127.0.0.1:2381/metrics');
    const isSaved = async (): Promise<boolean> =>
      /^kvorum_backup_behind_seconds 0$/m.test(await (await fetch(metrics)).text());
    // The page about security has written one key before.
    await untilSaved(translate('file:///mnt/backups/etcd'), start === startSecured ? 3 : 2);
    const moment = new Date().toISOString();
    // Times in a backup are exact to 0.1 s.
    await sleep(300);
    await type(shell, 'kvorum put /shop/apples 0', 'OK');
    await type(shell, 'kvorum put /other 0', 'OK');
    while (!(await isSaved())) await sleep(50);
    const text = page.replaceAll(MOMENT, moment);
    const [some = [], all = []] = blocksOf("Yesterday's state", text);
    for (const step of some) await shell.run(step);
    await type(shell, `${some.at(-1)?.command} --yes`);
    await type(shell, 'kvorum get /shop/apples --print-value-only', '3');
    await type(shell, 'kvorum get /other --print-value-only', '0');

    await type(shell, 'kvorum put /shop/apples 0', 'OK');
    for (const step of all) await shell.run(step);
    await type(shell, 'kvorum get / --prefix', '/shop/apples', '3');
  });
}

test('making room leaves the data alone, which goes on in another machine', async (context) => {
  const { root, shell } = await createMachine(context);
  shell.save({ name: 'etc/default/etcd', text: SETTINGS });
  await type(shell, 'systemctl start etcd');
  await type(shell, 'kvorum put greeting hello', 'OK');
  const archive = join(root, 'var/log/etcd/audit-2026-12-17T09-30-00.000.log.gz');
  writeFileSync(archive, '');
  for (const step of blocksOf('The disk is full').flat()) await shell.run(step);
  assert.ok(!existsSync(archive));

  await type(shell, 'systemctl stop etcd');
  await type(shell, 'mv /var/lib/etcd/default /mnt/var/lib/etcd/');
  for (const step of blocksOf('A machine is broken, its disk is not').flat()) await shell.run(step);
  await type(shell, 'systemctl start etcd');
  await type(shell, 'kvorum get greeting --print-value-only', 'hello');
});

test('a lost root password is reset while the member runs', async (context) => {
  const { shell } = await createMachine(context);
  await startWithPassword(shell);
  shell.save({ name: 'new-password', text: 'another' });
  for (const step of blocksOf('The root password is lost').flat()) await shell.run(step);
  await type(shell, 'ETCDCTL_USER=root:another kvorum put greeting hello', 'OK');
});
