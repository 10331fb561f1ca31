import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { describe, it, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { Profile } from 'pprof-format';
import { refusalOfRemoteClient } from '../../src/http/profiles.js';
import { type Member, startMember } from '../support/member.js';

const ask = (member: Member, path: string, init: RequestInit = {}): Promise<Response> =>
  fetch(`${member.clientUrl}/debug/pprof/${path}`, init);

/** Asks with headers that only browsers may set. Returns the status. */
async function askAsPage(
  member: Member,
  path: string,
  headers: Readonly<Record<string, string>>,
): Promise<number | undefined> {
  const request = get(`${member.clientUrl}/debug/pprof/${path}`, { headers });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  response.destroy();
  return response.statusCode;
}

async function call(member: Member, path: string, body: object): Promise<{ token?: string }> {
  const init = { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(`${member.clientUrl}/v3/auth/${path}`, init);
  assert.equal(response.status, 200, path);
  return (await response.json()) as { token?: string };
}

async function profileOf(member: Member, path: string): Promise<Profile> {
  const response = await ask(member, path);
  assert.equal(response.status, 200, path);
  return Profile.decode(gunzipSync(await response.arrayBuffer()));
}

const isOwnFunction = (name: string): boolean =>
  /^(?:server|storage|mvcc|transport)\/.*\./.test(name);

test('without --enable-pprof there are no profiles', async (context) => {
  const member = await startMember(context);
  assert.equal((await ask(member, '')).status, 404);
  assert.equal((await ask(member, 'profile?seconds=1')).status, 404);
});

test('with --enable-pprof', async (context) => {
  const member = await startMember(context, { flags: ['--enable-pprof'] });

  await context.test('an index says what there is', async () => {
    const page = await (await ask(member, '')).text();
    assert.match(page, /profile\?seconds=30.*heap.*allocs/s);
    assert.equal((await ask(member, 'goroutine')).status, 404);
  });

  await context.test('profiles come as go tool pprof reads them', async () => {
    for (const path of ['profile?seconds=0.1', 'heap?gc=1', 'allocs?seconds=0.1']) {
      const profile = await profileOf(member, path);
      assert.ok(profile.sampleType.length > 0, path);
    }
  });

  await context.test(
    'functions are called by their module, although the program is one file',
    async () => {
      const profiling = profileOf(member, 'profile?seconds=1');
      let isOver = false;
      void profiling.finally(() => {
        isOver = true;
      });
      // An idle server might not be met at work.
      while (!isOver) await call(member, 'status', {});
      const names = (await profiling).stringTable.strings;
      assert.ok(names.some(isOwnFunction), names.join(' '));
    },
  );

  await context.test('and as developer tools do', async () => {
    const cpu = (await (
      await ask(member, 'profile?seconds=0.1&format=cpuprofile')
    ).json()) as object;
    assert.ok('nodes' in cpu);
    const heap = (await (await ask(member, 'heap?format=heapprofile')).json()) as object;
    assert.ok('head' in heap);
  });

  await context.test('one is made at a time, until its client leaves', async () => {
    const leaving = new AbortController();
    const long = ask(member, 'profile?seconds=300', { signal: leaving.signal });
    long.catch(() => {});
    const isBusy = async (): Promise<boolean> => (await ask(member, 'heap')).status === 503;
    while (!(await isBusy()));
    leaving.abort();
    while (await isBusy());
  });

  await context.test('a heap snapshot is not for pages of other sites', async () => {
    for (const headers of [{ origin: 'http://page.example' }, { 'sec-fetch-site': 'cross-site' }]) {
      assert.equal(await askAsPage(member, 'heap?format=heapsnapshot', headers), 403);
    }
  });

  await context.test('a heap snapshot holds secrets: it is for the role root alone', async () => {
    await call(member, 'user/add', { name: 'root', password: 'pass' });
    await call(member, 'user/grant', { user: 'root', role: 'root' });
    await call(member, 'enable', {});
    assert.equal((await ask(member, 'heap?format=heapsnapshot')).status, 403);
    const { token = '' } = await call(member, 'authenticate', { name: 'root', password: 'pass' });
    const headers = { authorization: token };
    const response = await ask(member, 'heap?format=heapsnapshot', { headers });
    const snapshot = (await response.json()) as { nodes: number[] };
    assert.ok(snapshot.nodes.length > 0);
  });
});

describe('Without users, a heap snapshot', () => {
  const loopback = { remoteAddress: '127.0.0.1', localAddress: '127.0.0.1' };
  const asked = (host: string, socket: { remoteAddress?: string; localAddress?: string }) =>
    refusalOfRemoteClient({ headers: { host }, socket });

  it('is for clients on the same machine', () => {
    for (const remoteAddress of ['127.0.0.1', '::ffff:127.0.0.1', '::1']) {
      assert.equal(asked('localhost:2379', { ...loopback, remoteAddress }), undefined);
    }
    assert.equal(asked('unix', {}), undefined);
    const remote = { remoteAddress: '10.0.0.7', localAddress: '10.0.0.1' };
    assert.match(asked('10.0.0.1:2379', remote) ?? '', /on the same machine/);
  });

  it('is not for one that has cut its connection, and so has no address any more', () => {
    assert.match(asked('localhost', { localAddress: '10.0.0.1' }) ?? '', /on the same machine/);
  });

  it('is not for a page whose host name was bound to this machine', () => {
    assert.match(asked('page.example:2379', loopback) ?? '', /on the same machine/);
    for (const host of ['127.0.0.1:2379', '[::1]:2379', '[::1]', '127.0.0.1']) {
      assert.equal(asked(host, loopback), undefined, host);
    }
  });
});
