import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse, parseAllDocuments } from 'yaml';
import { loadConfig } from '../../src/config/index.js';
import { RESTART_CASES } from '../server/restart-cases.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { CHART, EVERYTHING, helm, IMAGE, render } from './chart.js';

test('helm lint finds nothing', async (t) => {
  for (const values of [undefined, { ...IMAGE, members: 1 }, EVERYTHING]) {
    const { exitCode, stdout, stderr } = await helm(t, ['lint', '--strict', CHART], values);
    assert.equal(exitCode, 0, stdout + stderr);
  }
});

test('the default tag of the image is the version of the package', () => {
  const { appVersion } = parse(readFileSync(join(CHART, 'Chart.yaml'), 'utf8'));
  const { version } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8'));
  assert.equal(appVersion, version);
});

test('three members have a disruption budget, and one has none', async (t) => {
  const common = ['Service', 'Service', 'StatefulSet'];
  const [three, one] = [await render(t, {}), await render(t, { members: 1 })];
  assert.deepEqual(three.kinds, [
    'ConfigMap',
    'Job',
    'NetworkPolicy',
    'PodDisruptionBudget',
    ...common,
  ]);
  assert.deepEqual(one.kinds, ['ConfigMap', 'Job', 'NetworkPolicy', ...common]);
});

test('the server takes every flag that the chart can set', async (t) => {
  const [{ args }] = (await render(t, EVERYTHING)).statefulSet.spec.template.spec.containers;
  const argv = args.map((arg) => arg.replaceAll('$(POD_NAME)', 'db-kvorum-0'));
  const request = await loadConfig(argv, {});
  assert.ok(request.action === 'start');
  assert.deepEqual(request.config.initialRestore, {
    url: 'file:///backup/db',
    cluster: '536f0188ef2075ac',
    unixMs: Date.parse('2026-12-17T09:30:00Z'),
    isOptional: true,
  });
});

test('pods with a role need no Secret for a bucket', async (t) => {
  const values = { backup: { url: 's3://backups/db' }, serviceAccountName: 'backup-writer' };
  const { spec } = (await render(t, values)).statefulSet.spec.template;
  assert.equal(spec.serviceAccountName, 'backup-writer');
  assert.ok(spec.containers[0].args.includes('--backup-url=s3://backups/db'));
  assert.equal(spec.containers[0].envFrom, undefined);
});

test('a name that YAML reads as a boolean stays a text', async (t) => {
  const values = { ...EVERYTHING, fullnameOverride: 'on' };
  const { stdout } = await helm(t, ['template', 'db', CHART], values);
  const documents = parseAllDocuments(stdout, { version: '1.1' });
  const names = new Set(documents.map((document) => document.getIn(['metadata', 'name'])));
  assert.deepEqual([...names].sort(), ['on', 'on-members', 'on-resize', 'on-size']);
});

test('a registry may have a port, and a tag a digest', async (t) => {
  const image = { repository: 'registry.example.com:5000/etcd', tag: `1@sha256:${'a'.repeat(64)}` };
  const { stdout } = await helm(t, ['template', 'db', CHART], { image });
  assert.ok(stdout.includes(`image: "${image.repository}:${image.tag}"`));
});

test('values that lack the newer defaults, as after --reuse-values, give the same objects', async (t) => {
  const chart = temporaryDirectory(t);
  cpSync(CHART, chart, { recursive: true });
  cpSync(join(repositoryRoot, 'test/helm/reused-values.yaml'), join(chart, 'values.yaml'));
  const values = { auth: { rootPasswordSecretName: 'root', jwtSecretName: 'jwt' } };
  for (const given of [{}, values])
    assert.deepEqual((await render(t, given, chart)).objects, (await render(t, given)).objects);
});

