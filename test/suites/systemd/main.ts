/**
 * deploy/etcd.service under a real systemd, with the commands of docs/tutorial.md, docs/install.md and
 * docs/emergencies-systemd.md.
 * docs/testing.md lists what it needs.
 *
 *   npm run suite systemd
 *   npm run suite systemd -- --base <directory>   keeps base images there, not in ~/.cache/kvorum-images
 */
import '../../support/clear-variables.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { parseArgs } from 'node:util';
import { examplesOf } from '../../docs/examples.js';
import {
  assertOneCluster,
  type Host,
  recipeIn,
  threeMachines,
  UNDER_SYSTEMD,
} from '../../docs/recipes.js';
import { CleanupList } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { findOnPath } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';
import { run } from '../image/host.js';
import { Machine, ownCgroup } from './machine.js';
import { makeRoot } from './root.js';
import { addOperatorsFiles, describeTutorial, TUTORIAL_PROGRAMS } from './tutorial.js';

const { values: options } = parseArgs({ options: { base: { type: 'string' } } });
const obstacles = [
  ...(process.getuid?.() === 0 ? [] : ['it needs root']),
  ...(ownCgroup() === undefined ? ['it needs cgroup v2, alone or beside v1'] : []),
  ...['debootstrap', 'ip', 'unshare', 'nsenter', ...TUTORIAL_PROGRAMS].flatMap((name) =>
    findOnPath(name) ? [] : `${name} is not on PATH`,
  ),
];
if (obstacles.length > 0) throw new Error(`this test cannot run here: ${obstacles.join('; ')}`);

/** Ends the machines, also at Ctrl-C: their cgroups would stay. */
const cleanup = new CleanupList();
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => void cleanup.run().finally(() => process.exit(1)));
}
const root = join(temporaryDirectory(cleanup), 'root');
before(() => {
  makeRoot(options.base ?? join(homedir(), '.cache', 'kvorum-images'), root);
  addOperatorsFiles(root);
});
after(() => cleanup.run());

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');

/** The commands of a block below a heading of the manual. */
function guide(page: string, heading: string, position = 0): string {
  const blocks = examplesOf(read(`docs/${page}.md`)).filter((each) => each.heading === heading);
  const block = blocks[position];
  assert.ok(block, `${page}.md has no such block below "${heading}"`);
  return block.steps.map(({ command }) => command).join('\n');
}

const INSTALL = guide('install', 'As a service');
const UNITS = '/etc/systemd/system';
const GET = 'kvorum get greeting --print-value-only';
const show = (property: string, unit = 'etcd'): string =>
  `systemctl show --value -p ${property} ${unit}`;
const write = (path: string, lines: readonly string[]): string =>
  `install -D -m 644 /dev/null ${path}; cat > ${path} <<'END'\n${lines.join('\n')}\nEND`;
const settings = (...lines: string[]): string => write('/etc/default/etcd', lines);
/** What `systemctl edit etcd` does. */
const edit = (...lines: string[]): string =>
  `${write(`${UNITS}/etcd.service.d/override.conf`, lines)}\nsystemctl daemon-reload`;

describeTutorial(cleanup, root);

