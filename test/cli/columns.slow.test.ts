/** Scripts cut these tables apart, so a new column comes last (docs/reference.md, "Status"). */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

const USAGE = 'SIZE, KEYS, OLD VERSIONS, SIZE OF OLD VERSIONS, WRITES/MIN, PREFIX';
const BACKUPS = 'FROM, TO, REVISIONS, FULL BACKUPS, SIZE, CLUSTER';
const COLUMNS = {
  'kvorum status': 'NAME, ENDPOINT, VERSION, ROLE, DB SIZE, QUOTA, RAFT INDEX, ERRORS',
  'kvorum status -w table':
    'ENDPOINT, ID, VERSION, STORAGE VERSION, DB SIZE, IN USE, PERCENTAGE NOT IN USE, QUOTA, IS LEADER, IS LEARNER, ' +
    'RAFT TERM, RAFT INDEX, RAFT APPLIED INDEX, ERRORS, DOWNGRADE TARGET VERSION, DOWNGRADE ENABLED',
  'etcdctl usage': USAGE,
  'etcdctl usage -w table': USAGE,
  'etcdutl backup list': BACKUPS,
  'etcdutl backup list -w table': BACKUPS,
};

function titlesIn(output: string): string[] {
  const lines = output.split('\n');
  const boxed = lines.find((line) => line.startsWith('│'));
  const titles = boxed?.split('│').slice(1, -1) ?? lines[0]?.trim().split(/ {2,}/) ?? [];
  return titles.map((title) => title.trim());
}

test('the columns of tables keep their order', async (t) => {
  const backupUrl = pathToFileURL(temporaryDirectory(t)).href;
  const member = await startMember(t, { flags: [`--backup-url=${backupUrl}`] });
  for (const [command, columns] of Object.entries(COLUMNS)) {
    const [program = '', ...args] = command.split(' ');
    args.push(program === 'etcdutl' ? backupUrl : `--endpoints=${member.clientUrl}`);
    // The first backup takes a moment.
    const output = await waitUntil(command, async () => {
      const { exitCode, stdout } = await runCommand(join(repositoryRoot, 'bin', program), args);
      return exitCode === 0 ? stdout : undefined;
    });
    assert.equal(titlesIn(output).join(', '), columns, command);
  }
});
