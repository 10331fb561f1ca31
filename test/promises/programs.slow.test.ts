/** The first promise: programs that were written for an earlier commit compile and run. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { runCommand } from '../support/command.js';
import { repositoryRoot, testDataPath } from '../support/repository.js';
import { COMMITS, COMPILER_OPTIONS, packageRoot, projectWithPackage } from './project.js';

const TIMEOUT_MS = 120_000;
const COMPILER = join(repositoryRoot, 'node_modules/typescript/bin/tsc');

for (const commit of COMMITS) {
  test(`the programs written for ${commit} compile and run`, async (t) => {
    const directory = projectWithPackage(t);
    cpSync(testDataPath('promises', commit, 'programs'), directory, { recursive: true });
    const programs = readdirSync(directory).filter((name) => name.startsWith('main-'));
    const files = programs.filter((name) => name.endsWith('ts'));
    const config = { compilerOptions: COMPILER_OPTIONS, files };
    writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(config));
    const options = { timeoutMs: TIMEOUT_MS };
    const compiled = await runCommand(process.execPath, [COMPILER, '-p', directory], options);
    assert.deepEqual(compiled, { stdout: '', stderr: '', exitCode: 0 });

    for (const name of programs) {
      const args = [name.replace(/ts$/, 'js')];
      const where = { cwd: directory, timeout: TIMEOUT_MS };
      const { stdout } = await promisify(execFile)(process.execPath, args, where);
      assert.equal(stdout, 'hello\n', name);
    }
  });
}

test('as for dd3c1a7, etcdctl takes a moved snapshot command without a file as help', async () => {
  const etcdctl = (line: string) => runCommand(join(packageRoot, 'bin/etcdctl'), line.split(' '));
  for (const line of ['snapshot status', 'snapshot restore', 'snapshot status --help']) {
    const { exitCode, stdout } = await etcdctl(line);
    assert.equal(exitCode, 0, line);
    assert.match(stdout, /etcdctl snapshot \[command\]/);
  }
});

test('with a missing file they fail, or a script would believe that its backup is checked', async () => {
  const args = ['snapshot', 'status', 'backup.db'];
  const { exitCode, stdout, stderr } = await runCommand(join(packageRoot, 'bin/etcdctl'), args);
  assert.deepEqual([exitCode, stdout], [1, '']);
  assert.match(stderr, /^Error: .*backup\.db/m);
});