describe('a fresh machine', () => {
  const machine = new Machine(cleanup, root, 'fresh');
  before(() => machine.boot());
  after(() => machine.cutPower());

  test('serves when the lines of the guide have ended, and after an upgrade', async () => {
    await machine.run(`${INSTALL}\nkvorum put greeting hello`);
    await machine.run(guide('install', 'Upgrade'));
    assert.equal(await machine.run(GET), 'hello');
    assert.doesNotMatch(await machine.run('journalctl -u etcd'), /"advice"/);
  });

  test('stops in order at a shutdown, and serves after the boot', async () => {
    const stops = 'journalctl -u etcd | grep -c "closed etcd server"';
    const count = Number(await machine.run(stops));
    await machine.shutDown();
    await machine.boot();
    await machine.until('systemctl is-active etcd');
    assert.equal(await machine.run(`${stops}; ${GET}`), `${count + 1}\nhello`);
  });

  test('harmless signals and a refused reload leave the process alone', async () => {
    const pid = await machine.run(show('MainPID'));
    await machine.run('for name in HUP USR1 USR2 PIPE ALRM; do systemctl kill -s $name etcd; done');
    assert.match((await machine.attempt('systemctl reload etcd')).stderr, /not applicable/);
    assert.equal(await machine.run(`${GET}; ${show('MainPID')}`), `hello\n${pid}`);
  });

  for (const signal of ['QUIT', 'KILL']) {
    test(`the member comes back after ${signal}`, async () => {
      const pid = await machine.run(`${show('MainPID')}; systemctl kill -s ${signal} etcd`);
      await machine.until(`[ $(${show('MainPID')}) != ${pid} ] && systemctl is-active etcd`);
    });
  }

  test('and after a HUP that arrives before Node.js can ignore it', async () => {
    await machine.run(`systemctl stop etcd; systemctl start --no-block etcd
      until systemctl kill --kill-who=main -s HUP etcd; do :; done`);
    await machine.until('systemctl is-active etcd');
  });

  test('TERM stops it for good', async () => {
    await machine.run('systemctl kill etcd');
    await machine.until(`[ $(${show('ActiveState')}) = inactive ]`);
  });

  /** A setting, its directory, and a command that succeeds once the member uses it. */
  const ELSEWHERE = [
    ['DATA_DIR=/srv/data', '/srv/data', 'ls member'],
    ['DATA_DIR=/home/anna/data', '/home/anna/data', 'ls member'],
    ['DATA_DIR=/var/tmp/data', '/var/tmp/data', 'ls member'],
    ['WAL_DIR=/srv/wal', '/srv/wal', 'ls *.wal'],
    ['BACKUP_URL=file:///mnt/backups', '/mnt/backups', 'ls *'],
    ['LOG_OUTPUTS=/srv/log/etcd.log', '/srv/log', 'test -s etcd.log'],
    ['AUDIT_LOG=/srv/audit/log', '/srv/audit', 'grep greeting log'],
    ['LISTEN_METRICS_URLS=unix:///run/etcd/metrics', '/run/etcd', 'test -S metrics'],
    ['CONFIG_FILE=/home/anna/etcd.yaml', '/var/lib/etcd/configured', 'ls member'],
  ];
  for (const [setting, directory, check] of ELSEWHERE) {
    test(`ETCD_${setting} works after the printed advice`, async () => {
      await machine.run(`systemctl stop etcd; systemctl reset-failed; rm -rf /var/lib/etcd/*
        ${write('/home/anna/etcd.yaml', ['data-dir: /var/lib/etcd/configured'])}
        ${settings(`ETCD_${setting}`)}\n${edit()}
        journalctl --sync; journalctl --rotate --vacuum-time=1us; systemctl start --no-block etcd`);
      const lastAdvice = `journalctl -u etcd -o cat | tac | grep -m 1 '"advice"'`;
      await machine.until(lastAdvice);
      const { advice } = JSON.parse(await machine.run(lastAdvice));
      const lines = [...advice.matchAll(/`(\[Service\]|\w+=.*?)`/g)].map(([, line]) => line);
      await machine.run(`systemctl stop etcd; install -d -o etcd ${directory}\n${edit(...lines)}
        systemctl start etcd; kvorum put greeting hello`);
      await machine.until(`cd ${directory}; ${check}`);
      const log = await machine.run(`journalctl _SYSTEMD_INVOCATION_ID=$(${show('InvocationID')})`);
      assert.doesNotMatch(log, /"advice"/);
    });
  }

  test('a new member does not serve from a directory that is emptied at each stop', async () => {
    await machine.run(`${settings('ETCD_DATA_DIR=/tmp/data')}\n${edit()}
      systemctl reset-failed; ! systemctl restart etcd`);
    await machine.until('journalctl -u etcd | grep "would lose its data.*PrivateTmp=false"');
    await machine.run('systemctl stop etcd; systemctl reset-failed');
  });

  test('a certificate in a home directory gets advice, too', async () => {
    const files = ['ETCD_CERT_FILE=/home/anna/m1.crt', 'ETCD_KEY_FILE=/home/anna/m1.key'];
    const urls = ['LISTEN', 'ADVERTISE'].map(
      (use) => `ETCD_${use}_CLIENT_URLS=https://127.0.0.1:2379`,
    );
    await machine.run(
      `${settings(...files, ...urls)}\n${edit()}; systemctl restart --no-block etcd`,
    );
    await machine.until('journalctl -u etcd | grep "m1.* is hidden.*ProtectHome=read-only"');
  });
});

