// Packs `kvorum` and `kvorum-alone` from what is built; the clone is only read. tar packs, because
// `npm pack` spends a minute of CPU on the 8,000 files. test/package/install.full.test.ts checks
// that both choose the same files.
import { execFileSync } from 'node:child_process';
import { existsSync, lstatSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { aloneManifest } from '../alone-manifest.mjs';
import { withDirectory } from './programs.mjs';
import { read, root, tarFlags } from './release.mjs';

/** What `files` in package.json excludes. */
const LEFT_OUT = /^dist\/src\/.*\.map$/;

function manifestOf({ commit, source }) {
  const manifest = JSON.parse(read('package.json'));
  // Only a git URL needs it. npm never runs it for a package, but warns of it as of an install script.
  delete manifest.scripts.prepare;
  // The registry accepts provenance only from the repository that the package names.
  if (source) manifest.repository = { type: 'git', url: `git+${source}.git` };
  return { ...manifest, gitHead: commit };
}

/** Packages inside a package are left out: the lock file names those that are needed. */
function filesAt(path, isTop) {
  const entry = lstatSync(join(root, path));
  if (!entry.isDirectory()) return entry.isFile() && !LEFT_OUT.test(path) ? [path] : [];
  return readdirSync(join(root, path))
    .filter((name) => !isTop || name !== 'node_modules')
    .flatMap((name) => filesAt(join(path, name), false));
}

function filesOf(manifest) {
  const { packages } = JSON.parse(read('package-lock.json'));
  const dependencies = Object.keys(packages).filter((path) => path !== '' && !packages[path].dev);
  const own = manifest.files.filter((path) => !path.startsWith('!'));
  return ['README.md', 'LICENSE', ...own, ...dependencies].flatMap((path) => filesAt(path, true));
}

export async function makePackages(release, programs) {
  if (!existsSync(join(root, 'dist', 'programs'))) throw new Error('nothing is built: run npm ci');
  const built = execFileSync(process.execPath, [join(root, 'bin', 'etcd'), '--version']);
  if (!built.includes(`Git SHA: ${release.commit?.slice(0, 7) ?? 'unknown'}`)) {
    throw new Error('what is built is of another commit: run npm run build');
  }
  const whole = manifestOf(release);
  const input = filesOf(whole).join('\0');
  // Plain files only: a registry may refuse entries for directories and links.
  const flags = ['--format=ustar', '--hard-dereference', '--transform=s,^,package/,'];
  await withDirectory((directory) => {
    const files = ['-C', directory, 'package.json', '-C', root, '--null', '-T', '-'];
    for (const manifest of [whole, aloneManifest(whole)]) {
      writeFileSync(join(directory, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
      const file = release.packageFile(manifest.name);
      programs.run(['tar', ...tarFlags(release), ...flags, '-cf', file, ...files], { input });
    }
  });
}
