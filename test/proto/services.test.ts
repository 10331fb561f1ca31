import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { loadSync } from '@grpc/proto-loader';
import { MESSAGES } from '../../src/proto/generated/descriptors.js';
import {
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
  Watch,
} from '../../src/proto/generated/etcdserverpb.js';
import { Health } from '../../src/proto/generated/grpc_health_v1.js';
import { Inspect } from '../../src/proto/generated/kvorumpb.js';
import { Election } from '../../src/proto/generated/v3electionpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import { declaredMethods } from '../../src/transport/grpc-js-services.js';
import { repositoryRoot } from '../support/repository.js';

const protoDirectory = join(repositoryRoot, 'proto');
const FILES = [
  'etcdserverpb/rpc.proto',
  'v3lockpb/v3lock.proto',
  'v3electionpb/v3election.proto',
  'grpc/health/v1/health.proto',
  'kvorumpb/inspect.proto',
];

describe('the generated services', () => {
  const loaded = loadSync(FILES, { includeDirs: [protoDirectory], keepCase: true });

  const etcdServices = [KV, Watch, Lease, Cluster, Maintenance, Auth, Lock, Election, Health];
  for (const service of [...etcdServices, Inspect]) {
    it(`${service.name} is what proto-loader makes of the same files`, () => {
      const definition = loaded[service.name];
      assert.ok(definition !== undefined && !('format' in definition));
      const expected = Object.values(definition).map((method) => ({
        path: method.path,
        clientStream: method.requestStream,
        serverStream: method.responseStream,
      }));
      const actual = Object.values(service.methods).map(({ path, clientStream, serverStream }) => ({
        path,
        clientStream,
        serverStream,
      }));
      assert.deepEqual(actual, expected);
    });
  }

  it('are all that the users of grpc-js know', () => {
    const paths = [...etcdServices, Inspect].flatMap(({ methods }) =>
      Object.values(methods).map(({ path }) => path),
    );
    assert.deepEqual([...declaredMethods().keys()].sort(), paths.sort());
  });

  it('and so are the fields of their messages, which JSON is converted by', () => {
    for (const [name, fields] of Object.entries(MESSAGES)) {
      const definition = loaded[name];
      assert.ok(definition !== undefined && 'format' in definition, name);
      const { field } = definition.type as { field: { name: string; number: number }[] };
      const expected = field.map(({ name: fieldName, number }) => [fieldName, number]);
      assert.deepEqual(
        fields.map((own) => [own.name, own.id]),
        expected,
      );
    }
  });
});
