// `npm run pack:alone [package]`: makes the package `kvorum-alone`, whose only program is `kvorum`.
// npm refuses to install the whole package globally where an `etcd` or `etcdctl` exists. Without
// the file of a package to start from, the project is packed first.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { aloneManifest } from './alone-manifest.mjs';

const root = resolve(import.meta.dirname, '..');
const folder = mkdtempSync(join(tmpdir(), 'kvorum-pack-'));
process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
const run = (program, ...args) => execFileSync(program, args, { stdio: ['ignore', 2, 2] });

function pack() {
  run('npm', 'pack', '--loglevel=warn', `--pack-destination=${folder}`, root);
  return join(folder, readdirSync(folder)[0]);
}

run('tar', '-xzf', process.argv[2] ?? pack(), '-C', folder);
const path = join(folder, 'package', 'package.json');
const whole = JSON.parse(readFileSync(path, 'utf8'));
const alone = aloneManifest(whole);
writeFileSync(path, `${JSON.stringify(alone, null, 2)}\n`);
const file = `${alone.name}-${alone.version}.tgz`;
// Only files, as `npm pack` writes them: a registry may refuse a package with entries for folders.
const files = readdirSync(folder, { recursive: true }).filter(
  (name) => name.startsWith('package/') && statSync(join(folder, name)).isFile(),
);
const list = join(folder, 'files');
writeFileSync(list, files.sort().join('\0'));
run('tar', '-czf', file, '-C', folder, '--null', '-T', list);
console.log(file);
