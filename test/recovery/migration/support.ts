import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import {
  Auth,
  Cluster,
  Lease,
  type Member as ListedMember,
  Maintenance,
} from '../../../src/proto/generated/etcdserverpb.js';
import { ownProgram } from '../../cli/member.js';
import type { Cleanup } from '../../support/cleanup.js';
import { runCommand } from '../../support/command.js';
import { EtcdClient } from '../../support/etcd-client.js';
import type { Member } from '../../support/member.js';
import {
  etcdVersion,
  missingProgramNotice,
  oracleServer,
  type Program,
  programAt,
} from '../../support/programs.js';
import { testDataPath } from '../../support/repository.js';
import { isLong } from '../../support/size.js';

/** How many directories a test makes. */
export const DIRECTORIES = Number(process.env.KVORUM_TEST_DIRECTORIES ?? (isLong ? 8 : 1));
/** The short run is always the same, the long one looks for new trouble. */
export const FIRST_SEED = Number(
  process.env.KVORUM_TEST_SEED ?? (isLong ? Date.now() % 1_000_000 : 1),
);
/** For what never takes long, unless the machine is busy with other things. */
export const TIMEOUT_MS = 300_000;

/** The releases of which a data directory is in test/data/etcd-data. */
export const RECORDED = ['3.4.23', '3.5.33', '3.6.14', '3.7.1', '3.8.0-alpha.0'] as const;
export type Recorded = (typeof RECORDED)[number];

/** What the server itself said of its recorded directory. */
export interface Expected {
  readonly memberId: string;
  readonly clusterId: string;
  readonly revision: number;
  readonly keys: readonly object[];
  readonly consistentIndex: number;
  readonly hashKV: readonly { revision: number; hash: number; compactRevision: number }[];
  readonly leases: readonly { id: string; grantedTTL: number; keys: string[] }[];
  readonly users: readonly { name: string; roles: string[]; password: string | null }[];
  readonly roles: readonly {
    name: string;
    permissions: { type: string; key: string; rangeEnd: string }[];
  }[];
  readonly members: readonly { id: string; name: string; peerURLs: string[] }[];
}

/** Files that were unpacked before: a segment takes a fifth of a second. */
const unpacked = new Map<string, Buffer>();

/** Makes the recorded data directory of a release at `dataDirectory`, as that etcd left it. */
export function unpackRecorded(release: Recorded, dataDirectory: string): Expected {
  cpSync(testDataPath('etcd-data', release, 'data-dir'), dataDirectory, { recursive: true });
  for (const directory of ['wal', 'snap']) {
    const path = join(dataDirectory, 'member', directory);
    for (const name of readdirSync(path)) {
      const file = join(path, name);
      const key = `${release}/${name}`;
      const bytes =
        unpacked.get(key) ?? withoutPreallocation(gunzipSync(readFileSync(file)), directory);
      unpacked.set(key, bytes);
      writeFileSync(file.slice(0, -'.gz'.length), bytes);
      rmSync(file);
    }
  }
  return JSON.parse(readFileSync(testDataPath('etcd-data', release, 'expected.json'), 'utf8'));
}

/** Every file below a directory with a hash of what is in it. */
export function filesOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => {
      const path = join(entry.parentPath, entry.name);
      return `${path} ${createHash('sha256').update(readFileSync(path)).digest('hex')}`;
    })
    .sort();
}

const BLOCK = Buffer.alloc(1 << 16);

/** Without the space that etcd keeps free behind a segment's records: 64 MB take their time to be copied. */
export function withoutPreallocation(segment: Buffer, directory: string): Buffer {
  if (directory !== 'wal') return segment;
  let end = segment.length;
  while (end > BLOCK.length && BLOCK.equals(segment.subarray(end - BLOCK.length, end))) {
    end -= BLOCK.length;
  }
  return Buffer.from(segment.subarray(0, end));
}

/** Copies what etcd has in a data directory, while nobody runs there. */
export function copyData(source: string, target: string): void {
  for (const directory of ['snap', 'wal']) {
    const from = join(source, 'member', directory);
    const to = join(target, 'member', directory);
    mkdirSync(to, { recursive: true });
    for (const name of readdirSync(from)) {
      if (name.endsWith('.tmp')) continue;
      writeFileSync(
        join(to, name),
        withoutPreallocation(readFileSync(join(from, name)), directory),
      );
    }
  }
}

/** What a member answers about all it holds; as texts, in one order. */
export interface Holdings {
  readonly revision: number;
  /** Covers all keys, values, leases and revisions since the last compaction. */
  readonly hash: number;
  readonly compactRevision: number;
  /** The same at earlier revisions. */
  readonly earlierHashes: readonly string[];
  readonly leases: readonly string[];
  readonly users: readonly string[];
  readonly roles: readonly string[];
  readonly alarms: readonly string[];
  readonly members: readonly string[];
}

/** An etcd to change places with; without its program there is a reason to skip the test. */
export interface EtcdToTest {
  readonly name: string;
  readonly program: Program | undefined;
  readonly skip: string | false;
}

/** Debian's etcd, or that of KVORUM_ETCD_ORACLE, and that in the directory of KVORUM_ETCD_RELEASE. */
export function etcdReleases(): EtcdToTest[] {
  const program = oracleServer();
  const release = process.env.KVORUM_ETCD_RELEASE;
  const programs = [program, release === undefined ? undefined : programAt(join(release, 'etcd'))];
  const found = programs.filter((one) => one !== undefined);
  if (found.length === 0) {
    return [{ name: 'etcd', program: undefined, skip: missingProgramNotice('etcd') }];
  }
  return found.map((one) => ({ name: `etcd ${etcdVersion(one)}`, program: one, skip: false }));
}

