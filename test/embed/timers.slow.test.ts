import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { backgroundClock, type Clock } from '../../src/base/clock.js';
import { loadConfig } from '../../src/config/index.js';
import { startServer } from '../../src/embed/index.js';
import { Auth, KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { freePorts } from '../support/ports.js';
import { turns } from '../support/wait.js';

/** `pending` tells where the timers were set that have neither fired nor been cancelled. */
function trackingClock(pending: Set<Error>): Clock {
  const track = (kind: 'setTimeout' | 'setInterval') => (callback: () => void, delayMs: number) => {
    const place = new Error(kind);
    pending.add(place);
    const cancel = backgroundClock[kind](() => {
      if (kind === 'setTimeout') pending.delete(place);
      callback();
    }, delayMs);
    return () => {
      pending.delete(place);
      cancel();
    };
  };
  return { ...backgroundClock, setTimeout: track('setTimeout'), setInterval: track('setInterval') };
}

test('members with a witness, a backup, leases, watches and users leave no timer when they stop', async (t) => {
  const urls = (await freePorts(4)).map((port) => `http://127.0.0.1:${port}`);
  const share = pathToFileURL(temporaryDirectory(t)).href;
  const start = async (at: number) => {
    const request = await loadConfig(
      [
        `--name=m${at}`,
        `--data-dir=${temporaryDirectory(t)}`,
        '--bcrypt-cost=4',
        `--listen-peer-urls=${urls[at]}`,
        `--initial-advertise-peer-urls=${urls[at]}`,
        `--listen-client-urls=${urls[at + 2]}`,
        `--advertise-client-urls=${urls[at + 2]}`,
        `--initial-cluster=m0=${urls[0]},m1=${urls[1]}`,
        '--auto-compaction-retention=1h',
        `--witness-url=${share}`,
        `--backup-url=${share}`,
        '--leader-priority=1',
      ],
      {},
    );
    assert.ok('config' in request);
    const timers = new Set<Error>();
    const server = await startServer(request.config, { clock: trackingClock(timers) });
    return { server, timers };
  };
  const members = await Promise.all([0, 1].map(start));
  t.after(() => Promise.all(members.map(({ server }) => server.stop())));
  const client = new EtcdClient(new URL(urls[2] ?? '').host);
  t.after(() => client.close());
  const watch = client.watch({ key: Buffer.from('key'), startRevision: 1, progressNotify: true });
  const revision = await client.put('key', 'value');
  await watch.waitForEvents(1);
  await client.call(KV.methods.compact, { revision });
  await client.call(Lease.methods.leaseGrant, { ttl: 60 });
  await client.call(Auth.methods.userAdd, { name: 'root', password: 'secret' });
  await client.call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(Auth.methods.authEnable, {});
  await client.call(Auth.methods.authenticate, { name: 'root', password: 'secret' });
  await assert.rejects(client.get('key'));
  for (const { server, timers } of members) {
    await server.stop();
    await turns(2);
    assert.deepEqual(
      [...timers].map(({ stack }) => stack),
      [],
    );
  }
});
