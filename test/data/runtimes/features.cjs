// A user's tests of the features that load more code, start threads or use files in a way of their own.
// test/package/runtimes.full.test.ts runs them under every test runner, and fails on any warning.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { mkdtempSync, readdirSync, readFileSync } = require('node:fs');
const { get } = require('node:https');
const { join, resolve } = require('node:path');
const { text } = require('node:stream/consumers');
const { setTimeout: sleep } = require('node:timers/promises');
const { pathToFileURL } = require('node:url');
const { Etcd3 } = require('etcd3');

const FREE = { kind: 'tcp', text: 'http://127.0.0.1:0', secure: false, address: '127.0.0.1', port: 0 };

const newDirectory = () => mkdtempSync(resolve('data-'));

async function withClient(hosts, use, auth) {
  const client = new Etcd3({ hosts, auth });
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

const write = (url, auth) => withClient(url, (client) => client.put('key').value('value'), auth);
const read = (url) => withClient(url, (client) => client.get('key').string());

/** Lets a server end with the process, except where docs/library.md asks for `stop()`. */
const leave = (etcd) => (process.env.VITEST || process.versions.deno) && etcd.stop();

module.exports = (test, { kvorum, embed, config, clock, logger, random, discovery }) => {
  const start = (flags, dataDir) => kvorum.startServer({ log: 'warn', flags, dataDir });

  test('data is kept', async () => {
    const dataDir = newDirectory();
    const first = await start({}, dataDir);
    await write(first.url);
    await first.stop();
    const second = await start({}, dataDir);
    assert.equal(await read(second.url), 'value');
    await second.stop();
  });

  test('a user logs in', async () => {
    const etcd = await start();
    await withClient(etcd.url, async (client) => {
      await client.role('root').create();
      await (await client.user('root').create('secret')).addRole('root');
      await client.auth.authEnable();
    });
    await write(etcd.url, { username: 'root', password: 'secret' });
    await etcd.reset();
    assert.equal(await read(etcd.url), null);
    await leave(etcd);
  });

  test('keys are counted in the background', async () => {
    const etcd = await start();
    await write(etcd.url);
    const response = await fetch(`${etcd.url}/v3/kvorum/usage`, { method: 'POST', body: '{}' });
    assert.match(await response.text(), /"keys":"1"/);
    await etcd.stop();
  });

  test('TLS is served', async () => {
    const etcd = await start({ 'listen-client-urls': 'https://127.0.0.1:0', 'auto-tls': true });
    const request = get(`${etcd.url}/health`, { rejectUnauthorized: false, agent: false });
    assert.match(await text((await once(request, 'response'))[0]), /"health":"true"/);
    await etcd.stop();
  });

  test('grpc-js finds the protos', async () => {
    const etcd = await start({ 'experimental-grpc-transport': 'grpc-js' });
    await write(etcd.url);
    await etcd.stop();
  });

  test('logs and backups are written', async () => {
    const [logs, backups] = [newDirectory(), newDirectory()];
    const etcd = await start({ 'audit-log': join(logs, 'audit'), 'backup-url': pathToFileURL(backups).href });
    await write(etcd.url);
    while (!readdirSync(backups, { recursive: true }).some((name) => /snapshot-.*\.db$/.test(name))) await sleep(20);
    await etcd.stop();
    assert.match(readFileSync(join(logs, 'audit'), 'utf8'), /"key"/);
  });

  test('a whole configuration serves metrics and the web UI', async () => {
    assert.equal(kvorum.defaultConfig().name, 'default');
    const loaded = await config.loadConfig(['--ui', `--listen-ui-urls=${FREE.text}`], {});
    const own = { dataDir: newDirectory(), listenClientUrls: [FREE], listenPeerUrls: [FREE] };
    const tools = { clock: clock.systemClock, logger: logger.silentLogger, settle: async (same) => same };
    Object.assign(tools, { random: random.systemRandom, resolver: discovery.systemResolver });
    const member = await embed.startServer({ ...loaded.config, ...own }, tools);
    assert.match(await (await fetch(`${member.clientUrls[0]}/metrics`)).text(), /^etcd_server_has_leader 1/m);
    assert.match(await (await fetch(member.pageUrls[0])).text(), /<script/);
    await member.stop();
  });

  test('a start that fails says why', async () => {
    const etcd = await start();
    const port = Number(new URL(etcd.url).port);
    await assert.rejects(kvorum.startServer({ port }), /address already in use/);
    await assert.rejects(start({ 'max-txn-ops': 'many' }), config.StartError);
    await assert.rejects(kvorum.startCluster({ members: 1, flags: { 'max-txn-ops': 'many' } }), /max-txn-ops/);
    await leave(etcd);
  });

  test('a member of a cluster restarts', async () => {
    const cluster = await kvorum.startCluster({ members: 1, log: 'warn' });
    await write(cluster.urls);
    await (await cluster.leader()).restart();
    assert.equal(await read(cluster.urls), 'value');
    await cluster.reset();
    await cluster.stop();
  });
};