describe("a machine on which Debian's etcd runs", () => {
  const machine = new Machine(cleanup, root, 'debian');
  const url = 'http://127.0.0.1:4001';
  const assertKvorumServes = async (): Promise<void> => {
    assert.match(await machine.run(`ps -o args= $(${show('MainPID')})`), /\/usr\/local\/bin\/etcd/);
    assert.equal(await machine.run(`${GET} --endpoints=${url}`), 'hello');
  };
  before(async () => {
    await machine.boot();
    const body = JSON.stringify({ key: btoa('greeting'), value: btoa('hello') });
    // Saved on Windows: systemd takes that, so the same file has to go on working.
    const line = `DAEMON_ARGS="--listen-client-urls ${url} --advertise-client-urls='${url}'"\r`;
    await machine.run(`apt-get install -y --no-install-recommends etcd-server
      ${settings(line)}
      systemctl restart etcd
      node -e 'fetch("${url}/v3/kv/put", { method: "POST", body: process.argv[1] })' '${body}'`);
  });
  after(() => machine.cutPower());

  test('the guide puts kvorum in its place, with its data, DAEMON_ARGS and alias', async () => {
    await machine.run(INSTALL);
    await assertKvorumServes();
    assert.equal(await machine.run(show('FragmentPath', 'etcd2')), `${UNITS}/etcd.service`);
  });

  test('an upgrade of the package restarts kvorum', async () => {
    await machine.run('apt-get install -y --reinstall etcd-server');
    await assertKvorumServes();
  });

  test('the hold keeps a script from purging it', async () => {
    await machine.run(guide('install', "Over Debian's etcd"));
    assert.match((await machine.attempt('apt-get purge -y etcd-server')).stderr, /Held packages/);
    await assertKvorumServes();
  });

  test('the way back leads to etcd, with the data', async () => {
    await machine.run(guide('install', "Over Debian's etcd", 1));
    assert.match(await machine.run(`ps -o args= $(${show('MainPID')})`), /^\/usr\/bin\/etcd/);
    assert.equal(await machine.run(`${GET} --endpoints=${url}`), 'hello');
  });

  test('as the guide warns, a removal stops kvorum and a purge deletes its data', async () => {
    await machine.run(`${INSTALL}\napt-get remove -y etcd-server`);
    assert.equal(await machine.run(show('ActiveState')), 'inactive');
    await machine.run('systemctl start etcd');
    await assertKvorumServes();
    await machine.run('apt-get purge -y etcd-server; test ! -e /var/lib/etcd');
  });
});

const first = new Machine(cleanup, root, 'master1');
const second = new Machine(cleanup, root, 'master2');
const third = new Machine(cleanup, root, 'master3');
const all = [first, second, third];

const BY_HAND = threeMachines();

/**
 * Boots the three with the settings that `certs create` writes, but without TLS: the commands for
 * recoveries have no flags for it. The first has a cable to each other.
 */
async function bootThree(): Promise<void> {
  const directory = temporaryDirectory(cleanup);
  run('sh', ['-c', `cd "$0"; "$1"/${BY_HAND.create}`, directory, join(repositoryRoot, 'bin')]);
  for (const [index, machine] of all.entries()) {
    const lines = readFileSync(join(directory, 'certs', machine.name, 'etcd.env'), 'utf8')
      .replaceAll('https:', 'http:')
      .split('\n');
    await machine.boot();
    await machine.setAddress(`10.0.0.${index + 1}`);
    await machine.run(settings(...lines.filter((line) => !/_CERT_|_FILE=/.test(line))));
    if (machine !== first) await first.connect(machine);
  }
}

const hostOf = (machine: Machine): Host => ({
  name: machine.name,
  peerUrl: `http://10.0.0.${machine.name.at(-1)}:2380`,
  attempt: (script) => machine.attempt(script),
  run: (script) => machine.run(script),
});

