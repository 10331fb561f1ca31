/** The pages for emergencies, run to the letter on machines whose root is a directory and whose systemd is a small script. */
import assert from 'node:assert/strict';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { untilSaved } from '../backup/saved.js';
import type { Cleanup } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { freePorts } from '../support/ports.js';
import { findOnPath, missingProgramNotice } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { sampled, UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import { examplesOf, type Step } from './examples.js';
import { assertOneCluster, type Host, MOMENT, recipeIn, UNDER_SYSTEMD } from './recipes.js';
import { Shell } from './shell.js';

const DIRECTORIES = [
  'etc/default',
  'mnt/backups/etcd',
  'mnt/var/lib/etcd',
  'programs',
  'var/lib/etcd',
  'var/log/etcd',
];
const PORTS = ['2379', '2380', '2381'];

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
  journalctl: '',
  systemctl: `
cd "$(dirname "$0")/.."
runs() { [ -e pid ] && kill -0 "$(cat pid)" 2> /dev/null; }
stop() {
  ! runs || kill "$(cat pid)"
  while runs; do sleep 0.05; done
  rm -f pid
}
start() {
  if ! runs; then
    rm -f log
    (set -a; . etc/default/etcd; ETCD_DATA_DIR="$PWD/var/lib/etcd/default" exec etcd) < /dev/null &> log &
    echo $! > pid
  fi
  until [[ $* = *--no-block* ]] || grep -qs 'ready to serve client requests' log; do
    runs || { cat log; exit 1; }
    sleep 0.05
  done
}
case "$1 $2" in
  stop* | 'disable --now') stop ;;
  start* | 'enable --now') start "$@" ;;
  restart*) stop; start "$@" ;;
  *) exit 1 ;;
esac`,
};

interface Machine extends Host {
  readonly root: string;
  readonly shell: Shell;
  readonly translate: (text: string) => string;
}

