import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { runCommand } from '../support/command.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

const DIRECTORY = join(repositoryRoot, '.github', 'workflows');

test('actionlint finds nothing in the workflows', async (t) => {
  const actionlint = requireProgram(t, 'actionlint');
  if (actionlint === undefined) return;
  const files = readdirSync(DIRECTORY).map((name) => join(DIRECTORY, name));
  assert.deepEqual(await runCommand(actionlint, files), { stdout: '', stderr: '', exitCode: 0 });
});

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');
const jobsOf = (name: string) => parse(read(`.github/workflows/${name}`)).jobs;
const NODE_OF_IMAGE = /^ARG NODE_VERSION=(\d+)/m.exec(read('Dockerfile'))?.[1];

test('CI runs on the oldest Node.js that the package allows, which is that of the image', () => {
  const { check } = jobsOf('ci.yml');
  const oldest = /\d+/.exec(JSON.parse(read('package.json')).engines.node)?.[0];
  assert.equal(check.container.image, `node:${oldest}-bookworm`);
  assert.equal(oldest, NODE_OF_IMAGE);
});

test('a pull request gets the quick run, and a clone that has the commit to compare with', () => {
  const steps: { run?: string; if?: string; with?: Record<string, unknown> }[] =
    jobsOf('ci.yml').check.steps;
  const quick = steps.find((step) => step.run === '.ci/run --quick HEAD^');
  assert.equal(quick?.if, "github.event_name == 'pull_request'");
  assert.equal(steps[0]?.with?.['fetch-depth'], 2);
});

test('the container of CI may make the namespaces that tests need', () => {
  assert.match(jobsOf('ci.yml').check.container.options, /--privileged/);
});

test('archives and packages are made with the Node.js of the image', () => {
  for (const name of ['publish.yml', 'install.yml']) {
    const versions = read(`.github/workflows/${name}`).match(/(?<=node-version: )\S+/g);
    assert.deepEqual([...new Set(versions)], [NODE_OF_IMAGE], name);
  }
});

test('nothing is published before the full tests have passed and both images have run', () => {
  const { check, build, publish } = jobsOf('publish.yml');
  assert.deepEqual(publish.needs, ['check', 'build']);
  assert.equal(check.with.all, true);
  const machines: { architecture: string }[] = build.strategy.matrix.include;
  assert.deepEqual(
    machines.map(({ architecture }) => architecture),
    ['amd64', 'arm64'],
  );
  assert.equal(publish.permissions['id-token'], 'write');
});
