// Publishes the files of a release:
//
// 1. It checks that all files are there, and that no other commit has this version.
// 2. The image, and then the chart that names it.
// 3. The packages. npm never takes a version twice, so they come late.
// 4. The page of the release, which stays a draft until it has all files.
//
// After a failure anywhere, run it again. What is public stays as it is. Two builds differ in their
// bytes, so a public package or chart replaces the local file, and the checksums are true of both.
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { savedName } from './image.mjs';
import { writeChecksums, writeNotes } from './notes.mjs';
import { withDirectory } from './programs.mjs';
import { ARCHITECTURES, checkSettings, downloadsOf, PACKAGES } from './release.mjs';

const IMAGE_TOOLS = ['docker', 'buildx', 'imagetools'];
/** How Docker and Helm say that a registry lacks a tag or its repository. */
const NOT_IN_REGISTRY = /: not found$|(?:manifest|name) unknown/im;

function checkCommit(what, found, { commit }) {
  if (found === commit) return;
  throw new Error(`${what} is published from commit ${found}, not ${commit}: raise the version`);
}

function checkFiles(release, { isRehearsal }) {
  const files = [...downloadsOf(release), ...ARCHITECTURES.map(release.imageFile)];
  const missing = files.filter((path) => !existsSync(path));
  if (missing.length === 0) return;
  const text = `these files are missing:\n${missing.join('\n')}`;
  // One machine makes the files of only one processor.
  if (isRehearsal) console.error(text);
  else throw new Error(text);
}

function hasImage(release, programs) {
  const name = `${release.image}:${release.version}`;
  const question = [...IMAGE_TOOLS, 'inspect', name, '--format={{json .Image}}'];
  const answer = programs.find(question, NOT_IN_REGISTRY);
  if (answer === undefined) return false;
  for (const architecture of ARCHITECTURES) {
    const labels = JSON.parse(answer)[`linux/${architecture}`]?.config?.Labels;
    checkCommit(name, labels?.['org.opencontainers.image.revision'], release);
  }
  return true;
}

function hasPackage(name, release, programs) {
  const spec = `${name}@${release.version}`;
  const question = ['npm', 'view', spec, 'gitHead', `--registry=${release.npmRegistry}`];
  const answer = programs.find(question, /\bE404\b/);
  if (answer === undefined) return false;
  checkCommit(spec, answer.trim(), release);
  return true;
}

function pushImage(release, programs) {
  const name = `${release.image}:${release.version}`;
  const partName = (architecture) => `${name}-${architecture}`;
  for (const architecture of ARCHITECTURES) {
    programs.run(['docker', 'load', `--input=${release.imageFile(architecture)}`]);
    programs.run(['docker', 'tag', savedName(release, architecture), partName(architecture)]);
    programs.run(['docker', 'push', partName(architecture)]);
  }
  programs.run([...IMAGE_TOOLS, 'create', `--tag=${name}`, ...ARCHITECTURES.map(partName)]);
}

function tagForKubeadm({ image, version, kubeadmTag }, programs) {
  programs.run([...IMAGE_TOOLS, 'create', `--tag=${image}:${kubeadmTag}`, `${image}:${version}`]);
}

async function publishChart({ charts, version, chartFile }, programs) {
  await withDirectory((directory) => {
    const pull = ['helm', 'pull', `${charts}/kvorum`, `--version=${version}`];
    const isPublic =
      programs.find([...pull, `--destination=${directory}`], NOT_IN_REGISTRY) !== undefined;
    if (isPublic) cpSync(join(directory, `kvorum-${version}.tgz`), chartFile);
    else programs.run(['helm', 'push', chartFile, charts]);
  });
}

function publishPackage(name, { packageFile, npmRegistry, isPrerelease }, programs) {
  const flags = ['--provenance', '--access=public', `--tag=${isPrerelease ? 'next' : 'latest'}`];
  programs.run(['npm', 'publish', packageFile(name), `--registry=${npmRegistry}`, ...flags]);
}

function fetchPackage(name, { version, npmRegistry, directory }, programs) {
  const flags = [`--registry=${npmRegistry}`, `--pack-destination=${directory}`];
  programs.run(['npm', 'pack', `${name}@${version}`, ...flags]);
}

function publishPage(release, programs) {
  const gh = (verb, ...args) => ['gh', 'release', verb, release.tag, ...args];
  const page = programs.find(gh('view', '--json=isDraft'), /release not found/);
  if (page !== undefined && !JSON.parse(page).isDraft) return;
  const text = [`--title=kvorum ${release.version}`, `--notes-file=${release.notesFile}`];
  if (page === undefined) programs.run(gh('create', '--draft', '--verify-tag', ...text));
  programs.run(gh('upload', '--clobber', ...downloadsOf(release), release.checksumsFile));
  programs.run(gh('edit', '--draft=false', `--prerelease=${release.isPrerelease}`, ...text));
}

export async function publish(release, programs) {
  checkSettings(release);
  checkFiles(release, programs);
  writeNotes(release);
  const publicPackages = PACKAGES.filter((name) => hasPackage(name, release, programs));
  if (!hasImage(release, programs)) pushImage(release, programs);
  tagForKubeadm(release, programs);
  await publishChart(release, programs);
  for (const name of PACKAGES) {
    if (publicPackages.includes(name)) fetchPackage(name, release, programs);
    else publishPackage(name, release, programs);
  }
  writeChecksums(release);
  publishPage(release, programs);
}
