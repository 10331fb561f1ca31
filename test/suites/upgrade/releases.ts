import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after } from 'node:test';
import { KVORUM_VERSION } from '../../../src/base/version.js';
import { etcdReleases } from '../../recovery/migration/support.js';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { etcdVersion, type Program, programAt } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';
import { PATIENCE_MS } from '../../support/wait.js';

/** By commit. A member runs only beside these and etcd. */
export const PREDECESSORS = new Map([['9d2e589a', 'kvorum 0.6.0']]);

/** The programs of one version, which lie in one directory. */
export class Release {
  readonly name: string;
  readonly isEtcd: boolean;
  readonly server: Program;
  /** The minor version of the etcd that it is, or is compatible with. */
  readonly minor: number;
  readonly #directory: string;

  constructor(name: string, directory: string) {
    this.name = name;
    this.isEtcd = name.startsWith('etcd');
    this.server = { ...programAt(join(directory, 'etcd')), label: name };
    this.minor = Number(etcdVersion(this.server).split('.')[1]);
    this.#directory = directory;
  }

  /** Returns the standard output. Before 3.5, `etcdctl` did the work of `etcdutl`. */
  async run(tool: 'etcdctl' | 'etcdutl', ...words: string[]): Promise<string> {
    const name = existsSync(join(this.#directory, tool)) ? tool : 'etcdctl';
    const { command, leadingArguments } = programAt(join(this.#directory, name));
    const options = { timeoutMs: PATIENCE_MS };
    const result = await runCommand(command, [...leadingArguments, ...words], options);
    assert.equal(result.exitCode, 0, `${name} ${words.join(' ')}\n${result.stderr}`);
    return result.stdout;
  }
}

export const CURRENT = new Release(`kvorum ${KVORUM_VERSION}`, join(repositoryRoot, 'bin'));

/** Returns the directory of its programs. */
function build(commit: string): string {
  const directory = temporaryDirectory({ after });
  const sources = join(directory, 'sources.tar');
  execFileSync('git', ['-C', repositoryRoot, 'archive', `--output=${sources}`, commit]);
  execFileSync('tar', ['-C', directory, '-xf', sources]);
  execFileSync('npm', ['ci'], { cwd: directory });
  return join(directory, 'bin');
}

export function releasesOf(origin: string, directory: string | undefined): Release[] {
  const kvorum = PREDECESSORS.get(origin);
  if (kvorum) return [new Release(kvorum, directory ?? build(origin))];
  return etcdReleases().map(({ name, program, skip }) => {
    if (program === undefined) throw new Error(`this test cannot run here: ${skip}`);
    return new Release(name, dirname(program.command));
  });
}
