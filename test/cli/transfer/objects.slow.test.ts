/** Which objects a plan spares, and what its preview says. `kubernetes/undo-volumes` has the real controllers. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { KV, Lease } from '../../../src/proto/generated/etcdserverpb.js';
import { CleanupList } from '../../support/cleanup.js';
import { repositoryRoot } from '../../support/repository.js';
import { numbered, type Store, startStore } from './support.js';

type Objects = Record<string, string>;

/** A UID begins with the object's kind. */
const object = (uid: string, metadata = {}, fields = {}) =>
  JSON.stringify({
    apiVersion: 'v1',
    kind: uid.split('-')[0],
    metadata: { uid, ...metadata },
    ...fields,
  });
const ownedBy = (uid: string) => ({
  ownerReferences: [{ kind: uid.split('-')[0], name: 'a', uid }],
});
const claim = (id: string, metadata = {}) => object(`PersistentVolumeClaim-${id}`, metadata);
function volume(
  id: string,
  persistentVolumeReclaimPolicy = 'Delete',
  namespace = 'n',
  metadata = {},
) {
  const claimRef = { namespace, name: 'a', uid: `PersistentVolumeClaim-${id}` };
  return object('PersistentVolume-1', metadata, {
    spec: { claimRef, persistentVolumeReclaimPolicy },
  });
}
const encrypted = (text: string) => `k8s:enc:aescbc:v1:key1:${text.padEnd(32, '\0')}`;
const SHRINKING = {
  apiVersion: 'apps/v1',
  spec: {
    replicas: 1,
    volumeClaimTemplates: [{}],
    persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' },
  },
};
const FINALIZER = { finalizers: ['example.com/cleanup'] };
const MARK = { deletionTimestamp: '2027-01-01T00:00:00Z' };
const [CLAIM, VOLUME, SET] = [
  'persistentvolumeclaims/n/a',
  'persistentvolumes/a',
  'statefulsets/n/a',
];

const cleanup = new CleanupList();
let store: Store;
let registries = 0;

/** Writes `then` below a new prefix, deletes it, and writes `now`. */
async function change(then: Objects, now: Objects) {
  const prefix = `/r${++registries}/`;
  const put = (objects: Objects) => {
    const all = Object.entries({ 'namespaces/n': object('Namespace-1'), ...objects });
    return store.put(Object.fromEntries(all.map(([key, value]) => [prefix + key, value])));
  };
  const revision = await put(then);
  const file = await store.kvorum(`export --prefix=${prefix}`);
  await store.kvorum(`del ${prefix} --prefix`);
  await put(now);
  return {
    prefix,
    revision,
    file,
    undo: `undo --prefix=${prefix} --rev=${revision} --delete-newer`,
  };
}

