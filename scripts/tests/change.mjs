// Asks git which files a change has.
import { spawnSync } from 'node:child_process';

/** What git prints; undefined if it fails. */
function git(...args) {
  const { error, status, stdout } = spawnSync('git', args, {
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  });
  if (error !== undefined) throw new Error(`The quick run needs git: ${error.message}`);
  return status === 0 ? stdout : undefined;
}

const mergeBaseWith = (name) => git('merge-base', '--end-of-options', name, 'HEAD')?.trim();

/** Committed or not, and untracked ones too. A moved file counts under both names. */
function pathsSince(commit) {
  const changed = git('diff', '--name-only', '--no-renames', '--relative', '-z', commit, '--');
  const untracked = git('ls-files', '--others', '--exclude-standard', '-z');
  if (changed === undefined || untracked === undefined) {
    throw new Error(`git cannot list the changes since ${commit}.`);
  }
  return `${changed}${untracked}`.split('\0').filter((path) => path !== '');
}

/** Where a branch has left the main branch. On the main branch itself, the last commit is the change. */
function defaultBase() {
  const fork = mergeBaseWith('origin/main') ?? mergeBaseWith('main');
  return fork === undefined || fork === mergeBaseWith('HEAD') ? 'HEAD^' : fork;
}

/**
 * The `paths` that have changed since the branch left `base`, and that `commit`.
 * @throws if there is no commit to compare with
 */
export function findChange(base) {
  const commit = mergeBaseWith(base ?? defaultBase());
  if (commit !== undefined) return { commit, paths: pathsSince(commit) };
  throw new Error(
    base === undefined
      ? 'The quick run needs a git clone that has the commit before HEAD: git fetch --deepen=1'
      : `git knows no commit that ${base} and HEAD have in common.`,
  );
}

if (process.argv[1] === import.meta.filename) {
  // .ci/run asks first, so that a mistyped commit fails before the installation.
  try {
    console.log(findChange(process.argv[2]).commit);
  } catch (error) {
    console.error(error.message);
    process.exit(2);
  }
}