describe('three machines', () => {
  after(() => Promise.all(all.map((machine) => machine.cutPower())));
  before(async () => {
    await bootThree();
    const client = ['[Unit]', 'After=etcd.service', '[Service]', 'ExecStart=sleep infinity'];
    await first.run(write(`${UNITS}/client.service`, client));
  });

  test('the first tells that it waits, and the three found a cluster', async () => {
    const lines = INSTALL.split('\n');
    const start = lines.pop() ?? '';
    await Promise.all(all.map((machine) => machine.run(lines.join('\n'))));
    const others = async (): Promise<void> => {
      await first.until('systemctl status etcd | grep "Status:.*waiting for other members"');
      await Promise.all([second.run(start), third.run(start)]);
    };
    await Promise.all([first.run(start), others()]);
    await third.run('kvorum put greeting hello; kvorum endpoint health --cluster');
    assert.equal(await first.run(GET), 'hello');
  });

  test('a boot without a quorum reaches multi-user.target, and the status tells why etcd waits', async () => {
    await Promise.all(all.map((machine) => machine.shutDown()));
    await first.boot();
    await first.until('systemctl is-active multi-user.target');
    await first.until('systemctl status etcd | grep "Status:.*waiting for a quorum"');
  });

  test('a unit after etcd waits until the quorum is back, and a HUP meanwhile does nothing', async () => {
    await first.run('systemctl start --no-block client; systemctl kill -s HUP etcd');
    await second.boot();
    assert.equal(await first.run(show('ActiveState', 'client')), 'inactive');
    await first.connect(second);
    await first.until('systemctl is-active client');
    assert.equal(
      await first.run(`${GET}; ${show('NRestarts')}; ${show('StatusText')}`),
      'hello\n0',
    );
  });

  test('JobRunningTimeoutSec= ends the wait of other units, but not the member', async () => {
    await second.cutPower();
    await first.run(
      `${edit('[Unit]', 'JobRunningTimeoutSec=2s')}\nsystemctl add-wants multi-user.target client`,
    );
    await first.shutDown();
    await first.boot();
    await first.until('systemctl is-active client && systemctl is-active multi-user.target');
    assert.equal(await first.run(`${show('SubState')}\n${edit()}`), 'start');
  });

  test('the survivor of a lost quorum goes on alone, also after a boot', async () => {
    await UNDER_SYSTEMD.force(hostOf(first));
    await first.shutDown();
    await first.boot();
    await first.until('systemctl is-active etcd');
    assert.equal(await first.run(`kvorum put alone yes; ${GET}`), 'OK\nhello');
  });
});

describe('the same three, set up by hand with TLS', () => {
  const renewal = recipeIn('cluster.md', 'Renew the certificates', 'renew', 'copy');
  const check = `${BY_HAND.check} --check --ignore=disk_slow,disk_low`;
  after(() => Promise.all(all.map((machine) => machine.cutPower())));
  before(async () => {
    await bootThree();
    const key = await first.run(`mkdir -p .ssh; echo StrictHostKeyChecking no > .ssh/config
      ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub`);
    for (const machine of all) {
      await machine.run(`mkdir -p .ssh; echo '${key}' > .ssh/authorized_keys; systemctl start ssh`);
    }
  });

  test('form a cluster that is closed', async () => {
    for (const machine of all) await machine.run('systemctl stop etcd; rm -r /var/lib/etcd/*');
    await first.run(`${BY_HAND.create}\n${BY_HAND.copy}`);
    await Promise.all(
      all.map((machine) => machine.run(`cd certs/${machine.name}\n${BY_HAND.service}`)),
    );
    await first.until(check);
    assert.doesNotMatch(await first.run(check), /open_to_network/);
    const stranger = 'kvorum get a --endpoints=https://10.0.0.2:2379 --cacert=certs/ca.crt';
    assert.notEqual((await first.attempt(stranger)).exitCode, 0);
  });

  test('take renewed certificates without a restart', async () => {
    const pid = await second.run(show('MainPID'));
    await first.run(`${renewal.renew}\n${renewal.copy}`);
    const script = `const read = (name) => fs.readFileSync("certs/" + name);
      const files = { ca: read("ca.crt"), cert: read("root/tls.crt"), key: read("root/tls.key") };
      const renewed = new (require("crypto").X509Certificate)(read("master2/tls.crt")).serialNumber;
      const socket = tls.connect(2379, "10.0.0.2", files, () =>
        process.exit(socket.getPeerX509Certificate().serialNumber === renewed ? 0 : 1));`;
    await first.until(`node -e '${script}'`);
    await first.run(check);
    assert.equal(await second.run(show('MainPID')), pid);
  });
});

