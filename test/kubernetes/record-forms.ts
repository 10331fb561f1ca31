/** Writes test/data/kubernetes/stored-forms.json: what the kube-apiserver on PATH stores under various settings. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type handleUnaryCall, Server, ServerCredentials } from '@grpc/grpc-js';
import { readFields } from '../../src/kubernetes/message-reader.js';
import { connect } from '../backup/saved.js';
import { CleanupList } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { testDataPath } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { startApiServer } from './support/api-server.js';

const cleanup = new CleanupList();
const directory = temporaryDirectory(cleanup);

/** A KMS v2 plugin that returns what it is given. */
async function kms(name: string, keyId: string) {
  const message = (...parts: (string | Uint8Array)[]) =>
    Buffer.concat(
      parts.flatMap((part, at) => [Buffer.from([at * 8 + 10, part.length]), Buffer.from(part)]),
    );
  const server = new Server();
  for (const method of ['Status', 'Encrypt', 'Decrypt']) {
    const answer: handleUnaryCall<Buffer, Buffer> = ({ request }, done) => {
      const [given] = readFields(request);
      done(null, given?.bytes ? message(given.bytes, keyId) : message('v2', 'ok', keyId));
    };
    const same = (bytes: Buffer) => bytes;
    server.register(`/v2.KeyManagementService/${method}`, answer, same, same, 'unary');
  }
  const endpoint = `unix://${join(temporaryDirectory(cleanup), 'kms')}`;
  await new Promise((resolve) =>
    server.bindAsync(endpoint, ServerCredentials.createInsecure(), resolve),
  );
  cleanup.after(() => server.forceShutdown());
  return { kms: { apiVersion: 'v2', name, endpoint } };
}

const local = (provider: string, name: string) => ({
  [provider]: { keys: [{ name, secret: btoa('x'.repeat(32)) }] },
});

try {
  const member = await startMember(cleanup);
  const store = connect(cleanup, member);
  const server = await startApiServer(cleanup, { etcdServers: [member.clientUrl] });
  const { client } = server;
  const restart = (...flags: string[]) => server.kill().then(() => server.start(...flags));
  const forms: Record<string, string | undefined> = {};
  const read = async (name: string, key: string) => {
    forms[name] = (await store.range(`/registry/${key}`)).kvs[0]?.value.toString('base64');
  };
  async function record(name: string, path: string, key: string, fields: object) {
    const object = { metadata: { name: 'a' }, ...fields };
    await waitUntil(name, async () => (await client.send('POST', path, object)).status === 201);
    await read(name, `${key}/a`);
    await client.call('DELETE', `${path}/a`);
  }
  const core = (name: string, resource: string, fields: object) =>
    record(name, `/api/v1/namespaces/default/${resource}`, `${resource}/default`, fields);
  const secret = (name: string) => core(name, 'secrets', { stringData: { a: 'b' } });
  const cart = (name: string, version: string) =>
    record(
      name,
      `/apis/example.com/${version}/namespaces/default/carts`,
      'example.com/carts/default',
      { apiVersion: `example.com/${version}`, kind: 'Cart' },
    );
  const serviceCidr = (name: string) =>
    record(name, '/apis/networking.k8s.io/v1/servicecidrs', 'servicecidrs', {
      spec: { cidrs: ['10.97.0.0/24'] },
    });
  const definitions = 'apiextensions.k8s.io/v1/customresourcedefinitions';
  const definition = `/apis/${definitions}/carts.example.com`;
  async function define(stored: string, ...names: string[]) {
    const schema = { openAPIV3Schema: { type: 'object' } };
    const versions = names.map((name) => ({
      name,
      served: true,
      storage: name === stored,
      schema,
    }));
    const spec = {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'carts', kind: 'Cart' },
      versions,
    };
    await client.send('POST', `/apis/${definitions}`, {
      metadata: { name: 'carts.example.com' },
      spec,
    });
    await client.call('PATCH', definition, { spec });
    await read(`definition of ${names}, storing ${stored}`, definitions.replace('/v1', ''));
  }

  await read('Namespace', 'namespaces/default');
  await secret('Secret');
  await core('ConfigMap', 'configmaps', {});
  await serviceCidr('ServiceCIDR');
  await define('v1', 'v1');
  await cart('Cart v1', 'v1');
  await restart('--feature-gates=CBORServingAndStorage=true');
  await cart('Cart in CBOR', 'v1');
  await define('v1', 'v1', 'v2');
  await define('v2', 'v1', 'v2');
  await client.call('PATCH', `${definition}/status`, { status: { storedVersions: ['v2'] } });
  await define('v2', 'v2');
  await restart('--emulated-version=1.33', '--disable-admission-plugins=ServiceAccount');
  await serviceCidr('ServiceCIDR of 1.33');
  await cart('Cart v2', 'v2');
  await core('Pod', 'pods', { spec: { containers: [{ name: 'a', image: 'a' }] } });
  for (const [name, provider] of Object.entries({
    // As k3s names its keys.
    'aescbc 1': local('aescbc', 'aescbckey-2026-12-17T09:10:00Z'),
    'aescbc 2': local('aescbc', 'aescbckey-2026-12-17T09:40:00Z'),
    'aesgcm 1': local('aesgcm', 'clé de 09:10'),
    'aesgcm 2': local('aesgcm', 'clé de 09:40'),
    secretbox: local('secretbox', 'arn:keys::1/a+b'),
    'kms 1': await kms('vault', '1'),
    'kms 2': await kms('vault', '2\x1b'),
  })) {
    const file = join(directory, 'encryption.json');
    const type = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'EncryptionConfiguration' };
    writeFileSync(
      file,
      JSON.stringify({ ...type, resources: [{ resources: ['secrets'], providers: [provider] }] }),
    );
    await restart(`--encryption-provider-config=${file}`);
    await secret(name);
  }
  writeFileSync(
    testDataPath('kubernetes', 'stored-forms.json'),
    `${JSON.stringify(forms, null, 2)}\n`,
  );
} finally {
  await cleanup.run();
}