async function createMachine(cleanup: Cleanup, name = 'master1'): Promise<Machine> {
  const root = temporaryDirectory(cleanup);
  for (const directory of DIRECTORIES) mkdirSync(join(root, directory), { recursive: true });
  const programDirectory = join(root, 'programs');
  for (const [program, script] of Object.entries(PROGRAMS)) {
    writeFileSync(join(programDirectory, program), `#!/bin/bash\n${script}\n`, { mode: 0o755 });
  }
  const free = await freePorts(PORTS.length);
  const translate = (text: string): string =>
    text
      .replace(/\b23(?:79|80|81)\b/g, (port) => `${free[PORTS.indexOf(port)]}`)
      .replace(/\/(?:etc|mnt|var)\//g, (directory) => root + directory);
  const shell = new Shell(cleanup, { directory: root, programDirectory, translate });
  return {
    name,
    root,
    translate,
    shell,
    peerUrl: translate('http://127.0.0.1:2380'),
    async attempt(script) {
      // `status` would wait for a lost member as long as this shell lets a command take.
      const usual = script.replace(/^kvorum status/, 'env -u ETCDCTL_COMMAND_TIMEOUT $&');
      const { exitCode, output } = await shell.attempt(usual);
      return { exitCode, stdout: output, stderr: '' };
    },
    async run(script) {
      const { exitCode, output } = await shell.attempt(script);
      assert.equal(exitCode, 0, `${name}: ${script}\n${output}`);
      return output;
    },
  };
}

/** Three running members with one backup, which has the key `greeting`. */
async function startCluster(cleanup: Cleanup): Promise<[Machine, Machine, Machine]> {
  const first = await createMachine(cleanup);
  const second = await createMachine(cleanup, 'master2');
  const third = await createMachine(cleanup, 'master3');
  for (const { root } of [second, third]) {
    rmSync(join(root, 'mnt/backups'), { recursive: true });
    symlinkSync(join(first.root, 'mnt/backups'), join(root, 'mnt/backups'));
  }
  const all = [first, second, third];
  const list = all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  for (const { name, shell } of all) {
    const text = `${SETTINGS}\nETCD_NAME=${name}\nETCD_INITIAL_CLUSTER=${list}`;
    shell.save({ name: 'etc/default/etcd', text });
  }
  await Promise.all(all.map((machine) => machine.run('systemctl start etcd')));
  await first.run('kvorum put greeting hello');
  await untilSaved(first.translate('file:///mnt/backups/etcd'), 2);
  return [first, second, third];
}

const LOSE_DISK = 'systemctl stop etcd; rm -r /var/lib/etcd/default';

async function assertRecovered(machines: readonly Machine[]): Promise<void> {
  await assertOneCluster(machines);
  for (const machine of machines) {
    assert.equal(await machine.run('kvorum get "" --prefix'), 'greeting\nhello\n');
  }
}

const readPage = (name: string): string => readFileSync(join(repositoryRoot, 'docs', name), 'utf8');
const examples = ['emergencies.md', 'emergencies-systemd.md'].flatMap((name) =>
  examplesOf(readPage(name)),
);

/** The commands below a heading, block by block. */
function blocksOf(heading: string): (readonly Step[])[] {
  const blocks = examples.filter((example) => example.heading === heading && !example.obstacle);
  assert.notEqual(blocks.length, 0, heading);
  return blocks.map(({ steps }) => steps);
}

async function type(shell: Shell, command: string, ...expected: string[]): Promise<void> {
  await shell.run({ command, expected: expected.length === 0 ? undefined : expected });
}

test('when the quorum is lost, a survivor goes on alone with all data, and the others join it', async (context) => {
  const [first, second, third] = await startCluster(context);
  await second.run(LOSE_DISK);
  await third.run('systemctl stop etcd');
  await first.run('systemctl stop etcd');

  await UNDER_SYSTEMD.force(first);
  await type(first.shell, `grep -c '"plan":"force"' log`, '1');
  await first.run('systemctl restart etcd');
  await type(first.shell, `grep -c 'does not match the end of this log' log`, '1');
  const others = sampled([third, second], 2);
  for (const other of others) await UNDER_SYSTEMD.add(first, other);
  await assertRecovered([first, ...others]);
});

test('a member that has lost its data joins with the settings that it has', {
  skip: UNLESS_FULL,
}, async (context) => {
  const [first, second, third] = await startCluster(context);
  await second.run(LOSE_DISK);
  await UNDER_SYSTEMD.replace(first, second);
  await assertRecovered([first, second, third]);
});

test('three machines are restored to the same moment, with or without their old data', {
  skip: UNLESS_FULL,
}, async (context) => {
  const all = await startCluster(context);
  const [first, second] = all;
  const moment = new Date().toISOString();
  // Times in a backup are exact to 0.1 s.
  await sleep(300);
  await first.run('kvorum put accident yes');
  await untilSaved(first.translate('file:///mnt/backups/etcd'), 3);
  await second.run(LOSE_DISK);

  await UNDER_SYSTEMD.restoreAll(all, moment);
  await assertRecovered(all);
});

test('one machine is restored, and the others join it', { skip: UNLESS_FULL }, async (context) => {
  const [first, second, third] = await startCluster(context);
  await UNDER_SYSTEMD.restoreOne(second, [first, third]);
  for (const other of [first, third]) await UNDER_SYSTEMD.add(second, other);
  await assertRecovered([first, second, third]);
});

/** Restores the third of three members alone from a snapshot. Each side then writes the key `side`. */
async function splitCluster(
  cleanup: Cleanup,
  areOthersDown = false,
): Promise<[Machine, Machine, Machine]> {
  const [first, second, third] = await startCluster(cleanup);
  await third.run('kvorum snapshot save backup.db');
  const down = areOthersDown ? [first, second] : [];
  for (const { run } of down) await run('systemctl stop etcd');
  await third.run(LOSE_DISK);
  await third.run(
    'etcdutl snapshot restore backup.db --data-dir /var/lib/etcd/default --name master3 ' +
      `--initial-cluster master3=${third.peerUrl} --initial-advertise-peer-urls ${third.peerUrl}`,
  );
  await third.run('systemctl start etcd');
  await Promise.all(down.map(({ run }) => run('systemctl start etcd')));
  for (const { name, run } of [first, third]) await run(`kvorum put side ${name}`);
  return [first, second, third];
}

/** Follows what `status` prints beside `asked` for keeping the side of `kept`. */
async function settle(asked: Machine, kept: Machine, unwanted: readonly Machine[]): Promise<void> {
  let output = '';
  let commands: string[] = [];
  await waitUntil(
    () => `a command for each unwanted member in:\n${output}`,
    async () => {
      ({ stdout: output } = await asked.attempt('kvorum status --cluster'));
      const title = new RegExp(`^To keep the data of .*${kept.name}.* \\(timeline \\w+\\):`);
      const steps = output.split('\n\n').find((paragraph) => title.test(paragraph));
      commands = steps?.match(/^kvorum .*/gm) ?? [];
      return commands.length === unwanted.length;
    },
  );
  for (const machine of unwanted) await machine.run('systemctl disable --now etcd');
  for (const machine of unwanted) {
    const command = commands.find((each) => each.includes(machine.peerUrl)) ?? assert.fail(output);
    const repeated = `until ${command} &> printed; do grep -q 'unhealthy cluster' printed || exit 1; sleep 5; done`;
    // Each script runs in its own subshell, so a later one cannot `wait` for this one.
    await kept.run(`: > printed; rm -f settled; (${repeated}; touch settled) &`);
    const printed = join(kept.root, 'printed');
    const read = (): string => readFileSync(printed, 'utf8');
    await waitUntil(read, () => read().includes('ETCD_INITIAL_CLUSTER_STATE'));
    const settings = read().match(/^ETCD_.*/gm) ?? [];
    appendFileSync(join(machine.root, 'etc/default/etcd'), `\n${settings.join('\n')}\n`);
    await machine.run(
      'mv /var/lib/etcd/default /var/lib/etcd/before && systemctl enable --now etcd',
    );
    await waitUntil(read, () => existsSync(join(kept.root, 'settled')));
  }
}

async function assertKept(kept: Machine, machines: readonly Machine[]): Promise<void> {
  await assertOneCluster(machines);
  for (const { run } of machines)
    assert.equal(await run('kvorum get side'), `side\n${kept.name}\n`);
  assert.doesNotMatch(
    await kept.run('kvorum status --cluster'),
    /To keep|other_history|different_clusters/,
  );
}

test('of two timelines, the printed steps keep that of the majority', async (context) => {
  const [first, second, third] = await splitCluster(context);
  await settle(first, first, [third]);
  await assertKept(first, [first, second, third]);
});

test('of two timelines, the printed steps keep the restored one', {
  skip: UNLESS_FULL,
}, async (context) => {
  const [first, second, third] = await splitCluster(context);
  await settle(first, third, [first, second]);
  await assertKept(third, [first, second, third]);
});

test('the printed steps keep a majority that has gone on from old copies of its disks', {
  skip: UNLESS_FULL,
}, async (context) => {
  const all = await startCluster(context);
  const [first, second, third] = all;
  const onEach = (machines: readonly Machine[], script: string) =>
    Promise.all(machines.map(({ run }) => run(script)));
  await onEach([first, second], 'systemctl stop etcd; cp -a /var/lib/etcd/default copy');
  await onEach([first, second], 'systemctl start etcd');
  await third.run(`kvorum put side ${third.name}`);
  await onEach(all, 'systemctl stop etcd');
  await onEach(
    [first, second],
    `${LOSE_DISK}; mv copy /var/lib/etcd/default; systemctl start etcd`,
  );
  await first.run(`kvorum put side ${first.name}`);
  await third.run('systemctl start --no-block etcd');
  await settle(first, first, [third]);
  await assertKept(first, all);
});

for (const side of ['old majority', 'restored member'])
  test(`an old majority returns beside a restore: both report it, and the steps keep the ${side}`, {
    skip: UNLESS_FULL,
  }, async (context) => {
    const all = await splitCluster(context, true);
    const [first, second, third] = all;
    for (const { name, attempt } of all)
      await waitUntil(`a critical finding at ${name}`, async () => {
        const { exitCode, stdout } = await attempt('kvorum status --check');
        return exitCode === 2 && stdout.includes('CRITICAL other_history');
      });
    const kept = side === 'old majority' ? first : third;
    await settle(first, kept, kept === first ? [third] : [first, second]);
    await assertKept(kept, all);
  });

/** Gives the machine the certificates and users of the page about security. */
async function startSecured(shell: Shell): Promise<void> {
  const security = examplesOf(readPage('security.md'));
  const stepsBelow = (heading: string): Step[] =>
    security.filter((example) => example.heading === heading).flatMap(({ steps }) => steps);
  for (const step of [...stepsBelow('TLS'), ...stepsBelow('Users and roles')]) {
    if (!step.command.includes('etcd.env')) await shell.run(step);
    else {
      // The same member as a service.
      const text = `${SETTINGS.replaceAll('http:', 'https:')}${METRICS}\n`;
      shell.save({ name: 'etc/default/etcd', text });
      await type(shell, "grep -E '_FILE=|_AUTH=' certs/m1/etcd.env >> /etc/default/etcd");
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
  await type(shell, 'export ETCDCTL_USER=root:secret ETCDCTL_DIAL_TIMEOUT=20s');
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
    const machine = await createMachine(context);
    const { shell, translate } = machine;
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
    const steps = recipeIn('emergencies.md', "Yesterday's state", 'list', 'undo');
    const undo = steps.undo.replace(MOMENT, moment);
    for (const command of [steps.list, undo, `${undo} --yes`]) await type(shell, command);
    await type(shell, 'kvorum get /shop/apples --print-value-only', '3');
    await type(shell, 'kvorum get /other --print-value-only', '0');

    await type(shell, 'kvorum put /shop/apples 0', 'OK');
    await UNDER_SYSTEMD.restoreAll([machine], moment);
    await type(shell, 'kvorum get / --prefix', '/shop/apples', '3');
  });
}

test('making space leaves the data alone, which goes on in another machine', async (context) => {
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
