/**
 * The services of proto/ for the users of grpc-js: its transport, the gRPC proxy and discovery.
 * index.ts does not export this file, so that only they pay for loading the libraries.
 */
import { fileURLToPath } from 'node:url';
import { loadSync, type MethodDefinition } from '@grpc/proto-loader';

const DIRECTORY = fileURLToPath(new URL('../../../proto', import.meta.url));
const FILES = [
  'etcdserverpb/rpc.proto',
  'v3lockpb/v3lock.proto',
  'v3electionpb/v3election.proto',
  'grpc/health/v1/health.proto',
  'kvorumpb/inspect.proto',
];

export type DeclaredMethod = MethodDefinition<object, object>;

let methods: ReadonlyMap<string, DeclaredMethod> | undefined;

/**
 * All methods of the API by path. Their codecs give 64-bit fields as numbers, which suits
 * revisions but not ids, and missing messages as null.
 */
export function declaredMethods(): ReadonlyMap<string, DeclaredMethod> {
  methods ??= new Map(
    Object.values(loadSync(FILES, { includeDirs: [DIRECTORY], longs: Number, defaults: true }))
      // Messages and enums have a format, services do not.
      .flatMap((definition): DeclaredMethod[] =>
        'format' in definition ? [] : Object.values(definition),
      )
      .map((method) => [method.path, method]),
  );
  return methods;
}

/** @throws TypeError if proto/ has no such method */
export function declaredMethod(path: string): DeclaredMethod {
  const method = declaredMethods().get(path);
  if (method === undefined) throw new TypeError(`proto/ does not declare ${path}`);
  return method;
}
