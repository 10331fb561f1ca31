import assert from 'node:assert/strict';
import test from 'node:test';
import { listText } from '../../src/base/new-addresses.js';
import { memberLists } from '../../src/config/bootstrap.js';

const initialCluster = 'm1=http://m1:2380,m2=http://m2:2380';
const NEW = 'm1=http://m1.new:2380,m2=http://m2.new:2380';
const member = { name: 'm1', initialCluster, initialAdvertisePeerUrls: ['http://m1.new:2380'] };

test('the initial members are looked for at their new addresses, and the old ones give the id', () => {
  const lists = memberLists({ ...member, newAddresses: NEW.replace(',', ',\n  ') });
  assert.equal(listText(lists.initialMembers), NEW);
  assert.equal(listText(lists.originalMembers ?? []), initialCluster);
});

test('further numbered members follow the new pattern', () => {
  const { initialMembers } = memberLists({ ...member, newAddresses: NEW, clusterSize: 3 });
  assert.equal(listText(initialMembers), `${NEW},m3=http://m3.new:2380`);
});

test('what "member add" has printed since takes precedence', () => {
  const printed = NEW.replace('m2.new', 'm2.later');
  const lists = memberLists({
    ...member,
    newAddresses: NEW,
    initialCluster: printed,
    initialClusterState: 'existing',
  });
  assert.equal(listText(lists.initialMembers), printed);
});

test('a mistyped list is refused', () => {
  for (const [newAddresses, error] of [
    ['http://m1:2380', /lists members like/],
    [',', /lists members like/],
    ['m1=10.0.0.1:2380', /--new-addresses: /],
    ['m1=http://x:2380,m2=http://x:2380', /has http:..x:2380 twice/],
  ] as const) {
    assert.throws(() => memberLists({ ...member, newAddresses }), error);
  }
  assert.throws(
    () => memberLists({ ...member, newAddresses: 'm1=http://x:1', clusterSize: 2 }),
    /numbered/,
  );
});
