// `npm run pack:alone [package]`: makes the package `kvorum-alone`, whose only program is `kvorum`.
// npm refuses to install the whole package globally where an `etcd` or `etcdctl` exists. Without
// the file of a package to start from, the project is packed first.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { aloneManifest } from './alone-manifest.mjs';

const root = resolve(import.meta.dirname, '..');
const directory = mkdtempSync(join(tmpdir(), 'kvorum-pack-'));
process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
const run = (program, ...args) => execFileSync(program, args, { stdio: ['ignore', 2, 2] });

function pack() {
  run('npm', 'pack', '--loglevel=warn', `--pack-destination=${directory}`, root);
  return join(directory, readdirSync(directory)[0]);
}

run('tar', '-xzf', process.argv[2] ?? pack(), '-C', directory);
const path = join(directory, 'package', 'package.json');
const whole = JSON.parse(readFileSync(path, 'utf8'));
const alone = aloneManifest(whole);
writeFileSync(path, `${JSON.stringify(alone, null, 2)}\n`);
const file = `${alone.name}-${alone.version}.tgz`;
// Only files, as `npm pack` writes them: a registry may refuse a package with entries for directories.
const files = readdirSync(directory, { recursive: true }).filter(
  (name) => name.startsWith('package/') && statSync(join(directory, name)).isFile(),
);
const list = join(directory, 'files');
writeFileSync(list, files.sort().join('\0'));
run('tar', '-czf', file, '-C', directory, '--null', '-T', list);
console.log(file);
