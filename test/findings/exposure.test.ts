import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openAddresses } from '../../src/embed/exposure.js';

const isOpen = (address: string, isSecure: boolean, checksCertificates: boolean): boolean =>
  openAddresses(
    'flag',
    [{ address, isSecure, isUnix: address.startsWith('/') }],
    checksCertificates,
  ) !== false;

test('loopback and Unix sockets are not open to the network', () => {
  for (const address of ['127.0.0.1:2379', '127.1.2.3:2379', '[::1]:2379', '/run/etcd.sock'])
    assert.equal(isOpen(address, false, false), false, address);
});

test('other addresses are open unless they have TLS and check certificates, as under kubeadm', () => {
  for (const address of ['0.0.0.0:2379', '[::]:2379', '10.0.0.1:2380']) {
    assert.deepEqual(
      [
        isOpen(address, false, false),
        isOpen(address, true, false),
        isOpen(address, false, true),
        isOpen(address, true, true),
      ],
      [true, true, true, false],
    );
  }
});
