import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { type CommandResult, RunningCommand, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

const ETCD = join(repositoryRoot, 'bin', 'etcd');
const OWN_ETCDCTL = join(repositoryRoot, 'bin', 'etcdctl');

test('etcdctl works through both proxies', { timeout: 120_000 }, (t) =>
  useBothProxies(t, OWN_ETCDCTL),
);

test('the stock etcdctl works through both proxies', { timeout: 120_000 }, async (t) => {
  const stock = requireProgram(t, 'etcdctl');
  if (stock !== undefined) await useBothProxies(t, stock);
});

async function useBothProxies(t: TestContext, client: string): Promise<void> {
  const member = await startMember(t);
  const endpoints = `--endpoints=${member.clientUrl}`;
  const proxies = [
    await start(t, ['gateway', 'start', endpoints], 'ready to proxy client requests'),
    await start(t, ['grpc-proxy', 'start', endpoints], 'started gRPC proxy'),
  ];
  for (const proxy of proxies) await useEverything(t, client, [`--endpoints=${proxy}`]);
}

test('the gRPC proxy speaks TLS to both sides', { timeout: 120_000 }, async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const { caFile } = authority;
  const server = authority.issue('server');
  const client = authority.issue('client');
  const nameless = authority.issue('proxy', { isOrganization: true });
  const [port = 0] = await freePorts(1);
  const url = `https://127.0.0.1:${port}`;
  const serverFlags = [
    `--cert-file=${server.certFile}`,
    `--key-file=${server.keyFile}`,
    `--trusted-ca-file=${caFile}`,
  ];
  const urls = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
  await startMember(t, {
    clientPort: port,
    flags: [...urls, ...serverFlags, '--client-cert-auth'],
  });
  const flags = [`--endpoints=${url}`, `--cacert=${caFile}`, ...serverFlags];
  const named = [`--cert=${client.certFile}`, `--key=${client.keyFile}`];
  const refused = await runCommand(ETCD, ['grpc-proxy', 'start', ...flags, ...named]);
  const reason = `cert has non empty Common Name (client): ${client.certFile}\n`;
  assert.ok(refused.stderr.endsWith(reason), refused.stderr);
  const own = [`--cert=${nameless.certFile}`, `--key=${nameless.keyFile}`];
  const proxy = await start(t, ['grpc-proxy', 'start', ...flags, ...own], 'started gRPC proxy');
  const options = [`--endpoints=https://${proxy}`, `--cacert=${caFile}`];
  const got = await runCommand(OWN_ETCDCTL, [...options, ...named, 'put', 'a', '1']);
  assert.equal(got.stdout, 'OK\n', got.stderr);
});

test('the gRPC proxy notices members that hang, without any flag', async () => {
  const { stdout } = await runCommand(ETCD, ['grpc-proxy', 'start', '--help']);
  assert.match(stdout, /--dial-keepalive-time\b.*\b30s\b/);
});

test('what the proxies do not have they refuse with one line', async () => {
  const leasing = ['grpc-proxy', 'start', '--experimental-leasing-prefix=x'];
  const { exitCode, stderr } = await runCommand(ETCD, leasing);
  assert.equal(exitCode, 1);
  assert.match(stderr, /^--experimental-leasing-prefix is not supported: .*\n$/);
});

test('the gRPC proxy refuses a list of revoked certificates if it would ask for none', async () => {
  const words = ['grpc-proxy', 'start', '--listen-addr=127.0.0.1:0', '--client-crl-file=revoked'];
  const { exitCode, stderr } = await runCommand(ETCD, words);
  assert.equal(exitCode, 1);
  assert.match(stderr, /^--client-crl-file needs --trusted-ca-file/);
});

/** Starts a proxy on a free port; resolves to its address when it has written `word`. */
async function start(t: TestContext, words: readonly string[], word: string): Promise<string> {
  const [port = 0] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const process = new RunningCommand(ETCD, [...words, `--listen-addr=${address}`]);
  t.after(async () => {
    process.signal('SIGTERM');
    await process.end();
  });
  await process.waitForError(word);
  return address;
}

/** What people do with etcdctl, each kind of call once. */
async function useEverything(
  t: TestContext,
  client: string,
  options: readonly string[],
): Promise<void> {
  const environment = { ETCDCTL_API: '3' };
  const run = (words: readonly string[], stdin = ''): Promise<CommandResult> =>
    runCommand(client, [...options, ...words], { stdin, environment });
  const expect = async (words: readonly string[], output: string | RegExp, stdin?: string) => {
    const { stdout, stderr } = await run(words, stdin);
    if (typeof output === 'string') assert.equal(stdout, output, stderr);
    else assert.match(stdout, output, stderr);
    return stdout;
  };
  const watch = new RunningCommand(client, [...options, 'watch', 'k', '--rev=1'], environment);
  t.after(() => watch.signal('SIGKILL'));
  await expect(['put', 'k', 'v'], 'OK\n');
  await watch.waitForOutput('PUT\nk\nv\n');
  watch.signal('SIGINT');
  await watch.end();
  await expect(['get', 'k'], 'k\nv\n');
  await expect(['txn'], 'SUCCESS\n\nOK\n', 'value("k") = "v"\n\nput k w\n\n\n\n');
  const granted = await expect(['lease', 'grant', '60'], /granted/);
  const lease = /lease (\w+)/.exec(granted)?.[1] ?? '';
  await expect(['lease', 'keep-alive', '--once', lease], /keepalived/);
  await expect(['lock', 'l', 'echo', 'locked'], 'locked\n');
  await expect(['member', 'list'], /started/);
  await expect(['del', 'k'], '1\n');
  const file = join(temporaryDirectory(t), 'snapshot.db');
  const saved = await run(['snapshot', 'save', file]);
  assert.equal(saved.exitCode, 0, saved.stderr);
}
