/**
 * Patroni keeps a PostgreSQL primary and its replica, with its state in three kvorum members: through the JSON
 * gateway, over mutual TLS, as a user who has rights to Patroni's keys alone and is named by his certificate. (Etcd
 * refuses that; and with a password this Patroni does not get past etcd 3.7's list of members, which wants a token.)
 * Not part of `npm test`: it takes two minutes.
 *
 *   npm run suite patroni        needs Debian's packages patroni, postgresql, python3-idna and openssl
 */
import '../../support/clear-variables.js';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { chmodSync, readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CertificateFiles, TestCa } from '../../support/certificates.js';
import { temporaryDirectory } from '../../support/directories.js';
import { Member } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { findOnPath } from '../../support/programs.js';
import { DatabaseNode, postgresDirectory } from './database-node.js';

const MEMBER_COUNT = 3;
const PATRONI_KEYS = { key: '/service/', rangeEnd: '/service0' };

const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** Three members behind TLS that ask their clients for certificates. */
class StateCluster {
  readonly members: readonly Member[];
  readonly authority: TestCa;
  readonly #root: CertificateFiles;

  private constructor(members: readonly Member[], authority: TestCa) {
    this.members = members;
    this.authority = authority;
    this.#root = authority.issue('root');
  }

  static async start(context: TestContext): Promise<StateCluster> {
    const directory = temporaryDirectory(context);
    const authority = TestCa.create(context);
    const { certFile, keyFile } = authority.issue('member');
    const ports = await freePorts(2 * MEMBER_COUNT);
    const places = Array.from({ length: MEMBER_COUNT }, (_, index) => ({
      name: `m${index + 1}`,
      clientPort: ports[2 * index] ?? 0,
      peerPort: ports[2 * index + 1] ?? 0,
    }));
    const initialCluster = places.map((at) => `${at.name}=http://127.0.0.1:${at.peerPort}`).join();
    const members = places.map((place) => {
      const url = `https://127.0.0.1:${place.clientPort}`;
      const flags = [
        `--listen-client-urls=${url}`,
        `--advertise-client-urls=${url}`,
        `--cert-file=${certFile}`,
        `--key-file=${keyFile}`,
        '--client-cert-auth',
        `--trusted-ca-file=${authority.caFile}`,
        `--initial-cluster=${initialCluster}`,
      ];
      return new Member({ ...place, dataDirectory: join(directory, place.name), flags });
    });
    for (const member of members) {
      context.after(async () => {
        await member.kill();
      });
    }
    await Promise.all(members.map((member) => member.start()));
    return new StateCluster(members, authority);
  }

  /** Makes a user who may do nothing but what Patroni needs. */
  async createUser(name: string): Promise<void> {
    for (const user of ['root', name]) {
      await this.call('auth/user/add', { name: user, options: { no_password: true } });
      await this.call('auth/role/add', { name: user });
      await this.call('auth/user/grant', { user, role: user });
    }
    const { key, rangeEnd } = PATRONI_KEYS;
    const perm = { permType: 'READWRITE', key: base64(key), range_end: base64(rangeEnd) };
    await this.call('auth/role/grant', { name, perm });
    await this.call('auth/enable', {});
  }

  async leader(): Promise<Member> {
    for (const member of this.members) {
      if (!member.isRunning) continue;
      const { header, leader } = await this.call('maintenance/status', {}, member);
      if ((header as { member_id: string }).member_id === leader) return member;
    }
    throw new Error('no member leads');
  }

