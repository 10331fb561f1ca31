import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { test } from 'node:test';
import { startS3Server } from '../backup/s3-server.js';
import { TestCa } from '../support/certificates.js';
import { EtcdClient } from '../support/etcd-client.js';
import { breathe, sampled, sized, UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import { bringUp, type Pod, podsOf, tlsSecret } from './pods.js';

const WAIT_MS = 120_000;
const BUMP = 1_000_000_000;

async function etcdctl(pod: Pod, ...args: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await pod.etcdctl(...args);
  assert.equal(exitCode, 0, stderr);
  return stdout;
}

/** The keys that a pod has itself, and its revision. */
async function stateOf(pod: Pod): Promise<{ keys: string[]; revision: number }> {
  const { header, kvs = [] } = JSON.parse(await etcdctl(pod, 'get', '', '--prefix', '-w=json'));
  const keys = kvs.map(({ key }: { key: string }) => Buffer.from(key, 'base64').toString());
  return { keys, revision: header.revision };
}

/** Waits until the backup has all writes so far. */
async function untilSaved(pod: Pod): Promise<void> {
  await waitUntil(
    'the backup',
    async () => {
      const text = await (await fetch(`http://${pod.at('metrics')}/metrics`)).text();
      const hasFullBackup = /^kvorum_backup_last_base_timestamp_seconds [1-9]/m.test(text);
      return hasFullBackup && /^kvorum_backup_behind_seconds 0$/m.test(text);
    },
    WAIT_MS,
  );
}

async function loseAll(pods: readonly Pod[]): Promise<void> {
  await Promise.all(pods.map((pod) => pod.loseVolume()));
}

test('three pods with mutual TLS, users and an encrypted backup in S3', async (t) => {
  const s3 = (await startS3Server(t)) ?? assert.fail('there is no S3 server');
  const authority = TestCa.create(t);
  const tls = tlsSecret(authority, 'root');
  const values = {
    tls: { secretName: 'tls' },
    backup: { url: 's3://backups/db', credentialsSecretName: 's3', encryptionSecretName: 'key' },
    restore: { enabled: true, optional: true },
  };
  const key = { 'backup.key': randomBytes(32).toString('hex') };
  const pods = await podsOf(t, values, { tls, s3, key });
  const [first, second, third] = pods;
  assert.ok(first && second && third);
  const acknowledged: string[] = [];
  const assertAllHaveTheWrites = async (): Promise<void> => {
    for (const pod of pods) {
      const keys = new Set((await stateOf(pod)).keys);
      const lost = acknowledged.filter((name) => !keys.has(name));
      assert.deepEqual(lost, [], pod.name);
    }
  };

  await t.test('are alive but not ready until all three run', async () => {
    first.start();
    second.start();
    await waitUntil('the wait', () => /only when all answer/.test(first.output), WAIT_MS);
    assert.ok((await first.passes('startupProbe')) && (await first.passes('livenessProbe')));
    assert.equal(await first.passes('readinessProbe'), false);
    await bringUp(pods);
    await etcdctl(first, 'user', 'add', 'root', '--no-password');
    await etcdctl(first, 'user', 'grant-role', 'root', 'root');
    await etcdctl(first, 'auth', 'enable');
  });

  await t.test("keep a client's certificate away from the peer port", async () => {
    const { certFile, keyFile } = authority.issue('app', { names: [] });
    const statusWith = (cert: string | Buffer, key: string | Buffer) =>
      new Promise((resolve, reject) => {
        const options = { ca: tls['ca.crt'], cert, key, agent: false };
        get(`https://${first.at('peer')}/members`, options, (answer) => {
          resolve(answer.resume().statusCode);
        }).on('error', reject);
      });
    assert.equal(await statusWith(tls['tls.crt'], tls['tls.key']), 200);
    assert.equal(await statusWith(readFileSync(certFile), readFileSync(keyFile)), 401);
  });

  await t.test('lose no acknowledged write with the volume of one, then of another', async () => {
    const certificate = {
      certificate: Buffer.from(tls['tls.crt']),
      key: Buffer.from(tls['tls.key']),
    };
    const client = new EtcdClient(third.at('client'), Buffer.from(tls['ca.crt']), certificate);
    let isWriting = true;
    const writing = (async () => {
      for (let count = 0; isWriting; count++) {
        await breathe();
        const name = `key-${count}`;
        const revision = await client.put(name, 'value').catch(() => undefined);
        if (revision !== undefined) acknowledged.push(name);
      }
    })();
    const idsOf = async () => (await etcdctl(third, 'member', 'list')).match(/^\w+/gm) ?? [];
    const oldIds: readonly string[] = await idsOf();
    try {
      for (const pod of [first, second]) {
        const count = acknowledged.length;
        await waitUntil(
          'writes',
          () => acknowledged.length > count + sized({ quick: 5, full: 20 }),
          WAIT_MS,
        );
        await pod.loseVolume();
        await bringUp(pods);
      }
    } finally {
      isWriting = false;
      await writing;
      client.close();
    }
    await assertAllHaveTheWrites();
    const isOld = (await idsOf()).map((id) => oldIds.includes(id));
    assert.deepEqual(isOld.sort(), [false, false, true]);
    assert.ok((await stateOf(first)).revision < BUMP, 'nothing was restored');
  });

  await t.test(
    'complete a replacement that is interrupted by a kill',
    { skip: UNLESS_FULL },
    async () => {
      await first.loseVolume();
      first.start();
      await waitUntil('a new id', () => /starting local member/.test(first.output), WAIT_MS);
      await first.kill();
      await bringUp(pods);
      await assertAllHaveTheWrites();
    },
  );

  await t.test(
    'wait after the loss of two volumes, and then join the survivor',
    { skip: UNLESS_FULL },
    async () => {
      await third.kill();
      await loseAll([first, second]);
      first.start();
      second.start();
      await waitUntil('the wait', () => /only when all answer/.test(first.output), WAIT_MS);
      third.output = '';
      third.start();
      const occasion = () => /"force-token":"([^"]+)"/.exec(third.output)?.[1];
      await waitUntil('the occasion', () => occasion() !== undefined, WAIT_MS);
      const order = `--force-new-cluster-once=${occasion()}`;
      await third.kill();
      third.start(order);
      await bringUp(pods);
      // The flag stays, and each pod restarts with it while it reaches no other.
      await Promise.all(pods.map((pod) => pod.kill()));
      for (const pod of pods) {
        pod.output = '';
        pod.start(order);
        await waitUntil(
          'its plan',
          () => /does not match the end of this log/.test(pod.output),
          WAIT_MS,
        );
        await pod.kill();
      }
      await bringUp(pods);
      await etcdctl(third, 'put', 'one-cluster', 'value');
      acknowledged.push('one-cluster');
      await assertAllHaveTheWrites();
      assert.ok((await stateOf(first)).revision < BUMP, 'nothing was restored');
    },
  );

  await t.test('restore their backup after the loss of all volumes, each time', async () => {
    for (const round of sampled([1, 2], 2)) {
      await etcdctl(third, 'put', `round-${round}`, 'value');
      acknowledged.push(`round-${round}`);
      const { revision } = await stateOf(third);
      await untilSaved(third);
      await loseAll(pods);
      await bringUp(pods);
      await assertAllHaveTheWrites();
      for (const pod of pods) assert.equal((await stateOf(pod)).revision, revision + BUMP);
    }
    assert.match(await etcdctl(first, 'auth', 'status'), /Status: true/);
  });

  await t.test('restore nothing at a later start', { skip: UNLESS_FULL }, async () => {
    await etcdctl(first, 'put', 'last', 'value');
    const state = await stateOf(first);
    await Promise.all(pods.map((pod) => pod.kill()));
    await bringUp(pods);
    assert.deepEqual(await stateOf(second), state);
  });
});

