// Copies the running Node.js into an archive, with the libraries that it needs and all licences.
// It may be a build of its makers, which is one file, or conda-forge's, which has many libraries.
import { cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

const prefix = resolve(process.execPath, '..', '..');

/** Every Linux with glibc has these. */
const OF_SYSTEM = /^(?:ld-linux.*|lib(?:c|m|dl|rt|pthread|gcc_s|stdc\+\+))\.so/;

const copy = (from, to) => cpSync(from, to, { recursive: true, dereference: true });

function copyLicence(what, candidates, to) {
  const found = candidates.find(existsSync);
  if (found === undefined) throw new Error(`no licence of ${what} at ${candidates.join(' or ')}`);
  copy(found, to);
}

/** conda leaves most licences in its cache of packages. Returns where that of Node.js is now. */
function copyCondaLicences(directory) {
  copy(join(prefix, 'share', 'licenses'), directory);
  const records = join(prefix, 'conda-meta');
  for (const file of readdirSync(records).filter((name) => name.endsWith('.json'))) {
    const record = JSON.parse(readFileSync(join(records, file), 'utf8'));
    const licences = join(record.extracted_package_dir, 'info', 'licenses');
    if (existsSync(licences)) copy(licences, join(directory, record.name));
  }
  return join(directory, 'nodejs', 'LICENSE');
}

/** Fills `directory`. Node.js finds `lib/` there by itself, and `extra/` only by LD_LIBRARY_PATH. */
export function copyNode(directory, programs) {
  const isConda = existsSync(join(prefix, 'conda-meta'));
  const given = process.env.NODE_LICENSE ? [process.env.NODE_LICENSE] : [];
  const licences = isConda
    ? [copyCondaLicences(join(directory, 'licenses'))]
    : [join(prefix, 'LICENSE'), join(prefix, 'share/doc/nodejs/LICENSE')];
  copyLicence('Node.js', [...given, ...licences], join(directory, 'LICENSE'));
  copy(process.execPath, join(directory, 'bin', 'node'));
  const libraries = programs.run(['ldd', process.execPath]).matchAll(/^\s*(\S+) => (.+) \(0x/gm);
  for (const [, name, path] of libraries) {
    if (isConda && dirname(resolve(path)) === join(prefix, 'lib')) {
      copy(path, join(directory, 'lib', name));
    } else if (name.startsWith('libatomic.')) {
      // Newer builds need it, and small systems lack it.
      copy(path, join(directory, 'extra', name));
      copyLicence(
        name,
        ['/usr/share/doc/libatomic1/copyright'],
        join(directory, 'extra', 'LICENSE'),
      );
    } else if (!OF_SYSTEM.test(name)) {
      throw new Error(`this Node.js needs ${path}: use a build of its makers or of conda-forge`);
    }
  }
}