test('common labels, annotations and ports are everywhere', async (t) => {
  const tls = { certManager: { issuerRef: { name: 'ca' } } };
  const { objects, find } = await render(t, { ...EVERYTHING, tls });
  for (const { metadata } of [
    ...objects,
    find('Job').spec.template,
    find('StatefulSet').spec.template,
  ])
    assert.deepEqual([metadata.labels.owner, metadata.annotations.note], ['storage', 'text']);
  assert.doesNotMatch(JSON.stringify(objects), /\b23(79|80|81)\b/);
});

test("cert-manager writes the pods' Secret, for the names that members check", async (t) => {
  const tls = { certManager: { issuerRef: { name: 'ca' }, dnsNames: ['db.example.com'] } };
  const { find, statefulSet } = await render(t, { tls });
  const { secretName, dnsNames } = find('Certificate').spec;
  const mounted = statefulSet.spec.template.spec.volumes?.flatMap(
    ({ secret }) => secret?.secretName ?? [],
  );
  assert.deepEqual(mounted, [secretName, secretName]);
  for (const name of [
    '*.db-kvorum-members.default.svc.cluster.local',
    'db-kvorum',
    'db.example.com',
  ])
    assert.ok(dnsNames.includes(name), name);
});

test('a parent chart', async (t) => {
  const parent = temporaryDirectory(t);
  cpSync(CHART, join(parent, 'charts/kvorum'), { recursive: true });
  const dependencies = ['one', 'two'].map((alias) => ({ name: 'kvorum', version: '*', alias }));
  writeFileSync(
    join(parent, 'Chart.yaml'),
    JSON.stringify({ apiVersion: 'v2', name: 'app', version: '1.0.0', dependencies }),
  );
  const global = { imageRegistry: 'mirror.example.com', imagePullSecrets: ['a', { name: 'b' }] };
  const { objects } = await render(
    t,
    { global, one: IMAGE, two: { ...IMAGE, nameOverride: 'two' } },
    parent,
  );
  const withPods = objects.filter(({ spec }) => spec?.template);

  await t.test('has Services and budgets that select the members of their own cluster', () => {
    for (const { kind, metadata, spec } of objects) {
      if (kind !== 'Service' && kind !== 'PodDisruptionBudget') continue;
      const wanted = Object.entries(spec.selector.matchLabels ?? spec.selector);
      const selected = withPods.filter((each) =>
        wanted.every(([label, value]) => each.spec.template.metadata.labels[label] === value),
      );
      assert.deepEqual(
        selected.map((each) => each.metadata.name),
        [metadata.name.replace('-members', '')],
      );
    }
  });

  await t.test('gives all pods its registry and pull secrets', () => {
    assert.equal(withPods.length, 4);
    for (const { spec } of withPods.map((each) => each.spec.template)) {
      assert.match(spec.containers[0].image, /^mirror.example.com\/kvorum:/);
      assert.deepEqual(spec.imagePullSecrets, [{ name: 'a' }, { name: 'b' }]);
    }
  });

  await t.test('is told to allow the loss of a quorum below the alias', () => {
    assert.deepEqual(JSON.stringify(objects).match(/(?<=")[\w.]+(?=allowQuorumLoss=p)/g), [
      'one.',
      'two.',
    ]);
  });

  await t.test('cannot give two clusters one name', async () => {
    const { stderr } = await helm(t, ['template', 'db', parent], { one: IMAGE, two: IMAGE });
    assert.match(stderr, /have the name db-kvorum: set nameOverride/);
  });
});

test("a parent's global values may have any shape", async (t) => {
  const shapes: [global: object, secrets: string[], warnings: number][] = [
    [{ imagePullSecrets: 'a', imageRegistry: { host: 'mirror.example.com' } }, ['a'], 1],
    [{ imagePullSecrets: { name: 'a', password: 'sesame' }, imageRegistry: true }, ['a'], 1],
    [{ imagePullSecrets: { enabled: true }, imageRegistry: 'https://mirror.example.com' }, [], 2],
    [
      { imagePullSecrets: [null, 1, '{{ .Release.Name }}-a', '{{ .Values.parent.secret }}'] },
      ['db-a'],
      1,
    ],
  ];
  for (const [global, secrets, warnings] of shapes) {
    const { spec } = (await render(t, { global })).find('StatefulSet').spec.template;
    assert.deepEqual(
      spec.imagePullSecrets ?? [],
      secrets.map((name) => ({ name })),
    );
    assert.ok(spec.containers[0].image.startsWith(`${IMAGE.image.repository}:`));
    const notes = await helm(t, ['install', 'db', CHART, '--dry-run=client'], { ...IMAGE, global });
    assert.equal(notes.stdout.match(/WARNING: .*global\.image/g)?.length, warnings);
  }
});

test('templates in values give the same objects as their results', async (t) => {
  const values = (release: string, name: string, namespace: string) => ({
    global: { team: 'shop' },
    commonLabels: { [`${release}/team`]: release },
    commonAnnotations: { owner: `"${namespace}": it's\nours` },
    service: { annotations: { host: `${name}.example.com` } },
    tls: { secretName: `${name}-tls` },
    auth: { rootPasswordSecretName: release },
    image: { ...IMAGE.image, pullSecrets: [release] },
    extraArgs: [`--log-outputs=/extra/${release}.log`],
    extraEnv: [{ name: 'OWNER', value: namespace }],
    extraVolumes: [{ name: release, secret: { secretName: name, defaultMode: 288 } }],
    extraVolumeMounts: [{ name: release, mountPath: '/extra', readOnly: true }],
    tolerations: [{ key: release, tolerationSeconds: 31_536_000 }],
  });
  const plain = await render(t, values('db', 'db-kvorum', 'default'));
  for (const given of [
    values('{{ .Release.Name }}', '{{ include "kvorum.name" . }}', '{{$.Release.Namespace}}'),
    values(
      '{{- if eq .Values.global.team "shop" }}db{{ end }}',
      '{{ template "common.names.fullname" . }}',
      '{{ include "common.names.namespace" . }}',
    ),
  ])
    assert.deepEqual((await render(t, given)).objects, plain.objects);
});

test('templates of other programs stay as they are', async (t) => {
  const foreign = {
    vault: '{{- with secret "db/creds" -}}\n{{ .Data.data.password }}\n{{- end }}',
    prometheus: '{{ $labels.pod }} has {{ .Value | humanize }}',
    alertmanager: '{{ template "slack.title" . }} {{ .CommonLabels.Values.Len }}',
    mixed: '{{ $labels.pod }} in {{ .Release.Namespace }}',
    field: '{{ .Release.Name }} {{ .Data.data.password }}',
    grafana: '{{ .Values.B.Value }}',
    withoutParent: '{{ include "parent.fullname" . }}',
    json: '{"a":{"b":"{{"}} .Release.Name',
  };
  const podAnnotations = { ...foreign, quoted: '{{`{{ .Release.Name }}`}}' };
  const { metadata } = (await render(t, { podAnnotations })).find('StatefulSet').spec.template;
  assert.deepEqual(metadata.annotations, { ...foreign, quoted: '{{ .Release.Name }}' });
});

test('harmless values without an effect get a warning', async (t) => {
  const notes = async (values: object) =>
    (await helm(t, ['install', 'db', CHART, '--dry-run=client'], { ...IMAGE, ...values })).stdout;
  assert.doesNotMatch(await notes({}), /WARNING/);
  const values = {
    tls: { clientCertAuth: false },
    backup: { retention: '1d' },
    enabled: false,
    serviceMonitor: { interval: '1m' },
    global: { storageClass: 'fast' },
  };
  assert.equal((await notes(values)).match(/WARNING: .* no effect/g)?.length, 5);
});

test('antiAffinity=required also holds beside an affinity', async (t) => {
  const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
  const affinityOf = async (values: object) =>
    (await render(t, values)).find('StatefulSet').spec.template.spec.affinity;
  const [apart] = (await affinityOf({ antiAffinity: 'required' })).podAntiAffinity[REQUIRED];
  const own = { topologyKey: 'zone', labelSelector: { matchLabels: { a: 'b' } } };
  const affinity = { nodeAffinity: {}, podAntiAffinity: { [REQUIRED]: [own] } };
  assert.deepEqual(await affinityOf({ affinity }), affinity);
  assert.deepEqual(await affinityOf({ affinity, antiAffinity: 'required' }), {
    nodeAffinity: {},
    podAntiAffinity: { [REQUIRED]: [own, apart] },
  });
});

const REFUSED: readonly (readonly [values: object, error: RegExp])[] = [
  [{ image: { repository: '' } }, /set image.repository/],
  [{ image: { repository: 'registry.example.com/kvorum:1.0' } }, /set image.tag/],
  [{ image: { repository: 'registry.example.com/kvorum@sha256:12ab' } }, /set image.tag/],
  [{ image: { repository: 'https://registry.example.com/kvorum' } }, /without a scheme/],
  [{ tls: { secretName: '{{ .Values.global.none }}' } }, /tls.secretName: its template gives ""/],
  [{ members: 2 }, /members.* 1, 3/],
  [{ extraArgs: ['--cluster-size=5'] }, /the chart sets --cluster-size itself/],
  [{ ports: { client: 2380 } }, /must differ/],
  [{ auth: { jwtTtl: '1h' } }, /no effect without auth.jwtSecretName/],
  [{ auth: { rootPasswordSecretKey: 'a' } }, /no effect without auth.rootPasswordSecretName/],
  [{ autoCompaction: { mode: 'revision', retention: '1h' } }, /needs a number/],
  [{ tls: { certManager: { dnsNames: ['a'] } } }, /without issuerRef.name/],
  [{ storage: { enabled: false, size: '1Gi' } }, /no effect with storage.enabled=false/],
  [{ readinessProbe: { enabled: false } }, /need the readinessProbe/],
  [{ extraVolumes: [{ name: 'a' }] }, /without an entry in extraVolumeMounts/],
  [{ commonLabels: { 'app.kubernetes.io/name': 'a' } }, /commonLabels: the chart sets/],
  [{ restore: { enabled: true, url: 'file:///restore/etcd.db' } }, /is on no volume/],
  [
    { restore: { enabled: true, url: 'file:///restore/a', claimName: 'data-db-kvorum-0' } },
    /own claim/,
  ],
  [
    { restore: { enabled: true, url: 'file:///restore/etcd.db', claimName: 'a', cluster: 'ab' } },
    /no effect on a snapshot file/,
  ],
  [{ replicas: 3 }, /replicas.* not allowed/],
  [{ storage: { size: 'much' } }, /storage.size/],
  [{ storage: { size: '0Gi' } }, /storage.size/],
  [{ fullnameOverride: 'x'.repeat(53) }, /at most 52/],
  [{ backup: { url: 'gs://bucket' } }, /backup.url/],
  [{ backup: { url: 'file:///backup' } }, /is on no volume/],
  [{ backup: { url: 'file:///backups', claimName: 'b' } }, /is on no volume/],
  [{ backup: { url: 'file:///backup/../tmp', claimName: 'b' } }, /is on no volume/],
  [{ backup: { baseInterval: '0h0s' } }, /backup.baseInterval/],
  [{ backup: { claimName: 'b' } }, /nothing is backed up without backup.url/],
  [{ restore: { enabled: true } }, /needs restore.url or backup.url/],
  [{ restore: { url: 's3://bucket' } }, /no effect without restore.enabled/],
  [{ restore: { at: 'yesterday' } }, /restore.at/],
  [{ restore: { at: '2026-12-17T9Z' } }, /restore.at/],
  [
    {
      backup: { url: 'file:///backup', claimName: 'b' },
      restore: { enabled: true, at: '2026-02-30T09:30:00Z' },
    },
    /no such day/,
  ],
  [{ extraArgs: ['--quota-backend-bytes 8Gi'] }, /write --quota-backend-bytes=/],
  [{ extraEnv: [{ name: 'ETCD_DATA_DIR', value: '/tmp' }] }, /the chart sets --data-dir itself/],
  [{ extraEnv: [{ name: 'ETCD_CONFIG_FILE', value: '/a' }] }, /--config-file does not work/],
  [{ extraEnv: [{ name: 'POD_NAME', value: 'a' }] }, /the chart sets POD_NAME itself/],
  [{ extraEnv: [{ name: 'ETCD_UI', value: true }] }, /extraEnv.0.value/],
  [{ extraArgs: ['--ui'], extraEnv: [{ name: 'ETCD_UI', value: 'true' }] }, /also in extraArgs/],
  [{ extraArgs: ['--data-dir=/tmp'] }, /the chart sets --data-dir itself/],
  [{ extraArgs: ['--wal-dir=/tmp'] }, /--wal-dir does not work with this chart/],
  [{ extraArgs: ['--force-new-cluster'] }, /each pod a cluster of its own/],
  [{ extraEnv: [{ name: 'ETCD_FORCE_NEW_CLUSTER', value: '1' }] }, /a cluster of its own/],
  [{ podLabels: { 'app.kubernetes.io/name': 'x' } }, /podLabels: the chart sets/],
];

for (const [values, error] of REFUSED) {
  test(`${JSON.stringify(values)} is refused`, async (t) => {
    const { exitCode, stderr } = await helm(t, ['template', 'db', CHART], { ...IMAGE, ...values });
    assert.equal(exitCode, 1);
    assert.match(stderr, error);
  });
}

test("the chart's alerts fire for findings of its own job, and when no member answers", async (t) => {
  const promtool = requireProgram(t, 'promtool');
  if (promtool === undefined) return;
  const { find } = await render(t, {
    serviceMonitor: { enabled: true },
    prometheusRule: { enabled: true },
  });
  const job = find('ServiceMonitor').spec.endpoints[0].relabelings[0].replacement;
  const firing = (time: string, name: string) => ({
    eval_time: time,
    expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
    exp_samples: [{ labels: `{alertname="${name}"}`, value: 1 }],
  });
  const scenario = {
    interval: '1m',
    input_series: [
      { series: `up{job="${job}"}`, values: '1x5 0x9' },
      { series: `kvorum_finding{job="${job}",severity="critical"}`, values: '1x5 stale' },
      { series: 'kvorum_finding{job="other",severity="critical"}', values: '1x15' },
    ],
    promql_expr_test: [firing('3m', 'kvorumFinding'), firing('12m', 'kvorumNoMemberAnswers')],
  };
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, 'rules.yml'), JSON.stringify(find('PrometheusRule').spec));
  writeFileSync(
    join(directory, 'test.yml'),
    JSON.stringify({ rule_files: ['rules.yml'], tests: [scenario] }),
  );
  const result = await runCommand(promtool, ['test', 'rules', join(directory, 'test.yml')]);
  assert.equal(result.exitCode, 0, result.stdout + result.stderr);
});

test('the chart refuses the same restarts as its hook, and names the same members', async (t) => {
  const chart = temporaryDirectory(t);
  cpSync(CHART, chart, { recursive: true });
  const calls = RESTART_CASES.map(({ states, size = states.length }) => {
    const ready = [...states].map((state) => state === '+').join(' ');
    return `- {{ include "kvorum.restartProblem" (dict "name" "m" "size" ${size} "ready" (list ${ready})) | quote }}`;
  });
  const template = ['kind: Cases', 'problems:', ...calls].join('\n');
  writeFileSync(join(chart, 'templates', 'cases.yaml'), template);
  const { problems } = (await render(t, {}, chart)).find('Cases');
  for (const [at, { states, problem = '', passesChart }] of RESTART_CASES.entries())
    assert.deepEqual(problems[at].match(/\d/g), passesChart ? null : problem.match(/\d/g), states);
});
