/** Three members that speak TLS with each other. */
import assert from 'node:assert/strict';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import type { CertificateFiles, TestCa } from '../support/certificates.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { PATIENCE_MS } from '../support/wait.js';

export const NAMES = ['m1', 'm2', 'm3'] as const;

/** In the words of Go's TLS. */
export const REFUSED = 'remote error: tls: bad certificate';

interface SecureMember {
  readonly process: Member;
  readonly client: EtcdClient;
  /** As the CA keeps them; the member uses copies. */
  readonly files: CertificateFiles;
  install(authority: TestCa): void;
}

export async function startMembers(
  t: TestContext,
  authority: TestCa | undefined,
  flags: readonly string[] = [],
  environment: Readonly<Record<string, string>> = {},
): Promise<SecureMember[]> {
  const members = await createMembers(t, authority, flags, environment);
  await Promise.all(members.map((member) => member.process.start()));
  return members;
}

/** Three members of one --initial-cluster that do not run yet; their peer URLs are https. */
export async function createMembers(
  t: TestContext,
  authority: TestCa | undefined,
  flags: readonly string[] = [],
  environment: Readonly<Record<string, string>> = {},
): Promise<SecureMember[]> {
  const ports = await freePorts(2 * NAMES.length);
  const url = (index: number): string => `https://127.0.0.1:${ports[NAMES.length + index]}`;
  const initial = NAMES.map((name, index) => `${name}=${url(index)}`).join();
  return NAMES.map((name, index) => {
    const directory = temporaryDirectory(t);
    const place = (file: string): string => join(directory, file);
    const install = (from: TestCa): CertificateFiles => {
      const files = from.issue(name);
      copyFileSync(files.certFile, place('peer.crt'));
      copyFileSync(files.keyFile, place('peer.key'));
      copyFileSync(from.caFile, place('ca.crt'));
      return files;
    };
    const files = authority === undefined ? { certFile: '', keyFile: '' } : install(authority);
    const clientPort = ports[index] ?? 0;
    const process = new Member({
      name,
      dataDirectory: place('data'),
      clientPort,
      peerPort: ports[NAMES.length + index] ?? 0,
      environment,
      flags: [
        `--listen-peer-urls=${url(index)}`,
        `--initial-advertise-peer-urls=${url(index)}`,
        `--initial-cluster=${initial}`,
        ...(authority === undefined ? [] : peerFlags(place)),
        ...flags,
      ],
    });
    const client = new EtcdClient(`127.0.0.1:${clientPort}`);
    t.after(() => client.close());
    t.after(async () => {
      await process.kill();
    });
    return { process, client, files, install };
  });
}

const peerFlags = (place: (file: string) => string): string[] => [
  `--peer-cert-file=${place('peer.crt')}`,
  `--peer-key-file=${place('peer.key')}`,
  `--peer-trusted-ca-file=${place('ca.crt')}`,
  '--peer-client-cert-auth=true',
];

let written = 0;

/** Writes through each member and reads the value from all, and all have the same leader. */
export async function expectReplication(members: readonly SecureMember[]): Promise<void> {
  for (const writer of members) {
    const value = Buffer.from(`${++written}`);
    const key = Buffer.from('key');
    await eventually(() => writer.client.call(KV.methods.put, { key, value }));
    for (const { client } of members) {
      const { kvs } = await eventually(() => client.call(KV.methods.range, { key }));
      assert.equal(kvs[0]?.value.toString(), value.toString());
    }
  }
  const statuses = await Promise.all(
    members.map(({ client }) => client.call(Maintenance.methods.status, {})),
  );
  assert.equal(new Set(statuses.map(({ leader }) => leader)).size, 1);
}

/** While members come and go a request may fail, and is made again. */
async function eventually<Result>(act: () => Promise<Result>): Promise<Result> {
  const endMs = performance.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await act();
    } catch (error) {
      if (performance.now() > endMs) throw error;
      await delay(100);
    }
  }
}

export async function waitFor(condition: () => boolean): Promise<void> {
  const endMs = performance.now() + PATIENCE_MS;
  while (!condition()) {
    assert.ok(performance.now() < endMs, 'it did not happen');
    await delay(20);
  }
}
