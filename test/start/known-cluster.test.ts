import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findUnadvertised, isDialed } from '../../src/start/known-cluster.js';

const told = (advertisePeerUrls: string[]) => ({
  name: 'a',
  advertisePeerUrls,
  initialMembers: [],
});

function isRefused(url: string, host: string): boolean {
  const options = { name: 'a', advertisePeerUrls: [url], initialMembers: [] };
  return findUnadvertised({ clusterId: 1n, host, members: [] }, options) !== undefined;
}

test('a member on loopback is refused only if it was dialed at another address', () => {
  assert.ok(isRefused('http://localhost:2380', '10.0.0.4:2380'));
  assert.ok(!isRefused('http://localhost:2380', '127.0.0.1:2380'));
});

test('a call over a Unix socket, whose Host is localhost, proves no missing setting', () => {
  assert.ok(!isRefused('unix:///run/etcd/a.sock', 'localhost'));
  assert.ok(!isRefused('unixs://a:2380', 'localhost'));
});

test('a call over a Unix socket counts at a member that also has another peer URL', () => {
  const advertisePeerUrls = ['unix://a:2380', 'http://a.example:2380'];
  assert.ok(isDialed({ host: 'localhost' }, told(advertisePeerUrls)));
  assert.ok(isDialed({ host: 'a:2380' }, told(advertisePeerUrls)));
  assert.ok(!isDialed({ host: 'localhost' }, told(advertisePeerUrls.slice(1))));
});

test('a Host without a port stands for port 80 or 443', () => {
  assert.ok(!isRefused('http://127.0.0.1:80', '127.0.0.1'));
  assert.ok(isRefused('http://localhost:2380', '10.0.0.4'));
  const isDialedAt = (url: string): boolean => isDialed({ host: '10.0.0.4' }, told([url]));
  assert.ok(isDialedAt('http://10.0.0.4:80'));
  assert.ok(isDialedAt('https://10.0.0.4:443'));
  assert.ok(!isDialedAt('http://10.0.0.4:2380'));
});