/** For each key: its value then, its value now, and what `undo --delete-newer` does. */
const SCENES: Record<string, Record<string, [string, string, string]>> = {
  'an object with a finalizer, unless it only changes or the finalizer is an inner one': {
    'services/specs/n/a': [object('Service-1'), object('Service-2', FINALIZER), 'spared'],
    'services/specs/n/b': ['', object('Service-3', FINALIZER), 'spared'],
    'services/specs/n/c': [object('Service-4'), object('Service-4', FINALIZER), 'replace'],
    'services/specs/n/d': ['', object('Service-5', { finalizers: ['orphan'] }), 'delete'],
    'services/specs/n/e': [object('Service-6', FINALIZER), object('Service-7'), 'replace'],
  },
  'a claim from a mark of deletion, but not from its removal': {
    [CLAIM]: [claim('1', MARK), claim('1'), 'spared'],
    [`${CLAIM}2`]: [claim('2'), claim('2', MARK), 'replace'],
  },
  'owners at any distance, also in a circle': {
    'clusterroles/a': ['', object('ClusterRole-1', ownedBy('ConfigMap-1')), 'spared'],
    'configmaps/n/a': ['', object('ConfigMap-1', ownedBy('ClusterRole-1')), 'spared'],
    'configmaps/n/b': ['', object('ConfigMap-2'), 'delete'],
    [CLAIM]: ['', claim('1', ownedBy('ConfigMap-1')), 'spared'],
  },
  'the definition of an object with a finalizer': {
    'a.io/carts/n/a': ['', object('Cart-1', FINALIZER), 'spared'],
    'apiextensions.k8s.io/customresourcedefinitions/carts.a.io': ['', object('D-1'), 'spared'],
    'apiextensions.k8s.io/customresourcedefinitions/tills.a.io': ['', object('D-2'), 'delete'],
  },
  "the definition of a claim's owner": {
    'a.io/carts/n/a': ['', object('Cart-1'), 'spared'],
    'apiextensions.k8s.io/customresourcedefinitions/carts.a.io': ['', object('D-1'), 'spared'],
    [CLAIM]: ['', claim('1', ownedBy('Cart-1')), 'spared'],
  },
  'the definition of what may own an encrypted claim': {
    'a.io/carts/n/a': ['', encrypted('1'), 'spared'],
    'a.io/cartusers/n/a': ['', encrypted('1'), 'spared'],
    'apiextensions.k8s.io/customresourcedefinitions/carts.a.io': ['', object('D-1'), 'spared'],
    [CLAIM]: ['', encrypted('2'), 'spared'],
  },
  'the namespace of a claim that has a copy with its UID': {
    'clusterroles/a': ['', object('ClusterRole-1'), 'delete'],
    'namespaces/m': ['', object('Namespace-2'), 'spared'],
    'persistentvolumeclaims/m/a': ['', claim('1'), 'spared'],
    [CLAIM]: [claim('1'), claim('1'), 'same'],
  },
  'the retained volume of a terminating claim that has a copy with its UID': {
    'clusterroles/a': [object('ClusterRole-1'), object('ClusterRole-2'), 'replace'],
    'persistentvolumeclaims/m/a': [claim('1'), claim('1', MARK), 'replace'],
    [CLAIM]: [claim('1'), claim('1'), 'same'],
    [VOLUME]: [volume('1', 'Delete', 'm'), volume('1', 'Retain', 'm'), 'spared'],
  },
  'the owner of a claim, but not its volume, beside copies with its UID': {
    'clusterroles/a': [object('ClusterRole-1'), object('ClusterRole-2'), 'replace'],
    'persistentvolumeclaims/m/a': [claim('1', MARK), claim('1', MARK), 'same'],
    [CLAIM]: [claim('1', ownedBy('StatefulSet-1')), claim('1', ownedBy('StatefulSet-1')), 'same'],
    'persistentvolumeclaims/o/a': [claim('1'), claim('1'), 'same'],
    [SET]: ['', object('StatefulSet-1'), 'spared'],
    [VOLUME]: [volume('1'), '', 'create'],
  },
  'a claim from the return of its namespace with a mark': {
    'namespaces/m': [object('Namespace-2', MARK), '', 'spared'],
    'persistentvolumeclaims/m/a': [claim('1'), claim('1'), 'same'],
  },
  'a retained volume whose claim or namespace is terminating, now or then': {
    'namespaces/now': [object('Namespace-2'), object('Namespace-2', MARK), 'replace'],
    'namespaces/then': [object('Namespace-3', MARK), '', 'create'],
    'persistentvolumeclaims/now/a': [claim('1'), '', 'create'],
    'persistentvolumeclaims/now/b': [claim('2'), claim('2'), 'same'],
    'persistentvolumeclaims/then/a': [claim('3'), '', 'create'],
    [CLAIM]: [claim('4', MARK), claim('4', { ...MARK, labels: { a: 'b' } }), 'replace'],
    [`${VOLUME}1`]: [volume('1', 'Delete', 'now'), volume('1', 'Retain', 'now'), 'spared'],
    [`${VOLUME}2`]: [volume('2', 'Delete', 'now'), volume('2', 'Retain', 'now'), 'spared'],
    [`${VOLUME}3`]: [volume('3', 'Delete', 'then'), '', 'spared'],
    [`${VOLUME}4`]: [volume('4'), volume('4', 'Retain'), 'spared'],
    [`${CLAIM}5`]: [
      claim('5', ownedBy('Pod-1')),
      claim('5', { ...MARK, ...ownedBy('Pod-1') }),
      'replace',
    ],
    [`${VOLUME}5`]: [volume('5'), volume('5', 'Retain'), 'spared'],
  },
  'what would belong to an old object that stays away': {
    'configmaps/n/a': [object('ConfigMap-1', ownedBy('Secret-1')), '', 'spared'],
    'secrets/n/a': [object('Secret-1', ownedBy('Service-1')), object('Secret-2'), 'spared'],
    'services/specs/n/a': [object('Service-1'), object('Service-2', FINALIZER), 'spared'],
  },
  'the disk of a deleted volume whose claim stays away': {
    [CLAIM]: [claim('1'), claim('2'), 'spared'],
    [VOLUME]: [volume('1'), '', 'spared'],
    [`${VOLUME}2`]: [volume('3', 'Retain'), '', 'create'],
  },
  'the disk of a terminating volume whose claim is gone': {
    [VOLUME]: [volume('1', 'Delete', 'n', MARK), volume('1', 'Retain', 'n', MARK), 'spared'],
    [`${VOLUME}2`]: [volume('2', 'Delete', 'n', MARK), '', 'spared'],
  },
  'a volume that names its claim without a namespace': {
    [CLAIM]: [claim('1'), claim('1'), 'same'],
    [VOLUME]: [volume('1', 'Delete', ''), '', 'spared'],
  },
  'the owner of an object whose key is deeper than its namespace is read': {
    'configmaps/n/a': [object('ConfigMap-1'), object('ConfigMap-2'), 'replace'],
    'clusterroles/a': ['', object('ClusterRole-1'), 'spared'],
    'a.io/a.io/carts/n/a': [
      '',
      object('Cart-1', { ...FINALIZER, ...ownedBy('ClusterRole-1') }),
      'spared',
    ],
  },
  'nothing whose owner comes back or exists': {
    [CLAIM]: [claim('1', ownedBy('StatefulSet-1')), claim('1'), 'replace'],
    [`${CLAIM}2`]: [claim('2'), claim('2'), 'same'],
    [VOLUME]: [volume('2'), volume('2', 'Retain'), 'replace'],
    [`${VOLUME}2`]: [volume('3', 'Retain', 'n', ownedBy('ConfigMap-1')), '', 'create'],
    'configmaps/n/a': [object('ConfigMap-1'), object('ConfigMap-1'), 'same'],
    [SET]: [object('StatefulSet-1'), '', 'create'],
  },
  'a claim whose old owner would lack its own': {
    [CLAIM]: [claim('1', ownedBy('StatefulSet-1')), claim('1'), 'spared'],
    [SET]: [object('StatefulSet-1', ownedBy('ClusterRole-1')), '', 'spared'],
  },
  'the claims of pods that a deleted or encrypted StatefulSet would find too many': {
    'pods/n/a-1': [object('Pod-1'), object('Pod-1'), 'same'],
    'pods/n/b-0': [object('Pod-2'), object('Pod-2'), 'same'],
    'pods/n/c-1': [object('Pod-3'), object('Pod-3'), 'same'],
    'persistentvolumeclaims/n/data-c-1': ['', claim('1'), 'spared'],
    'statefulsets/n/a': [object('StatefulSet-1', {}, SHRINKING), '', 'spared'],
    'statefulsets/n/b': [object('StatefulSet-2', {}, SHRINKING), '', 'create'],
    'statefulsets/n/c': [encrypted('1'), encrypted('2'), 'spared'],
    'statefulsets/n/d': [encrypted('1'), encrypted('2'), 'replace'],
    'statefulsets/n/e': [object('StatefulSet-3'), object('StatefulSet-3'), 'same'],
  },
  'a newer namespace with a claim, whose pods go on running': {
    'namespaces/m': ['', object('Namespace-2'), 'spared'],
    'persistentvolumeclaims/m/a': ['', claim('1'), 'spared'],
    'pods/m/a': ['', object('Pod-1', { ownerReferences: [{ controller: true }] }), 'running'],
  },
  'no volume whose encrypted claim an interrupted run has written': {
    [CLAIM]: [encrypted('1'), encrypted('1'), 'same'],
    [VOLUME]: [volume('1'), '', 'create'],
  },
  'encrypted storage, and what may own it': {
    [CLAIM]: [encrypted('1'), encrypted('2'), 'spared'],
    [VOLUME]: ['', encrypted('1'), 'spared'],
    [SET]: ['', encrypted('1'), 'spared'],
    'secrets/n/a': [encrypted('1'), encrypted('2'), 'replace'],
  },
  'an encrypted owner, but not the Secret of its name': {
    [CLAIM]: ['', claim('1', ownedBy('StatefulSet-1')), 'spared'],
    [SET]: [encrypted('1'), encrypted('2'), 'spared'],
    'secrets/n/a': ['', encrypted('2'), 'delete'],
  },
};

