import assert from 'node:assert/strict';
import test from 'node:test';
import { memberLists } from '../../src/config/bootstrap.js';

test('further members follow the pattern of the first', () => {
  const initialCluster = 'n2=http://n2.n1:2380,n1=http://n1.n1:2380';
  assert.deepEqual(
    memberLists({ initialCluster, clusterSize: 3 }).initialMembers,
    ['n1', 'n2', 'n3'].map((name) => ({ name, peerUrls: [`http://${name}.n1:2380`] })),
  );
});

test('a list without a pattern is refused, and so is a size beyond seven', () => {
  const lists = [
    '',
    'a=http://a:1',
    'n0=http://10.0.0.1:1',
    'n0=http://n0:1,n2=http://n2:1',
    'n0=http://n0:1,n1=http://n1:2',
  ];
  for (const initialCluster of lists)
    assert.throws(() => memberLists({ initialCluster, clusterSize: 3 }), /names count from 0 or 1/);
  assert.throws(() => memberLists({ initialCluster: 'n0=http://n0:1', clusterSize: 8 }), /1 to 7/);
});
