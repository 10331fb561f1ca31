/** The steps of a release that need Docker or a registry, against mocks. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { KVORUM_VERSION, SERVER_VERSION } from '../../src/base/version.js';
import { runCommand } from '../support/command.js';
import { repositoryRoot } from '../support/repository.js';
import { MockRegistries } from './mock-registries.js';
import { COMMIT, makeImage, mockBuild, publish, SETTINGS } from './release-scripts.js';

const IMAGE = `${SETTINGS.IMAGE}:${KVORUM_VERSION}`;

function assertComplete({ images, packages, page }: MockRegistries): void {
  assert.match(String(images.get(IMAGE)), /^image-amd64\.tar .*,image-arm64\.tar /);
  assert.deepEqual(images.get(`${SETTINGS.IMAGE}:${SERVER_VERSION}-7`), images.get(IMAGE));
  assert.ok(page !== undefined && !page.isDraft);
  assert.equal(packages.size, 3);
  for (const [name, content] of packages) assert.equal(page.files.get(name), content);
  const sums = [...page.files]
    .filter(([name]) => name !== 'SHA256SUMS')
    .map(([name, content]) => `${createHash('sha256').update(content).digest('hex')}  ${name}\n`);
  assert.equal(sums.length, 5);
  assert.equal(page.files.get('SHA256SUMS'), sums.join(''));
  assert.ok(page.notes.includes(IMAGE));
  assert.doesNotMatch(page.notes, /^## |\]\(docs/m);
}

test('a release has an image, a chart, packages with provenance, and a page', async (t) => {
  for (const isPrerelease of [false, true]) {
    const world = new MockRegistries();
    await publish({ ...mockBuild(t), isPrerelease }, world.programs);
    assertComplete(world);
    const flags = `--provenance --access=public --tag=${isPrerelease ? 'next' : 'latest'}`;
    assert.equal(world.commands.filter((line) => line.endsWith(flags)).length, 2);
  }
});

test('after a failure of any command, a new build completes the release', async (t) => {
  const whole = new MockRegistries();
  await publish(mockBuild(t), whole.programs);
  for (const [index, command] of whole.commands.entries()) {
    for (const hasEffect of [false, true]) {
      const world = new MockRegistries();
      world.failure = { index, hasEffect };
      await assert.rejects(publish(mockBuild(t), world.programs), /503/, command);
      const image = world.images.get(IMAGE);
      await publish(mockBuild(t), world.programs);
      assertComplete(world);
      if (image !== undefined) assert.deepEqual(world.images.get(IMAGE), image, command);
    }
  }
});

test('a version that is public from another commit is refused before any change', async (t) => {
  for (const lacking of ['images', 'packages'] as const) {
    const world = new MockRegistries();
    await publish(mockBuild(t), world.programs);
    world[lacking].clear();
    const moved = { ...mockBuild(t), commit: 'fedcba9' };
    await assert.rejects(publish(moved, world.programs), /from commit 0123abcd, not fedcba9/);
    assert.equal(world[lacking].size, 0);
  }
});

test('wrong settings or a missing image are refused before any command', async (t) => {
  const { programs, commands } = new MockRegistries();
  const withSettings = (settings: object) => publish(mockBuild(t, settings), programs);
  await assert.rejects(withSettings({ GITHUB_REF_NAME: 'v0.0.9' }), /the tag is v0\.0\.9, but/);
  await assert.rejects(withSettings({ NPM_REGISTRY: '' }), /set NPM_REGISTRY/);
  await assert.rejects(withSettings({ IMAGE }), /set IMAGE/);
  await assert.rejects(withSettings({ IMAGE: 'team/etcd' }), /set IMAGE/);
  const unlisted = { ...mockBuild(t, { GITHUB_REF_NAME: 'v0.0.9' }), version: '0.0.9' };
  await assert.rejects(publish(unlisted, programs), /CHANGELOG.md has no text under "## 0.0.9"/);
  const release = mockBuild(t);
  rmSync(release.imageFile('arm64'));
  await assert.rejects(publish(release, programs), /missing:\n.*image-arm64\.tar$/);
  assert.deepEqual(commands, []);
});

test('without --yes, publish only prints its commands', async (t) => {
  const { directory, version } = mockBuild(t);
  const args = [
    join(repositoryRoot, 'scripts/release/main.mjs'),
    'publish',
    `--directory=${directory}`,
  ];
  // No program can be found, so none can publish.
  const environment = {
    ...SETTINGS,
    PATH: directory,
    KVORUM_COMMIT: COMMIT,
    GITHUB_REF_NAME: `v${version}`,
  };
  const { exitCode, stdout, stderr } = await runCommand(process.execPath, args, { environment });
  assert.equal(exitCode, 0, stderr);
  assert.match(stdout, /^(?:would run: (?:docker|helm|npm|gh) .+\n)+$/);
});

/** What docker prints for a sound image, by the end of the command. */
const ANSWERS = {
  'kvorum version': `kvorum ${KVORUM_VERSION}, compatible with etcd`,
  'etcd --version': 'Git SHA: 0123abc\n',
  'etcdutl version': 'etcdutl version: 3\n',
  'put greeting hello': 'OK\n',
  'get greeting': 'greeting\nhello\n',
  'wait container': '0\n',
};

function mockDocker(answers: Readonly<Record<string, string>>) {
  const verbs = new Set<string | undefined>();
  const run = (command: string[]): string => {
    verbs.add(command[1]);
    return (
      Object.entries(answers).find(([end]) => command.join(' ').endsWith(end))?.[1] ?? 'container\n'
    );
  };
  return { verbs, run };
}

test('an image is saved after it has served and stopped', async (t) => {
  const docker = mockDocker(ANSWERS);
  await makeImage(mockBuild(t), docker);
  assert.deepEqual([...docker.verbs], ['build', 'run', 'exec', 'stop', 'wait', 'rm', 'save']);
});

test('an image with any wrong answer leaves no file to push', async (t) => {
  for (const question of Object.keys(ANSWERS)) {
    const docker = mockDocker({ ...ANSWERS, [question]: '139' });
    const release = mockBuild(t);
    await assert.rejects(makeImage(release, docker), /139/);
    assert.deepEqual([...docker.verbs].slice(-2), ['logs', 'rm']);
    assert.ok(!['amd64', 'arm64'].map(release.imageFile).every(existsSync));
  }
});