const ON_A_CLAIM = { members: 1, backup: { url: 'file:///backup', claimName: 'backups' } };

test('a single pod restores its backup from a claim', async (t) => {
  const pods = await podsOf(t, { ...ON_A_CLAIM, restore: { enabled: true, optional: true } });
  const pod = pods[0] ?? assert.fail();
  await bringUp(pods);
  await etcdctl(pod, 'put', 'a', '1');
  await untilSaved(pod);
  await loseAll(pods);
  await bringUp(pods);
  assert.deepEqual(await stateOf(pod), { keys: ['a'], revision: BUMP + 2 });
});

test('a pod that must restore ends with an error if there is no backup', async (t) => {
  const [pod = assert.fail()] = await podsOf(t, { ...ON_A_CLAIM, restore: { enabled: true } });
  pod.start();
  const hasEnded = () => !pod.isRunning && /there is no backup at file:/.test(pod.output);
  await waitUntil('its end', hasEnded, WAIT_MS);
  assert.match(pod.output, /--initial-restore-optional/);
});

test('a release grows, shrinks, and grows again on its old volumes', async (t) => {
  const tls = tlsSecret(TestCa.create(t), 'root');
  const pods = await podsOf(t, { members: 1, tls: { secretName: 'tls' } }, { tls });
  const first = pods[0] ?? assert.fail();
  await bringUp(pods);
  const keys: string[] = [];
  for (const members of [3, 1, 3]) {
    const { exitCode, stderr } = await first.resize(t, members);
    assert.deepEqual([exitCode, stderr], [0, '']);
    await bringUp(pods);
    await etcdctl(first, 'put', `key-${keys.length}`, 'value');
    keys.push(`key-${keys.length}`);
    for (const pod of pods) {
      const listed = (await etcdctl(pod, 'member', 'list')).match(/(?<=started, )[^,]+/g);
      assert.deepEqual(
        listed?.sort(),
        pods.map(({ name }) => name),
      );
      assert.deepEqual((await stateOf(pod)).keys, keys);
    }
  }

  await t.test('and its hook refuses to restart the pods while the first is down', async () => {
    const same = { members: 3, initialMembers: 1 };
    const update = { ...same, podAnnotations: { a: 'b' } };
    assert.equal((await first.hookFor(t, update)).exitCode, 0);
    await first.kill();
    const { exitCode, stderr } = await first.hookFor(t, update);
    assert.equal(exitCode, 1);
    assert.match(stderr, /db-kvorum-2 would restart while db-kvorum-0 does not answer/);
    const [, allowQuorumLoss] = /`--set allowQuorumLoss=(\w+)`/.exec(stderr) ?? [];
    for (const values of [same, { ...update, allowQuorumLoss }])
      assert.equal((await first.hookFor(t, values)).exitCode, 0);
  });
});