describe('a plan', { concurrency: 4 }, () => {
  before(async () => {
    store = await startStore(cleanup);
  });
  after(() => cleanup.run());

  for (const [name, scene] of Object.entries(SCENES)) {
    it(`spares ${name}`, async () => {
      const column = (at: number): Objects =>
        Object.fromEntries(
          Object.entries(scene).flatMap(([key, row]) => (row[at] ? [[key, row[at]]] : [])),
        );
      const { undo } = await change(column(0), column(1));
      const lines = (await store.kvorum(`${undo} --list`)).matchAll(/^(\w+) +\/r\d+\/(\S+)$/gm);
      const actions = Object.fromEntries([...lines].map(([, action, key]) => [key, action]));
      assert.deepEqual(actions, { 'namespaces/n': 'same', ...column(2) });
    });
  }

  it('overwrites an encrypted volume only if its key is named, which a prefix does not do', async () => {
    const key = (await change({}, {})).prefix + VOLUME;
    const revision = await store.put({ [key]: encrypted('1') });
    await store.put({ [key]: encrypted('2') });
    assert.match(
      await store.kvorum(`undo --prefix=${key} --rev=${revision}`),
      /left alone, because the object is encrypted.*Nothing else/s,
    );
    assert.match(
      await store.kvorum(`undo ${key} --rev=${revision}`),
      /1 key to replace.*1 key named/s,
    );
  });

  for (const [recreated, written] of Object.entries({
    'statefulsets/n/other': 2,
    [SET]: 0,
    'a.io/carts/n/a': 0,
  })) {
    it(`takes back ${written} of an encrypted claim and StatefulSet if ${recreated} stays away`, async () => {
      const { prefix } = await change({}, {});
      const keys = ['persistentvolumeclaims/n/data-a-0', SET, recreated];
      const put = (text: string) =>
        store.put(Object.fromEntries(keys.map((key) => [prefix + key, encrypted(text)])));
      const revision = await put('1');
      await store.client.delete(prefix + recreated);
      await put('2');
      const output = await store.kvorum(
        `undo --prefix=${prefix} --rev=${revision} --allow-other-encodings`,
      );
      for (const line of [/(\d) keys? to replace/, /warning: (\d) key.*can cost a volume/])
        assert.equal(Number(line.exec(output)?.[1] ?? 0), written, output);
    });
  }

  it('reads no other namespace for a claim that its own one owns', async () => {
    const owned = claim('1', ownedBy('Namespace-1'));
    const { undo } = await change({ [CLAIM]: owned }, { [CLAIM]: claim('1') });
    const { stdout, stderr } = await store.run(undo);
    assert.match(stdout, /1 key to replace/);
    assert.doesNotMatch(stderr, /Reading all objects/);
  });

  it('warns before it recreates an encrypted volume', async () => {
    const { undo } = await change({ [VOLUME]: encrypted('1') }, {});
    assert.match(await store.kvorum(undo), /can cost a volume/);
  });

  it('imports an encrypted volume only after a confirmation', async () => {
    const { prefix, file } = await change({ [VOLUME]: encrypted('1') }, {});
    const { stdout, stderr, exitCode } = await store.run('import -', file);
    assert.match(stdout, /can cost a volume/);
    assert.match(stderr, /Nothing was changed. To do this, add: --yes/);
    assert.equal(exitCode, 1);
    assert.equal(await store.kvorum(`get ${prefix}${VOLUME}`), '');
    assert.match(await store.kvorum('import - --yes', file), /Done: 1 of 1 key/);
  });

  it('warns a user who may not read what an object owns', async (t) => {
    const own = await startStore(t, { flags: ['--bcrypt-cost=4'] });
    const small = await own.put({
      '/r/namespaces/n': object('Namespace-1'),
      [`/r/${SET}`]: object('StatefulSet-1', {}, SHRINKING),
    });
    await own.put({ [`/r/${SET}`]: object('StatefulSet-1') });
    for (const line of [
      'user add root:r',
      'user add u:u',
      'role add u',
      'user grant-role u u',
      'auth enable',
    ])
      await own.kvorum(line);
    for (const resource of ['statefulsets', 'namespaces']) {
      await own.kvorum(`--user=root:r role grant-permission u readwrite /r/${resource}/ --prefix`);
      for (const flags of ['--rev=1 --delete-newer', `--rev=${small}`]) {
        const output = await own.kvorum(`--user=u:u undo --prefix=/r/statefulsets/ ${flags}`);
        assert.match(output, /warning: this user may not read all objects/);
      }
    }
  });

  it('imports a claim that is named as advised, and not its neighbour', async () => {
    const { prefix, file } = await change(
      { [CLAIM]: claim('1'), [`${CLAIM}0`]: claim('2') },
      { [CLAIM]: claim('3'), [`${CLAIM}0`]: claim('4') },
    );
    const [, flags = ''] =
      /the file with (.*)\./.exec(await store.kvorum('import - -y', file)) ?? [];
    const output = await store.kvorum(
      `import - -y ${flags.replaceAll('KEY', prefix + CLAIM)}`,
      file,
    );
    assert.match(output, /warning: 1 key named.*Done: 1 of 1 key\. 1 more left alone/s);
    assert.deepEqual(Object.values(await store.content(prefix + CLAIM)), [claim('1'), claim('4')]);
  });

  for (const [name, form] of Object.entries({ plain: (text: string) => text, encrypted })) {
    it(`writes a volume after its claim in a deleted namespace (${name})`, async () => {
      const then = {
        'namespaces/m': object('Namespace-2'),
        'persistentvolumeclaims/m/a': form(claim('1')),
        [VOLUME]: form(volume('1', 'Delete', 'm')),
      };
      const { prefix, undo } = await change(then, {});
      await store.kvorum(`${undo} --yes --allow-other-encodings`);
      const [first, second] = (await store.client.range(`${prefix}persistent`)).kvs;
      assert.ok(Number(first?.modRevision) < Number(second?.modRevision));
    });
  }

  it('decides each owned object once, also beyond the first block of its spool', async () => {
    const large = object('Secret-1', ownedBy('Service-1'), { data: { a: 'a'.repeat(100_000) } });
    const { prefix, undo } = await change(numbered('secrets/n/', 35, large), {});
    assert.match(await store.kvorum(`${undo} --yes`), /Done: 35 of 35 keys\.\n$/);
    assert.deepEqual(
      await store.content(`${prefix}secrets/`),
      numbered(`${prefix}secrets/n/`, 35, large),
    );
  });

  it('leaves a volume out if somebody recreates its claim first', async () => {
    const { prefix, undo } = await change({ [CLAIM]: claim('1'), [VOLUME]: volume('1') }, {});
    const put = [
      `--endpoints=${store.member.clientUrl}`,
      '--command-timeout=60s',
      'put',
      prefix + CLAIM,
      claim('2'),
    ];
    const { stdout, exitCode } = await store.run(`${undo} --yes`, '', (text) => {
      if (text.startsWith('Writing.')) execFileSync(join(repositoryRoot, 'bin/etcdctl'), put);
    });
    assert.match(stdout, /2 keys changed meanwhile.*Done: 0 of 2 keys\.\n$/s);
    assert.equal(exitCode, 0);
    assert.deepEqual(Object.values(await store.content(`${prefix}persistent`)), [claim('2')]);
  });

  it('takes a retained volume back in a second run, when its claim is back', async () => {
    const { prefix, undo } = await change(
      { [CLAIM]: claim('1'), [VOLUME]: volume('1') },
      {
        'namespaces/n': object('Namespace-1', MARK),
        [CLAIM]: claim('1', MARK),
        [VOLUME]: volume('1', 'Retain'),
      },
    );
    const [, flags] = /To do this, add: (.*)/.exec(await store.kvorum(undo)) ?? [];
    const claimAndVolume = async () => Object.values(await store.content(`${prefix}persistent`));

    assert.match(await store.kvorum(`${undo} ${flags}`), /Done: 2 of 2 keys\. 1 more left alone/);
    assert.deepEqual(await claimAndVolume(), [claim('1'), volume('1', 'Retain')]);
    assert.match(await store.kvorum(`${undo} ${flags}`), /Done: 1 of 1 key\./);
    assert.deepEqual(await claimAndVolume(), [claim('1'), volume('1')]);
  });

  it('fails if it has brought back an object that is being deleted', async () => {
    const { undo } = await change({ [CLAIM]: claim('1', MARK) }, {});
    const { stdout, exitCode } = await store.run(`${undo} --yes`);
    assert.match(stdout, /1 key did not stay\.\n$/);
    assert.equal(exitCode, 1);
  });

  it('begins its preview with counts by kind, names each kind, and ends with Events', async () => {
    const then = {
      ...numbered('configmaps/n/', 30, object('ConfigMap-1')),
      ...numbered('events/n/', 9, object('Event-1')),
      ...numbered('secrets/n/', 2, object('Secret-1')),
      'services/specs/n/a': object('Service-1'),
      text: 'text',
    };
    const now = { 'services/specs/n/a': object('Service-2'), 'secrets/n/new': object('Secret-2') };
    const output = await store.kvorum((await change(then, now)).undo);
    assert.deepEqual(output.split('\n').slice(0, 6), [
      'Changes by kind:',
      '  ConfigMap: 30 to create',
      '  Secret: 2 to create, 1 to delete',
      '  Service: 1 to replace',
      '  other keys: 1 to create',
      '  Event: 9 to create',
    ]);
    const [others = '', events = ''] = output.split('9 keys of Events to create:');
    assert.match(others, /secrets\/n\/0.*secrets\/n\/1.*and 13 more.*to replace.*to delete/s);
    assert.deepEqual(
      [others, events].map((text) => text.split('/events/').length - 1),
      [0, 9],
    );
  });

  it('leaves an Event that has recurred with its later lease', async () => {
    const key = `${(await change({}, {})).prefix}events/n/a`;
    const report = async (count: number) => {
      const { id } = await store.client.call(Lease.methods.leaseGrant, { ttl: 3600 });
      const value = Buffer.from(object('Event-1', {}, { count }));
      return store.client.call(KV.methods.put, { key: Buffer.from(key), value, lease: id });
    };
    const { header } = await report(1);
    await report(2);
    assert.match(await store.kvorum(`undo ${key} --rev=${header?.revision}`), /Nothing to change/);
  });
});
