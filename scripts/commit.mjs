// Finds the commit that is being built.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** `git archive` fills this in (.gitattributes). npm fetches a hosted git URL as such an archive. */
const ARCHIVED = '$Format:%H$';

function headOf(root) {
  // Without this check, git would answer for a repository that merely lies around the sources.
  if (!existsSync(join(root, '.git'))) return undefined;
  return spawnSync('git', ['rev-parse', 'HEAD'], { cwd: root, encoding: 'utf8' }).stdout?.trim();
}

/** The hash in KVORUM_COMMIT, or else that of the sources in `root`; undefined if there is none. */
export function commitOf(root) {
  const isHash = (text) => /^[0-9a-f]{7,64}$/.test(text ?? '');
  const given = process.env.KVORUM_COMMIT;
  if (given && !isHash(given)) console.error(`KVORUM_COMMIT is ignored: "${given}" is no hash.`);
  return [given, ARCHIVED, headOf(root)].find(isHash);
}