const etcdutl = ownProgram('etcdutl');

/** Has this project's etcdutl write a data directory for etcd; returns its path. */
export async function migrate(dataDirectory: string, ...flags: string[]): Promise<string> {
  const args = [
    ...etcdutl.arguments,
    'migrate',
    `--data-dir=${dataDirectory}`,
    '--to=etcd',
    ...flags,
  ];
  const { exitCode, stderr } = await runCommand(etcdutl.file, args, { timeoutMs: TIMEOUT_MS });
  assert.equal(exitCode, 0, stderr);
  return `${dataDirectory}-for-etcd`;
}

/** Puts the directory for etcd in the place of this member's, as the manual does. */
export async function migrateInPlace(dataDirectory: string): Promise<void> {
  const written = await migrate(dataDirectory);
  rmSync(dataDirectory, { recursive: true });
  renameSync(written, dataDirectory);
}

/** What a member holds, which is killed then. */
export async function holdingsAfter(member: Member): Promise<Holdings> {
  const holdings = await holdingsOf(member.clientAddress);
  await member.kill();
  return holdings;
}

/** Asks a member that serves without authentication. */
export async function holdingsOf(address: string): Promise<Holdings> {
  const client = new EtcdClient(address);
  try {
    const { header, hash, compactRevision } = await client.call(Maintenance.methods.hashKv, {});
    const revision = header?.revision ?? 0;
    const { alarms } = await client.call(Maintenance.methods.alarm, {});
    const { members } = await client.call(Cluster.methods.memberList, {});
    return {
      revision,
      hash,
      compactRevision,
      earlierHashes: await earlierHashes(client, Math.max(0, compactRevision), revision),
      leases: await leasesOf(client),
      users: await usersOf(client),
      roles: await rolesOf(client),
      alarms: alarms.map(({ memberId, alarm }) => `${memberId}: ${alarm}`).sort(),
      members: members.map(memberText),
    };
  } finally {
    client.close();
  }
}

const EARLIER_HASHES = 4;

/** Of revisions that are evenly spread behind the last compaction. */
async function earlierHashes(client: EtcdClient, from: number, to: number): Promise<string[]> {
  const hashes: string[] = [];
  for (let at = 1; at <= EARLIER_HASHES; at++) {
    const revision = from + Math.ceil(((to - from) * at) / (EARLIER_HASHES + 1));
    if (revision === from) continue;
    const answer = await client.call(Maintenance.methods.hashKv, { revision: BigInt(revision) });
    hashes.push(`${answer.hash} at ${revision}`);
  }
  return hashes;
}

async function leasesOf(client: EtcdClient): Promise<string[]> {
  const { leases } = await client.call(Lease.methods.leaseLeases, {});
  const texts = leases.map(async ({ id }) => {
    const answer = await client.call(Lease.methods.leaseTimeToLive, { id, keys: true });
    return leaseText(id, answer.grantedTtl, answer.keys);
  });
  return (await Promise.all(texts)).sort();
}

export function leaseText(
  id: bigint | string,
  grantedTtl: number,
  keys: readonly Buffer[],
): string {
  return `${id}: ${grantedTtl} s, ${keys.map((key) => key.toString('base64')).sort()}`;
}

async function usersOf(client: EtcdClient): Promise<string[]> {
  const { users } = await client.call(Auth.methods.userList, {});
  const texts = users.map(async (name) => {
    const { roles } = await client.call(Auth.methods.userGet, { name });
    return `${name}: ${roles}`;
  });
  return (await Promise.all(texts)).sort();
}

async function rolesOf(client: EtcdClient): Promise<string[]> {
  const { roles } = await client.call(Auth.methods.roleList, {});
  // What the role root may is not stored, and releases differ in whether they tell.
  const texts = roles
    .filter((name) => name !== 'root')
    .map(async (role) => {
      const { perm } = await client.call(Auth.methods.roleGet, { role });
      const permissions = perm.map(({ permType, key, rangeEnd }) =>
        permissionText(permType, key.toString('base64'), rangeEnd.toString('base64')),
      );
      return `${role}: ${permissions}`;
    });
  return (await Promise.all(texts)).sort();
}

const PERMISSION_TYPES = ['READ', 'WRITE', 'READWRITE'];

export function permissionText(type: number | string, key: string, rangeEnd: string): string {
  return `${typeof type === 'number' ? PERMISSION_TYPES[type] : type} ${key}-${rangeEnd}`;
}

/** Client URLs change with the ports of a start. */
export function memberText({ id, name, peerUrls, isLearner }: ListedMember): string {
  return `${id} ${name} ${peerUrls}${isLearner ? ' learner' : ''}`;
}

/** A client that is closed when the test has ended. */
export function clientOf(cleanup: Cleanup, address: string): EtcdClient {
  const client = new EtcdClient(address);
  cleanup.after(() => client.close());
  return client;
}

/** Replaces some bytes wherever they stand in a file. */
export function replaceIn(path: string, old: Buffer, replacement: Buffer): void {
  const bytes = readFileSync(path);
  let at = bytes.indexOf(old);
  assert.notEqual(at, -1);
  for (; at >= 0; at = bytes.indexOf(old, at + 1)) replacement.copy(bytes, at);
  writeFileSync(path, bytes);
}
