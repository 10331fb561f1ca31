/** The steps in scripts/release, with the types that tests need. */
import { existsSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Cleanup } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { repositoryRoot } from '../support/repository.js';

export interface Release {
  readonly directory: string;
  readonly version: string;
  readonly isPrerelease: boolean;
  readonly commit: string;
  readonly chartFile: string;
  packageFile(name: string): string;
  imageFile(architecture: string): string;
}

export interface Programs {
  run(command: string[], options?: { cwd?: string; env?: NodeJS.ProcessEnv }): string;
}

type Step = (release: Release, programs: Programs) => Promise<void>;

const load = (name: string) =>
  import(pathToFileURL(join(repositoryRoot, 'scripts', 'release', `${name}.mjs`)).href);

export const publish: Step = (await load('publish')).publish;
export const makeImage: Step = (await load('image')).makeImage;
export const makeChart: Step = (await load('chart')).makeChart;
export const programs: Programs = (await load('programs')).programs;
const files: {
  readRelease(directory: string, environment: object): Release;
  downloadsOf(release: Release): string[];
} = await load('release');

/** Some machines have Node.js without its licence. An archive that only a test unpacks can do with a stand-in. */
export function nodeLicenceSetting(cleanup: Cleanup): { NODE_LICENSE?: string } {
  const places = ['LICENSE', 'share/doc/nodejs/LICENSE', 'conda-meta'];
  if (places.some((path) => existsSync(join(process.execPath, '..', '..', path)))) return {};
  const path = join(temporaryDirectory(cleanup), 'LICENSE');
  writeFileSync(path, 'Node.js is licensed by a text that this machine lacks.\n');
  return { NODE_LICENSE: path };
}

export const SETTINGS = {
  NPM_REGISTRY: 'https://npm.example.com/',
  IMAGE: 'registry.example.com/team/etcd',
  GITHUB_SERVER_URL: 'https://git.example.com',
  GITHUB_REPOSITORY: 'team/kvorum',
  GITHUB_RUN_NUMBER: '7',
};

export const COMMIT = '0123abcd';

/** A release with a line of text for each file. As in real builds, their bytes differ each time. */
export function mockBuild(cleanup: Cleanup, settings: object = {}): Release {
  const release = files.readRelease(temporaryDirectory(cleanup), { ...SETTINGS, ...settings });
  for (const path of [
    ...files.downloadsOf(release),
    ...['amd64', 'arm64'].map(release.imageFile),
  ]) {
    writeFileSync(path, `${basename(path)} of ${release.directory}`);
  }
  return { ...release, commit: COMMIT };
}
