// What is released, where it goes, and the names of its files.
import { readFileSync } from 'node:fs';
import { join, posix, resolve } from 'node:path';
import { commitOf } from '../commit.mjs';

export const root = resolve(import.meta.dirname, '..', '..');
export const read = (path) => readFileSync(join(root, path), 'utf8');

export const PACKAGES = ['kvorum', 'kvorum-alone'];
/** As etcd and Docker name them. */
export const ARCHITECTURES = ['amd64', 'arm64'];
export const OWN_ARCHITECTURE = process.arch === 'x64' ? 'amd64' : process.arch;

export function readRelease(directory, environment) {
  const { IMAGE: image, GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: repository } = environment;
  const { version } = JSON.parse(read('package.json'));
  const [, etcdVersion] = /SERVER_VERSION = '(.+)'/.exec(read('src/base/version.ts'));
  return {
    directory,
    version,
    isPrerelease: version.includes('-'),
    commit: commitOf(root),
    tag: environment.GITHUB_REF_NAME ?? `v${version}`,
    source: server && repository ? `${server}/${repository}` : undefined,
    npmRegistry: environment.NPM_REGISTRY,
    image,
    // kubeadm reads a tag as the version of etcd, and wants it to rise. A repeated run keeps its number.
    kubeadmTag: `${etcdVersion}-${environment.GITHUB_RUN_NUMBER ?? 0}`,
    charts: image && `oci://${environment.CHARTS || `${posix.dirname(image)}/charts`}`,
    packageFile: (name) => join(directory, `${name}-${version}.tgz`),
    archiveFile: (architecture) =>
      join(directory, `kvorum-${version}-linux-${architecture}.tar.gz`),
    imageFile: (architecture) => join(directory, `image-${architecture}.tar`),
    // Helm's own name for it is that of the npm package.
    chartFile: join(directory, `kvorum-chart-${version}.tgz`),
    notesFile: join(directory, 'notes.md'),
    checksumsFile: join(directory, 'SHA256SUMS'),
  };
}

/** The files that people download from the page of the release. */
export const downloadsOf = (release) => [
  ...ARCHITECTURES.map(release.archiveFile),
  ...PACKAGES.map(release.packageFile),
  release.chartFile,
];

/** Owners and modes are set, because root keeps them when it unpacks. */
export const tarFlags = ({ isFast }) => [
  `--use-compress-program=${isFast ? 'gzip --fast' : 'gzip'}`,
  '--owner=0',
  '--group=0',
  '--mode=a+rX,go-w',
];

export function checkSettings({ tag, version, commit, npmRegistry, image }) {
  if (tag !== `v${version}`) {
    throw new Error(`the tag is ${tag}, but package.json has the version ${version}`);
  }
  if (commit === undefined) throw new Error('the commit is unknown: set KVORUM_COMMIT');
  if (!/^https?:\/\/./.test(npmRegistry ?? '')) {
    throw new Error('set NPM_REGISTRY to the URL of an npm registry');
  }
  if (!/^[\w-]+[.:][\w.:-]+(?:\/[a-z0-9._-]+)+$/.test(image ?? '')) {
    throw new Error(
      'set IMAGE in lower case, with a host and no tag: registry.example.com/team/etcd',
    );
  }
}
