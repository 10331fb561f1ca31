import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { deflated, recorded } from '../../kubernetes/support/frames.js';
import { CleanupList } from '../../support/cleanup.js';
import { type Store, startStore } from './support.js';

const object = (kind: string, metadata: object, spec: unknown = null) =>
  Buffer.from(JSON.stringify({ apiVersion: 'v1', kind, metadata, spec }));

describe('compressed objects of Kubernetes', () => {
  const cleanup = new CleanupList();
  let store: Store;
  async function put(key: string, value: Buffer): Promise<number> {
    await store.client.call(KV.methods.put, { key: Buffer.from(key), value });
    return store.revision();
  }
  async function printed(line: string, input = ''): Promise<string> {
    const { exitCode, stdout, stderr } = await store.run(line, input);
    assert.equal(exitCode, 0, stderr);
    return stdout + stderr;
  }
  before(async () => {
    store = await startStore(cleanup);
    await put('/registry/namespaces/shop', deflated(object('Namespace', { uid: 'shop' })));
  });
  after(() => cleanup.run());

  it('are shown, and undone as an update', async () => {
    const key = '/registry/controllers/shop/web';
    const version = (generation: number) =>
      deflated(object('ReplicationController', { uid: 'u', generation }, generation));
    const then = await put(key, version(1));
    await put(key, version(2));
    assert.match(await printed(`history ${key} --diff`), /- spec: 1/);
    const report = await printed(`undo --kubernetes-namespace shop --rev ${then} --yes`);
    assert.doesNotMatch(report, /warning/);
    assert.match(await printed(`get ${key} -w yaml`), /generation: 3\n.*spec: 1\n/s);
  });

  it('are imported unchanged, with a warning if no other of their kind is compressed', async () => {
    const [key, { stored }] = ['/registry/pods/shop/web', recorded('Pod')];
    await put(key, stored);
    const file = await store.kvorum(`export --prefix ${key}`);
    await store.client.delete(key);
    assert.match(await printed('import - --yes', file), /warning: 1 key compressed.*1\.38/s);
    assert.deepEqual((await store.client.range(key)).kvs[0]?.value, stored);
  });

  it('are masked, and another doubt does not hide that they need Kubernetes 1.38', async () => {
    const key = '/registry/secrets/shop/db';
    const then = await put(key, recorded('Secret').stored);
    assert.match(await printed(`history ${key} --values`), /\(masked, .*kind: Secret/s);
    await store.client.delete(key);
    assert.match(await printed(`undo ${key} --rev ${then}`), /\(masked, .*encryption.*1\.38/s);
  });

  it('count with their inflated size in a preview', async () => {
    const key = '/registry/configmaps/shop/large';
    const then = await put(key, deflated(object('ConfigMap', {}, 'x'.repeat(1_400_000))));
    await store.client.delete(key);
    assert.match(await printed(`undo ${key} --rev ${then}`), /too large to show: 1.4 MB/);
  });
});
