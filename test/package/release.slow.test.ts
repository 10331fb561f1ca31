/** The files of a release, made once from what is built, and used without a network. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readFileSync, readlinkSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { GIT_SHA, KVORUM_VERSION } from '../../src/base/version.js';
import { startDemo } from '../cli/demo-run.js';
import { recipeIn } from '../docs/recipes.js';
import { startApiServer } from '../kubernetes/support/api-server.js';
import { TestCa } from '../support/certificates.js';
import { runCommand } from '../support/command.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { programAt, requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { Workshop } from './clone.js';
import { tryOffline } from './installed.js';
import { nodeLicenceSetting, SETTINGS } from './release-scripts.js';

const ARCHITECTURE = process.arch === 'x64' ? 'amd64' : process.arch;
const ARCHIVE = `kvorum-${KVORUM_VERSION}-linux-${ARCHITECTURE}`;
const WITHOUT_NODE = { environment: { PATH: '/nowhere' } };

const changeTimesMs = (): number[] =>
  ['package.json', 'dist/programs/kvorum.cjs'].map(
    (path) => statSync(join(repositoryRoot, path)).mtimeMs,
  );

test('the files of a release', async (t) => {
  const shop = new Workshop(t);
  Object.assign(shop.environment, SETTINGS, nodeLicenceSetting(t), {
    npm_config_offline: 'true',
    KVORUM_COMMIT: GIT_SHA,
  });
  const output = async (program: string, ...args: string[]): Promise<string> =>
    (await shop.run(shop.directory, program, ...args)).stdout;
  const main = join(repositoryRoot, 'scripts/release/main.mjs');
  const release = (...args: string[]) => output(process.execPath, main, '--directory=.', ...args);
  const packed = (name: string): string => join(shop.directory, `${name}-${KVORUM_VERSION}.tgz`);
  const manifestOf = async (name: string) =>
    JSON.parse(await output('tar', '--occurrence', '-xzOf', packed(name), 'package/package.json'));

  const ofAnother = ['KVORUM_COMMIT=1234567', process.execPath, main, '--directory=.', 'packages'];
  await assert.rejects(output('env', ...ofAnother), /of another commit/);

  const before = changeTimesMs();
  await release('packages', 'archive', '--fast');
  assert.deepEqual(changeTimesMs(), before);

  await t.test('npm installs the package without a warning', (t) =>
    tryOffline(t, shop, packed('kvorum')),
  );

  await t.test(
    'kvorum-alone has the same files, no entries for directories, and one program',
    async () => {
      const entries = await shop.entriesOf(packed('kvorum-alone'));
      assert.deepEqual(
        entries.filter((entry) => entry.endsWith('/')),
        [],
      );
      assert.deepEqual(entries, await shop.entriesOf(packed('kvorum')));
      const own = { name: 'kvorum-alone', bin: { kvorum: 'bin/kvorum' } };
      assert.deepEqual(await manifestOf('kvorum-alone'), {
        ...(await manifestOf('kvorum')),
        ...own,
      });
    },
  );

  await t.test('the package names its repository, for provenance, and its commit', async () => {
    const { repository, gitHead = 'unknown' } = await manifestOf('kvorum');
    assert.equal(repository.url, 'git+https://git.example.com/team/kvorum.git');
    assert.equal(gitHead, GIT_SHA);
  });

  await t.test('the chart names the image, and the checksums fit', async (t) => {
    if (requireProgram(t, 'helm') === undefined) return;
    await release('chart', 'checksums');
    const objects = await output('helm', 'template', 'db', packed('kvorum-chart'));
    assert.ok(objects.includes(`image: "${SETTINGS.IMAGE}:${KVORUM_VERSION}"`));
    assert.match(await output('sha256sum', '--check', 'SHA256SUMS'), /^(?:\S+: OK\n){4}$/);
  });

  mkdirSync(join(shop.directory, 'my programs'));
  await output('tar', '-zxf', `${ARCHIVE}.tar.gz`, '-C', 'my programs');
  const top = join(shop.directory, 'my programs', ARCHIVE);

  await t.test('the archive has the licences', () => {
    assert.match(readFileSync(join(top, 'LICENSE'), 'utf8'), /Apache License/);
    assert.match(readFileSync(join(top, 'lib/node/LICENSE'), 'utf8'), /Node\.js is licensed/);
  });

  await t.test('its programs start in their directory, by the PATH and through links', async () => {
    symlinkSync(join('my programs', ARCHIVE, 'etcd'), join(shop.directory, 'a link'));
    symlinkSync(join(shop.directory, 'a link'), join(shop.directory, 'second'));
    for (const start of ['./etcd', 'PATH=$PWD; cd /; etcd', '../../second', '/bin/sh etcd']) {
      const args = ['-c', `cd "$0"; ${start} --version`, top];
      const { stdout, stderr } = await runCommand('/bin/sh', args, WITHOUT_NODE);
      assert.ok(stdout.includes(`Git SHA: ${GIT_SHA}\n`), `${start}: ${stderr}`);
    }
  });

  await t.test('the steps of install.md put its four programs on the PATH', async () => {
    const { unpack, link } = recipeIn('install.md', 'Without Node.js', 'unpack', 'link');
    const root = join(shop.directory, 'root');
    mkdirSync(join(root, 'usr/local/bin'), { recursive: true });
    const steps = `${unpack}\n${link}`
      .replaceAll('sudo ', '')
      .replaceAll(' /', ` ${root}/`)
      .replace('amd64', ARCHITECTURE);
    await output('bash', '-ec', steps);
    const uses = 'etcd --version; etcdctl version; etcdutl version; kvorum version';
    await output('/bin/sh', '-ec', `PATH=${root}/usr/local/bin; ${uses}`);
    assert.ok(statSync(join(root, 'opt/kvorum/deploy/etcd.service')).isFile());
  });

  await t.test('the advice of its demo works without Node.js on the PATH', async (t) => {
    if (requireProgram(t, 'script') === undefined) return;
    const demo = await startDemo(t, shop.directory, `'my programs/${ARCHIVE}/kvorum'`, '/nowhere');
    await demo.followAdvice();
    await demo.end();
  });

  await t.test('a program that was copied out of it says what it lacks', async () => {
    cpSync(join(top, 'etcdctl'), join(shop.directory, 'etcdctl'));
    await assert.rejects(output('./etcdctl', 'version'), /needs the directory lib\/ .*ln -s/);
  });

  await t.test(
    `with its Node.js ${process.version}, it serves kube-apiserver over mutual TLS`,
    (t) => serveApiServer(t, top),
  );
});

test('pack:alone writes no entries for directories', async (t) => {
  const shop = new Workshop(t);
  cpSync(join(repositoryRoot, 'package.json'), join(shop.directory, 'package/package.json'));
  cpSync(join(repositoryRoot, 'bin/kvorum'), join(shop.directory, 'package/bin/kvorum'));
  await shop.run(shop.directory, 'tar', '-czf', 'whole.tgz', 'package');
  const script = join(repositoryRoot, 'scripts/pack-alone.mjs');
  const { stdout } = await shop.run(shop.directory, process.execPath, script, 'whole.tgz');
  assert.deepEqual(await shop.entriesOf(stdout.trim()), [
    'package/bin/kvorum',
    'package/package.json',
  ]);
});

async function serveApiServer(t: TestContext, top: string): Promise<void> {
  if (requireProgram(t, 'kube-apiserver') === undefined) return;
  const authority = TestCa.create(t);
  const { caFile } = authority;
  const own = authority.issue('server');
  const { certFile, keyFile } = authority.issue('api', { names: [], usages: 'clientAuth' });
  const url = `https://127.0.0.1:${(await freePorts(1))[0]}`;
  const member = await startMember(t, {
    ...WITHOUT_NODE,
    program: programAt(join(top, 'etcd')),
    flags: [
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--cert-file=${own.certFile}`,
      `--key-file=${own.keyFile}`,
      `--trusted-ca-file=${caFile}`,
      '--client-cert-auth',
    ],
  });
  assert.equal(readlinkSync(`/proc/${member.pid}/exe`), join(top, 'lib/node/bin/node'));
  assert.equal(readFileSync(`/proc/${member.pid}/comm`, 'utf8'), 'etcd\n');
  const libraries = readFileSync(`/proc/${member.pid}/maps`, 'utf8').match(/\/.*\.(?:so|node)\b/g);
  const isForeign = (path: string) => !path.startsWith(top) && !/^(?:\/usr)?\/lib/.test(path);
  assert.deepEqual(libraries?.filter(isForeign), []);

  const server = await startApiServer(t, {
    etcdServers: [url],
    flags: [`--etcd-cafile=${caFile}`, `--etcd-certfile=${certFile}`, `--etcd-keyfile=${keyFile}`],
  });
  const object = { metadata: { name: 'greeting' }, data: { text: 'hello from the archive' } };
  await server.client.create('/api/v1/namespaces/default/configmaps', object);
  await server.kill();
  const get = [
    'get',
    '/registry/configmaps/default/greeting',
    `--endpoints=${url}`,
    `--cacert=${caFile}`,
  ];
  const etcdctl = (...flags: string[]) =>
    runCommand(join(top, 'etcdctl'), [...get, ...flags], WITHOUT_NODE);
  assert.match(
    (await etcdctl(`--cert=${certFile}`, `--key=${keyFile}`)).stdout,
    /hello from the archive/,
  );
  assert.notEqual((await etcdctl('--command-timeout=1s')).exitCode, 0);
  await member.stop();
  assert.match(member.output, /closed etcd server/);
}
