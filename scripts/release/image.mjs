// Builds the image for this machine's processor, starts it, and only then saves it to a file.
// `publish` pushes nothing but these files, so every image that is pushed has run.
import { rmSync } from 'node:fs';
import { tryFirstUse } from './first-use.mjs';
import { OWN_ARCHITECTURE, root } from './release.mjs';

/** As the strictest pod runs it. */
const CONFINED = [
  '--network=none',
  '--read-only',
  '--cap-drop=ALL',
  '--user=65532',
  '--tmpfs=/var/lib/etcd:mode=1777',
];

/** The name of an image inside its file. */
export const savedName = ({ version }, architecture) => `kvorum:${version}-${architecture}`;

export async function makeImage(release, programs) {
  const docker = (...args) => programs.run(['docker', ...args]);
  const name = savedName(release, OWN_ARCHITECTURE);
  const file = release.imageFile(OWN_ARCHITECTURE);
  rmSync(file, { force: true });
  const values = { VERSION: release.version, REVISION: release.commit, SOURCE: release.source };
  const flags = Object.entries(values).map(([key, value = '']) => `--build-arg=${key}=${value}`);
  docker('build', '--provenance=false', `--tag=${name}`, ...flags, root);
  const container = docker('run', '--detach', ...CONFINED, name).trim();
  try {
    await tryFirstUse(release, (...command) => docker('exec', container, ...command));
    docker('stop', container);
    const code = docker('wait', container).trim();
    if (code !== '0') throw new Error(`the image has ended with code ${code} at SIGTERM`);
  } catch (error) {
    programs.run(['docker', 'logs', container], { stdio: 'inherit' });
    throw error;
  } finally {
    docker('rm', '--force', container);
  }
  docker('save', `--output=${file}`, name);
}
