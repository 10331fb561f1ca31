/** The manual's lines alone, with the programs of an unpacked archive, on machines that are network namespaces. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { GIT_SHA } from '../../src/base/version.js';
import { Workshop } from '../package/clone.js';
import { nodeLicenceSetting, SETTINGS } from '../package/release-scripts.js';
import type { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { IGNORE_DISK } from '../support/findings.js';
import { LanMachine, UNLESS_NAMESPACES } from '../support/lan.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { recipeIn, renewalInHomes, SSH, startInHome, threeMachines } from './recipes.js';

const NUMBERS = [1, 2, 3];
const READY = 'ready to serve client requests';

/** Resolves to the directory with its programs. */
async function unpackArchive(t: TestContext): Promise<string> {
  const shop = new Workshop(t);
  Object.assign(shop.environment, SETTINGS, nodeLicenceSetting(t), {
    npm_config_offline: 'true',
    KVORUM_COMMIT: GIT_SHA,
  });
  const main = join(repositoryRoot, 'scripts/release/main.mjs');
  await shop.run(
    shop.directory,
    process.execPath,
    main,
    '--directory=.',
    'packages',
    'archive',
    '--fast',
  );
  const archive = readdirSync(shop.directory).find((name) => name.endsWith('.tar.gz')) ?? '';
  await shop.run(shop.directory, 'tar', '-zxf', archive);
  return join(shop.directory, archive.replace(/\.tar\.gz$/, ''));
}

test('a first hour on three machines', { skip: UNLESS_NAMESPACES }, async (t) => {
  if (['rsync', 'curl'].some((name) => requireProgram(t, name) === undefined)) return;
  const programs = await unpackArchive(t);
  const homes = temporaryDirectory(t);
  writeFileSync(join(homes, 'ssh'), SSH, { mode: 0o755 });
  const shell = (n: number, script: string): string[] => [
    'env',
    '-i',
    '-C',
    join(homes, `10.0.0.${n}`),
    `PATH=${programs}:/usr/bin:/bin`,
    `RSYNC_RSH=${join(homes, 'ssh')}`,
    'bash',
    '--norc',
    '-ec',
    script,
  ];
  const boot = async (machine: LanMachine, n: number): Promise<LanMachine> => {
    mkdirSync(join(homes, `10.0.0.${n}`));
    await machine.setAddress(`10.0.0.${n}`);
    return machine;
  };
  const own = await boot(await LanMachine.createSwitch(t), 254);
  const machines = await Promise.all(
    [1, 2, 3, 4].map(async (n) => boot(await own.addMachine(), n)),
  );
  const start = async (n: number): Promise<RunningCommand | undefined> => {
    const member = machines[n - 1]?.launch(...shell(n, startInHome(`master${n}`)));
    await member?.waitForError(READY);
    return member;
  };
  const steps = threeMachines();
  const login = steps.check.replace(/\nkvorum .*$/, '');
  const type = (script: string): Promise<string> => own.run(...shell(254, `${login}\n${script}`));

  await t.test('three members start with mutual TLS, and refuse a stranger', async () => {
    await own.run(...shell(254, `${steps.create}\n${steps.copy}`));
    const [first] = await Promise.all(NUMBERS.map(start));
    const status = await own.run(...shell(254, `${steps.check} ${IGNORE_DISK}`));
    assert.match(status, /3 of 3 members/);
    assert.match(status, /No findings/);
    assert.deepEqual(readdirSync(join(homes, '10.0.0.2/certs')), ['master2']);
    const curl = (port: number, flags = ''): Promise<string> =>
      type(`curl -sSf --cacert $ETCDCTL_CACERT ${flags} https://10.0.0.1:${port}/version`);
    const asRoot = '--cert $ETCDCTL_CERT --key $ETCDCTL_KEY';
    assert.match(await curl(2379, asRoot), /etcdserver/);
    await assert.rejects(curl(2380, asRoot), /returned error: 4/);
    for (const port of [2379, 2380]) await assert.rejects(curl(port), /curl: \(\d+\)/);
    await first?.waitForError("client didn't provide a certificate");
  });

  await t.test('a deletion is found and undone', async () => {
    const list = 'kvorum get --prefix /shop/';
    await type('for item in tea jam oil; do kvorum put /shop/$item "fine $item"; done');
    const before = await type(list);
    assert.equal(await type('kvorum del --prefix /shop/'), '3\n');
    const history = await type('kvorum history --prefix /shop/');
    const [, undo] = /3 keys deleted[\s\S]*?(kvorum undo .*)/.exec(history) ?? [];
    assert.ok(undo !== undefined, history);
    const [, confirmation] = /To do this, add: (.*)/.exec(await type(`${undo} 2>&1`)) ?? [];
    await type(`${undo} ${confirmation}`);
    assert.equal(await type(list), before);
  });

  await t.test('a renewal fails no write', async () => {
    const renewal = renewalInHomes();
    const program = join(repositoryRoot, 'dist/test/docs/tls-writer.js');
    const writer = own.launch(...shell(254, `${login}\nexec "${process.execPath}" "${program}"`));
    const serials = new Set<string>();
    const untilAllPresentTheirs = async (): Promise<void> => {
      for (const n of NUMBERS) {
        const file = join(homes, `10.0.0.254/certs/master${n}/tls.crt`);
        const { serialNumber } = new X509Certificate(readFileSync(file));
        await writer.waitForOutput(`https://10.0.0.${n}:2379 ${serialNumber}\n`);
        serials.add(serialNumber);
      }
    };
    await untilAllPresentTheirs();
    for (const flag of ['', '--ca']) {
      await type(`${renewal.renew} ${flag}\n${renewal.copy}`);
      await untilAllPresentTheirs();
    }
    writer.write('', true);
    const { exitCode, stdout, stderr } = await writer.end();
    assert.deepEqual([exitCode, stderr, serials.size], [0, '', 9]);
    const stored = await type('kvorum get --prefix key- --keys-only');
    assert.deepEqual(stored.match(/^key-\S+/gm), stdout.match(/^key-\S+/gm)?.sort());
    t.diagnostic(`${stdout.split('\n').length - 1} writes`);
  });

  await t.test('a machine is replaced', async () => {
    const blocks = recipeIn('cluster.md', 'Replace a machine', 'create', 'remove', 'add');
    const replace = [blocks.create, blocks.remove, blocks.add].join('\n');
    const [old = ''] = /^\w+(?=, started, master3)/m.exec(await type('kvorum member list')) ?? [];
    const output = await type(replace.replace('8e9e05c52164694d', old));
    await type(steps.copy.replace('1 2 3', '4'));
    await start(4);
    const [, id] = /^Member +(\w+) added/m.exec(output) ?? [];
    await type(`kvorum member promote ${id} --wait`);
    const voters = (await type('kvorum member list')).match(/master\d(?=.*false$)/gm);
    assert.deepEqual(voters?.sort(), ['master1', 'master2', 'master4']);
  });
});
