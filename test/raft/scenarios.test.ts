/**
 * Transcripts of small groups, step by step: those of test/data/raft. With KVORUM_TEST_RECORD=1
 * their output is written anew; read the difference before you commit it.
 *
 * KVORUM_RAFT_TESTDATA adds the scenario files of etcd-io/raft, an independent statement of how
 * such a core behaves. It names a directory with any of the sub-directories in OUTSIDE_KINDS.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { testDataPath } from '../support/repository.js';
import { confChangeRunner } from './support/confchange-commands.js';
import { type Block, comparable, parseBlocks, withOutputs } from './support/datadriven.js';
import { interactionRunner } from './support/interaction-commands.js';
import { runQuorumBlock } from './support/quorum-commands.js';

type Runner = (block: Block) => string;

const OUTSIDE_KINDS: Readonly<Record<string, () => Runner>> = {
  quorum: () => runQuorumBlock,
  'quorum/testdata': () => runQuorumBlock,
  confchange: confChangeRunner,
  'confchange/testdata': confChangeRunner,
  interaction: interactionRunner,
  testdata: interactionRunner,
};

/** etcd never turns these on, so our core does not have them. */
const LEASE_BASED_READS = 'forget_leader_read_only_lease_based.txt';

function scenarioFiles(directory: string): string[] {
  if (!existsSync(directory)) return [];
  const names = readdirSync(directory).filter((name) => name.endsWith('.txt'));
  return names.sort().map((name) => join(directory, name));
}

function runFile(path: string, runner: Runner): void {
  const blocks = parseBlocks(readFileSync(path, 'utf8'));
  assert.ok(blocks.length > 0, `${path} holds no scenario`);
  for (const block of blocks) {
    const where = `${path}:${block.line}: ${block.command}`;
    assert.equal(comparable(runner(block)), comparable(block.expected), where);
  }
}

const ownFiles = scenarioFiles(testDataPath('raft'));
assert.ok(ownFiles.length > 0, 'test/data/raft has no scenarios');
for (const path of ownFiles) {
  test(basename(path, '.txt'), () => {
    if (process.env.KVORUM_TEST_RECORD === '1') {
      writeFileSync(path, withOutputs(readFileSync(path, 'utf8'), interactionRunner()));
    }
    runFile(path, interactionRunner());
  });
}

const outside = process.env.KVORUM_RAFT_TESTDATA ?? '';
if (outside !== '') {
  const files = Object.entries(OUTSIDE_KINDS).flatMap(([kind, newRunner]) =>
    scenarioFiles(join(outside, kind)).map((path) => ({ kind, path, newRunner })),
  );
  assert.ok(files.length > 0, `KVORUM_RAFT_TESTDATA: no scenario files in ${outside}`);
  for (const { kind, path, newRunner } of files) {
    const run = () => runFile(path, newRunner());
    if (basename(path) === LEASE_BASED_READS)
      test(`${kind}/${basename(path)} is refused`, () =>
        assert.throws(run, /unknown argument read-only/));
    else test(`${kind}/${basename(path)}`, run);
  }
}
