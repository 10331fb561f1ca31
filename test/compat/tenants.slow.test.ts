/** How programs divide one cluster among several users, with the requests that they send. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Permission_Type as Type } from '../../src/proto/generated/authpb.js';
import { Auth, KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient, prefixEnd } from '../support/etcd-client.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';

/** A member that knows its clients by their certificates, and makes connections for them. */
async function startWithCertificates(t: TestContext) {
  const authority = TestCa.create(t);
  const { certFile, keyFile } = authority.issue('server');
  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  const address = `127.0.0.1:${clientPort}`;
  const member = new Member({
    clientPort,
    peerPort,
    dataDirectory: join(temporaryDirectory(t), 'data'),
    flags: [
      '--client-cert-auth',
      `--trusted-ca-file=${authority.caFile}`,
      `--cert-file=${certFile}`,
      `--key-file=${keyFile}`,
      `--listen-client-urls=https://${address}`,
      `--advertise-client-urls=https://${address}`,
    ],
  });
  t.after(() => member.kill());
  await member.start();
  const trusted = readFileSync(authority.caFile);
  return (commonName: string): EtcdClient => {
    const files = authority.issue(commonName);
    const certificate = {
      key: readFileSync(files.keyFile),
      certificate: readFileSync(files.certFile),
    };
    const client = new EtcdClient(address, trusted, certificate);
    t.after(() => client.close());
    return client;
  };
}

const DENIED = /permission denied/;

test('a Cilium cluster mesh: users without passwords, known by their certificates', async (t) => {
  if (!requireOpenssl(t)) return;
  const connect = await startWithCertificates(t);
  const first = connect('anybody');
  const { methods } = Auth;
  const addUser = async (name: string, role: string): Promise<void> => {
    await first.call(methods.userAdd, { name, options: { noPassword: true } });
    if (role !== 'root') await first.call(methods.roleAdd, { name: role });
    await first.call(methods.userGrantRole, { user: name, role });
  };
  const grant = async (name: string, permType: Type, key: string, end: string | Buffer) => {
    const perm = { permType, key: Buffer.from(key), rangeEnd: Buffer.from(end) };
    await first.call(methods.roleGrantPermission, { name, perm });
  };
  // The role root has no record of its own.
  await addUser('root', 'root');
  await addUser('admin-east', 'root');
  await addUser('externalworkload', 'externalworkload');
  await grant('externalworkload', Type.READ, '\0', '\0');
  for (const prefix of ['cilium/state/noderegister/v1/', 'cilium/.initlock/']) {
    await grant('externalworkload', Type.READWRITE, prefix, prefixEnd(prefix));
  }
  await addUser('remote', 'remote');
  for (const prefix of ['cilium/.heartbeat', 'cilium/state/', 'cilium/synced/east/']) {
    await grant('remote', Type.READ, prefix, prefixEnd(prefix));
  }
  await grant('remote', Type.READ, 'cilium/cluster-config/east', '');
  await first.call(methods.authEnable, {});

  // Whoever has a certificate, and is no user, may still ask how the member is.
  await first.call(Maintenance.methods.status, {});
  await assert.rejects(first.get('cilium/.heartbeat'), DENIED);
  const admin = connect('admin-east');
  for (const key of [
    'cilium/.heartbeat',
    'cilium/state/nodes/v1/a',
    'cilium/cluster-config/west',
  ]) {
    await admin.put(key, 'value');
  }
  const remote = connect('remote');
  assert.equal((await remote.range('cilium/state/')).count, 1);
  assert.ok((await remote.get('cilium/.heartbeat')) !== undefined);
  await assert.rejects(remote.get('cilium/cluster-config/west'), DENIED);
  await assert.rejects(remote.range('cilium/'), DENIED);
  await assert.rejects(remote.put('cilium/state/nodes/v1/a', 'mine'), DENIED);
  const watch = remote.watch({
    key: Buffer.from('cilium/state/'),
    rangeEnd: prefixEnd('cilium/state/'),
  });
  await watch.waitFor('watch', ({ responses }) => responses.length > 0);
  await admin.put('cilium/state/nodes/v1/b', 'value');
  assert.equal((await watch.waitForEvents(1)).length, 1);

  // Users come and go while the mesh runs.
  await admin.call(methods.userAdd, { name: 'west', options: { noPassword: true } });
  await admin.call(methods.userGrantRole, { user: 'west', role: 'remote' });
  const west = connect('west');
  assert.equal((await west.range('cilium/state/')).count, 2);
  await admin.call(methods.userDelete, { name: 'west' });
  await assert.rejects(west.range('cilium/state/'), DENIED);
});

test('Kamaji: each tenant has a user, a role and a prefix, and sees nothing of another', async (t) => {
  if (!requireOpenssl(t)) return;
  const connect = await startWithCertificates(t);
  const root = connect('root');
  const { methods } = Auth;
  const addTenant = async (name: string): Promise<void> => {
    await assert.rejects(root.call(methods.userGet, { name }), /user name not found/);
    // It sends a password that the user will not have.
    const options = { noPassword: true };
    await root.call(methods.userAdd, { name, password: 'unused', options });
    await assert.rejects(root.call(methods.roleGet, { role: name }), /role name not found/);
    await root.call(methods.roleAdd, { name });
    const prefix = `/${name}/`;
    const perm = {
      permType: Type.READWRITE,
      key: Buffer.from(prefix),
      rangeEnd: prefixEnd(prefix),
    };
    await root.call(methods.roleGrantPermission, { name, perm });
    await root.call(methods.userGrantRole, { user: name, role: name });
    assert.deepEqual((await root.call(methods.userGet, { name })).roles, [name]);
  };
  await root.call(methods.userAdd, { name: 'root', options: { noPassword: true } });
  await root.call(methods.userGrantRole, { user: 'root', role: 'root' });
  await root.call(methods.authEnable, {});
  assert.equal((await root.call(methods.authStatus, {})).enabled, true);
  await addTenant('one');
  await addTenant('two');

  const [one, two] = [connect('one'), connect('two')];
  await one.put('/one/registry/pods/a', 'secret');
  await two.put('/two/registry/pods/a', 'secret');
  assert.equal((await one.range('/one/')).count, 1);
  for (const prefix of ['/two/', '/two/registry/pods/a', '/', '']) {
    await assert.rejects(one.range(prefix), DENIED, prefix);
  }
  await assert.rejects(one.put('/two/registry/pods/a', ''), DENIED);
  await assert.rejects(one.call(methods.userGet, { name: 'two' }), DENIED);

  // The end of a tenant.
  const rangeEnd = prefixEnd('/one/');
  await root.call(KV.methods.deleteRange, { key: Buffer.from('/one/'), rangeEnd });
  await root.call(methods.roleDelete, { role: 'one' });
  await root.call(methods.userDelete, { name: 'one' });
  await assert.rejects(one.range('/one/'), DENIED);
  assert.equal((await two.range('/two/')).count, 1);
});
