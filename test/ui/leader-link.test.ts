import assert from 'node:assert/strict';
import { test } from 'node:test';
import { leaderLink, type MemberUrls } from '../../src/ui/leader-link.js';

const on = (host: string, ...uiUrls: string[]): MemberUrls => ({
  peerUrls: [`http://${host}:2380`],
  clientUrls: [`http://${host}:2379`],
  uiUrls,
});
const OWN = on('etcd-2', 'http://[::]:2382');
const linkTo = (leader: MemberUrls, own = OWN) => leaderLink(leader, own, 'http://etcd-2:2382/ui');

test("the link has the scheme, address and port of the leader's listener", () => {
  assert.equal(linkTo(on('etcd-1', 'https://10.0.0.1:8443')), 'https://10.0.0.1:8443/ui');
  assert.equal(linkTo(on('etcd-1', 'http://[fd00::1]:80')), 'http://[fd00::1]/ui');
});

test('a listener on all addresses is reached at the host of a client URL', () => {
  const clientUrls = ['unix://etcd:0', 'http://localhost:2379', 'http://0.0.0.0:1', 'http://a:1'];
  for (const uiUrl of ['http://0.0.0.0:2382', 'http://[::]:2382']) {
    assert.equal(linkTo({ ...on('etcd-1', uiUrl), clientUrls }), 'http://a:2382/ui');
    assert.equal(linkTo({ ...on('etcd-1', uiUrl), clientUrls: clientUrls.slice(0, 3) }), undefined);
  }
});

test('of several listeners, one with TLS is preferred', () => {
  const leader = on('etcd-1', 'https://127.0.0.1:1', 'http://[::]:2', 'https://[::]:3');
  assert.equal(linkTo(leader), 'https://etcd-1:3/ui');
});

test('a leader without a web UI gets no link', () => {
  assert.equal(linkTo(on('etcd-1')), undefined);
});

test("another machine's localhost gets no link", () => {
  const own = on('etcd-2', 'http://127.0.0.1:2382');
  const leader = on('etcd-1', 'http://127.0.0.1:2383');
  assert.equal(leaderLink(leader, own, 'http://localhost:2382/ui'), undefined);
});

test('on one machine, localhost is linked unless the browser is elsewhere', () => {
  const own = on('127.0.0.2', 'http://[::]:2382');
  const leader = on('localhost', 'http://127.0.0.1:2383');
  assert.equal(leaderLink(leader, own, 'http://localhost:2382/ui'), 'http://127.0.0.1:2383/ui');
  assert.equal(leaderLink(leader, own, 'http://10.0.0.1:2382/ui'), undefined);
  assert.equal(leaderLink(leader, own, 'http://localhost:9000/ui'), undefined, 'a tunnel');
  const open = on('localhost', 'http://[::]:2383');
  assert.equal(leaderLink(open, own, 'http://10.0.0.1:2382/ui'), 'http://10.0.0.1:2383/ui');
});

test("a load balancer's name and the page's own address are not the leader's", () => {
  const clientUrls = ['http://etcd.example:2379'];
  const leader = on('etcd-1', 'http://[::]:2382');
  assert.equal(linkTo({ ...leader, clientUrls }, { ...OWN, clientUrls }), undefined);
  assert.equal(leaderLink(leader, OWN, 'http://etcd-1:2382/ui'), undefined);
});

test('only http and https become a link, without credentials, path or query', () => {
  const odd = ['javascript:alert(1)', 'data:text/html,x', 'unix:///run/ui', '//a', 'http://', ''];
  assert.equal(linkTo(on('etcd-1', ...odd)), undefined);
  const leader = on('etcd-1', 'http://[::]:2382');
  assert.equal(linkTo({ ...leader, clientUrls: odd }), undefined);
  const secret = 'http://root:sesame@a:1/path?token=t#f';
  assert.equal(linkTo({ ...leader, clientUrls: [secret] }), 'http://a:2382/ui');
  assert.equal(linkTo(on('etcd-1', secret)), 'http://a:1/ui');
});
