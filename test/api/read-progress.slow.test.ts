import assert from 'node:assert/strict';
import { test } from 'node:test';
import { loadConfig } from '../../src/config/index.js';
import { startServer } from '../../src/embed/index.js';
import { HubStream } from '../../src/mvcc/watch/stream.js';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { startApiServer } from '../kubernetes/support/api-server.js';
import { proxyFor } from '../proxy/support/start-proxy.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient, prefixEnd } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';

async function watchOf(client: EtcdClient, prefix: string, hasleader = 'true') {
  const range = { key: Buffer.from(prefix), rangeEnd: prefixEnd(prefix) };
  const watch = client.watch({ ...range, progressNotify: true }, { metadata: { hasleader } });
  await watch.waitFor('its creation', ({ responses }) => responses.length > 0);
  /** Ends the watch, and returns the revisions of its progress notifications. */
  return async () => {
    watch.send({ cancelRequest: { watchId: 0n } });
    await watch.waitFor('its end', ({ responses }) => responses.at(-1)?.canceled === true);
    return watch.responses.slice(1, -1).map(({ header }) => header?.revision);
  };
}

for (const flags of [[], ['--experimental-grpc-transport=grpc-js']]) {
  test(`only a read of the revision brings progress, and only to its client ${flags}`, async (t) => {
    const { clientAddress } = await startMember(t, { flags });
    const [other, client] = [new EtcdClient(clientAddress), new EtcdClient(clientAddress)];
    for (const each of [other, client]) t.after(() => each.close());
    const [ofOther, ofClient] = [await watchOf(other, '/a/'), await watchOf(client, '/a/')];
    const read = (more = {}) =>
      client.call(KV.methods.range, { key: Buffer.from('/a'), limit: 1, ...more });

    const revision = await client.put('/b', '');
    await read({ limit: 0 });
    await read({ revision });
    await read({ serializable: true });
    await read({ key: Buffer.from('/a/1') });
    await read({ key: Buffer.from('/a/'), rangeEnd: prefixEnd('/a/') });
    await client.put('/a', '');
    await read();
    await client.delete('/a');
    const [{ header }] = await Promise.all([read(), read()]);

    assert.deepEqual([await ofOther(), await ofClient()], [[], [header?.revision]]);
  });
}

test('a watch that does not require a leader gets none, and takes none from an API server', async (t) => {
  const { clientAddress } = await startMember(t);
  const client = new EtcdClient(clientAddress);
  t.after(() => client.close());
  const [ofOther, ofApiServer] = [await watchOf(client, '/a/', ''), await watchOf(client, '/a/')];
  const revision = await client.put('/b', '');
  await client.call(KV.methods.range, { key: Buffer.from('/a'), limit: 1 });
  assert.deepEqual([await ofOther(), await ofApiServer()], [[], [revision]]);
});

for (const way of ['directly', 'through the proxy, with another prefix']) {
  test(`a real API server gets consistent lists even if its requests for progress go unanswered, ${way}`, async (t) => {
    t.mock.method(HubStream.prototype, 'requestProgress', () => {});
    const [clientUrl = '', peerUrl] = (await freePorts(2)).map(
      (port) => `http://127.0.0.1:${port}`,
    );
    const request = await loadConfig(
      [
        `--data-dir=${temporaryDirectory(t)}`,
        `--listen-client-urls=${clientUrl}`,
        `--advertise-client-urls=${clientUrl}`,
        `--listen-peer-urls=${peerUrl}`,
      ],
      {},
    );
    assert.ok('config' in request);
    const server = await startServer(request.config);
    t.after(() => server.stop());
    const proxy = way === 'directly' ? undefined : await proxyFor(t, [new URL(clientUrl).host]);
    const { client } = await startApiServer(t, {
      etcdServers: [proxy ? `http://${proxy.address}` : clientUrl],
      flags: proxy ? ['--etcd-prefix=other/prefix'] : [],
    });
    for (let count = 0; count < 10; count++) {
      await client.create('/api/v1/namespaces', { metadata: { name: `n${count}` } });
      await client.call('GET', '/api/v1/podtemplates');
    }
    const { body } = await client.send('GET', '/metrics');
    assert.deepEqual(body.match(/^\w+consistent_read_total.*"podtemplates".*/gm), [
      'apiserver_watch_cache_consistent_read_total{fallback="false",group="",resource="podtemplates",success="true"} 10',
    ]);
  });
}