describe('the same three lose disks, while systemd keeps starting their members', () => {
  const keys: string[] = [];
  before(async () => {
    await bootThree();
    // A new cluster. The package is installed already, which has taken minutes.
    for (const machine of all) await machine.run('systemctl stop etcd; rm -r /var/lib/etcd/*');
    await Promise.all(all.map((machine) => machine.run('systemctl start etcd')));
    await putKey('1-founded');
  });

  async function putKey(key: string): Promise<void> {
    await first.run(`kvorum put ${key} yes --command-timeout=60s`);
    keys.push(key);
  }

  /** All are one cluster with all keys, and start at a boot. Then it gets another key. */
  async function assertRecovered(key: string): Promise<void> {
    await assertOneCluster(all.map(hostOf));
    for (const machine of all) {
      const stored = await machine.run('kvorum get "" --prefix --keys-only');
      assert.deepEqual(stored.split(/\n+/), keys);
      await machine.run('systemctl is-enabled etcd');
    }
    await putKey(key);
  }

  /** Returns when systemd has started the members again, and each has told that it does not serve. */
  async function loseDisks(...machines: Machine[]): Promise<void> {
    const signal = (name: string): string => `systemctl kill -s ${name} etcd`;
    const forget = 'journalctl --sync; journalctl --rotate --vacuum-time=1us';
    for (const machine of machines) {
      await machine.run(`${signal('STOP')}; rm -r /var/lib/etcd/default; ${forget}`);
    }
    await Promise.all(machines.map((machine) => machine.run(signal('KILL'))));
    for (const machine of machines) {
      await machine.until(
        `journalctl -u etcd | grep -E '"plan":"(wait|refuse)"|Failed with result .exit-code'`,
      );
    }
    await assertNeverServed(...machines);
  }

  async function assertNeverServed(...machines: Machine[]): Promise<void> {
    for (const machine of machines) {
      assert.doesNotMatch(await machine.run('journalctl -u etcd'), /ready to serve client/);
    }
  }

  /** The second or third machine, which reboots after each step that the operator does on it. */
  const rebooting = (machine: Machine): Host => ({
    ...hostOf(machine),
    async run(script) {
      const output = await machine.run(script);
      await machine.shutDown();
      await machine.boot();
      await first.connect(machine);
      return output;
    },
  });

  test('after one lost disk, the member is replaced and joins with the settings that it has', async () => {
    await loseDisks(second);
    await UNDER_SYSTEMD.replace(hostOf(first), hostOf(second));
    await assertRecovered('2-replaced');
  });

  test('everything is restored, though a machine reboots after each step', async () => {
    // Each machine has a directory of its own. Only the first member saves, and the others get a copy.
    const backups = '/mnt/backups/etcd';
    await first.run(`install -d -o etcd ${backups}
      ${edit('[Service]', `ReadWritePaths=${backups}`, `Environment=ETCD_BACKUP_URL=file://${backups}`)}
      systemctl restart etcd`);
    await putKey('3-saved');
    const saved = `etcdutl backup restore file://${backups} --revision=${keys.length + 1}`;
    await first.until(`${saved} --data-dir=$(mktemp -d)`);
    await first.run('systemctl stop etcd');
    const copy = await first.run(`tar -C /mnt -cz backups | base64`);
    for (const machine of [second, third]) {
      await machine.run(`base64 -d <<< '${copy}' | tar -C /mnt -xz`);
    }
    await second.run('kvorum put accident yes --command-timeout=60s');

    await UNDER_SYSTEMD.restoreAll([hostOf(first), hostOf(second), rebooting(third)]);
    await assertRecovered('4-restored');
  });

  test('after two lost disks, the two found nothing, and the survivor takes them back', async () => {
    await loseDisks(second, third);
    // Without the survivor, they would be a majority of their --initial-cluster.
    await first.run('systemctl stop etcd');
    for (const machine of [second, third]) await machine.run('systemctl restart --no-block etcd');
    for (const machine of [second, third]) {
      const thisRun = `journalctl _SYSTEMD_INVOCATION_ID=$(${show('InvocationID')})`;
      await machine.until(`${thisRun} | grep -E '"plan":"wait"|ready to serve client'`);
    }
    await UNDER_SYSTEMD.force(hostOf(first));
    await assertNeverServed(second, third);

    await UNDER_SYSTEMD.add(hostOf(first), hostOf(second));
    await UNDER_SYSTEMD.add(hostOf(first), rebooting(third));
    await assertRecovered('5-forced');
  });

  test('their member lists differ now, so one machine is restored, and the others join it', async () => {
    const revision = await first.run(`kvorum get any -w fields | sed -n 's/^"Revision" : //p'`);
    await first.until(
      `etcdutl backup restore file:///mnt/backups/etcd --revision=${revision} --data-dir=$(mktemp -d)`,
    );
    await UNDER_SYSTEMD.restoreOne(hostOf(first), [hostOf(second), hostOf(third)]);
    for (const machine of [second, third]) await UNDER_SYSTEMD.add(hostOf(first), hostOf(machine));
    await assertRecovered('6-restored');
  });
});