  /** Calls a method of a member as root; of any that runs if none is named. */
  async call(
    path: string,
    body: object,
    member = this.members.find(({ isRunning }) => isRunning),
  ): Promise<Record<string, unknown>> {
    const request = httpsRequest(`https://${member?.clientAddress}/v3/${path}`, {
      method: 'POST',
      ca: readFileSync(this.authority.caFile),
      cert: readFileSync(this.#root.certFile),
      key: readFileSync(this.#root.keyFile),
      agent: false,
    });
    request.end(JSON.stringify(body));
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    let text = '';
    for await (const part of response) text += part;
    assert.equal(response.statusCode, 200, `${path}: ${text}`);
    return JSON.parse(text) as Record<string, unknown>;
  }
}

/** Waits for a condition; fails with what Patroni said when the time is over. */
async function eventually(
  what: string,
  nodes: readonly DatabaseNode[],
  isTrue: () => Promise<boolean> | boolean,
): Promise<void> {
  const startMs = Date.now();
  while (Date.now() - startMs < 90_000) {
    if (await isTrue()) {
      console.log(`${what}: after ${((Date.now() - startMs) / 1000).toFixed(1)} s`);
      return;
    }
    await sleep(200);
  }
  throw new Error([what, ...nodes.map((node) => `${node.name}:\n${node.output}`)].join('\n'));
}

const missing = ['patroni', 'psql', 'openssl'].filter((name) => findOnPath(name) === undefined);
if (postgresDirectory() === undefined) missing.push('postgres');
const skip =
  missing.length > 0 &&
  `apt-get install patroni postgresql python3-idna openssl (missing: ${missing.join()})`;

test('Patroni keeps a primary, whoever is killed', { skip, timeout: 600_000 }, async (context) => {
  const cluster = await StateCluster.start(context);
  await cluster.createUser('patroni');
  const { authority, members } = cluster;
  const hosts = members.map(({ clientAddress }) => clientAddress);
  const store = { hosts, caFile: authority.caFile, client: authority.issue('patroni') };
  const directory = temporaryDirectory(context);
  chmodSync(directory, 0o755);
  const ports = await freePorts(4);
  const nodes = ['pg1', 'pg2'].map((name, index) => {
    const own = { database: ports[2 * index] ?? 0, status: ports[2 * index + 1] ?? 0 };
    return new DatabaseNode({ name, directory: join(directory, name), ports: own, store }, context);
  });
  const [first, second] = nodes;
  assert.ok(first !== undefined && second !== undefined);
  const isWritten = (node: DatabaseNode, value: number): boolean => {
    try {
      node.query(`INSERT INTO t VALUES (${value})`);
      return true;
    } catch {
      return false;
    }
  };

  first.start();
  await eventually('a primary', nodes, () => first.is('primary'));
  second.start();
  await eventually('a replica', nodes, () => second.is('replica'));
  first.query('CREATE TABLE t (n int)');
  first.query('INSERT INTO t VALUES (1)');
  /** Undefined while the replica does not have the table yet, or the database is starting. */
  const rowsAt = (node: DatabaseNode): string | undefined => {
    try {
      return node.query('SELECT n FROM t ORDER BY n');
    } catch {
      return undefined;
    }
  };
  await eventually('the row at the replica', nodes, () => rowsAt(second) === '1');

  // The members elect another leader; the database must not even notice.
  const killed = await cluster.leader();
  await killed.kill();
  // Longer than Patroni's TTL of 20 s: a primary that could not renew its key would be gone.
  await sleep(25_000);
  assert.equal(await first.is('primary'), true, first.output);
  assert.ok(isWritten(first, 2));
  await eventually('the next row at the replica', nodes, () => rowsAt(second) === '1\n2');

  // With two members left, the primary is lost.
  await first.kill();
  await eventually('another primary', nodes, () => second.is('primary'));
  await eventually('a write there', nodes, () => isWritten(second, 3));
  assert.equal(rowsAt(second), '1\n2\n3');

  await killed.start();
  first.start();
  await eventually('the old primary as a replica', nodes, () => first.is('replica'));
  await eventually('all rows there', nodes, () => rowsAt(first) === '1\n2\n3');

  // Both at once.
  await (await cluster.leader()).kill();
  await second.kill();
  await eventually('the first primary again', nodes, () => first.is('primary'));
  await eventually('a write there', nodes, () => isWritten(first, 4));
});
