import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startStore } from '../cli/transfer/support.js';
import { recipeIn } from '../docs/recipes.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startApiServer, startControllerManager } from './support/api-server.js';
import { NODE, podSpec, Shop } from './support/shop.js';

const metadata = { name: 'web' };
const labels = { app: 'web' };
const template = { metadata: { labels }, spec: podSpec('{{ .Values.image }}') };
const CHART = {
  Chart: { apiVersion: 'v2', name: 'web', version: '1.0.0' },
  'templates/role': { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', metadata },
  'templates/service': {
    apiVersion: 'v1',
    kind: 'Service',
    metadata,
    spec: { selector: labels, ports: [{ port: 80 }] },
  },
  'templates/deployment': {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata,
    spec: { selector: { matchLabels: labels }, template },
  },
};
const ROLE = '/apis/rbac.authorization.k8s.io/v1/clusterroles/web';

test("the manual's steps bring an uninstalled Helm release back", async (t) => {
  const steps = recipeIn('undo-kubernetes.md', 'Helm', 'preview', 'rollback');
  const store = await startStore(t);
  const server = await startApiServer(t, { etcdServers: [store.member.clientUrl] });
  await server.client.create('/api/v1/nodes', { metadata: { name: NODE } });
  const startControllers = () =>
    startControllerManager(t, server, '--controllers=*,-nodelifecycle', '--kube-api-qps=500');
  const controllers = await startControllers();
  const cwd = temporaryDirectory(t);
  mkdirSync(join(cwd, 'web/templates'), { recursive: true });
  for (const [name, content] of Object.entries(CHART))
    writeFileSync(join(cwd, 'web', `${name}.yaml`), JSON.stringify(content));
  const shell = async (script: string) => {
    const environment = { KUBECONFIG: server.kubeconfigFile, HOME: cwd };
    const { exitCode, stdout, stderr } = await runCommand('sh', ['-ec', script], {
      cwd,
      environment,
    });
    assert.equal(exitCode, 0, stderr);
    return stdout;
  };
  const shop = new Shop(server.client, 'shop', 'deployments');
  const deploy = async (image: string) => {
    await shell(`helm upgrade --install web ./web -n shop --create-namespace --set image=${image}`);
    await shop.untilServing(image, 1);
  };

  await deploy('first');
  await deploy('good');
  const undo = steps.preview.replace(/^kvorum (.*) --at .*/, `$1 --rev=${await store.revision()}`);
  await shell('helm uninstall web -n shop');
  await shop.untilServing('nothing', 0);

  const [, flags] = /To do this, add: (.*)/.exec(await store.kvorum(undo)) ?? [];
  await controllers.kill();
  await startControllers();
  await store.kvorum(`${undo} ${flags}`);
  assert.equal((await server.client.send('GET', ROLE)).status, 404);
  assert.match(await shell(steps.rollback), /^2\s.*deployed/m);

  await server.client.call('GET', ROLE);
  await shop.untilServing('good', 1);
  await deploy('next');
  assert.equal((await shell('helm history web -n shop')).match(/deployed/g)?.length, 1);
});
