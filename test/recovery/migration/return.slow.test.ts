/**
 * The way back: this member is killed at work, `etcdutl migrate --to etcd` writes a
 * data directory, and an etcd goes on there. KVORUM_ETCD_ORACLE names another etcd than Debian's; KVORUM_TEST_LONG=1
 * does it with many random directories.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { API_VERSION } from '../../../src/base/version.js';
import { Dice } from '../../support/dice.js';
import { temporaryDirectory } from '../../support/directories.js';
import { type Member, startMember } from '../../support/member.js';
import { etcdVersion, type Program } from '../../support/programs.js';
import { killAtWork } from './load.js';
import {
  DIRECTORIES,
  etcdReleases,
  FIRST_SEED,
  holdingsAfter,
  holdingsOf,
  migrate,
  TIMEOUT_MS,
} from './support.js';

/** Enough for the WAL to be truncated. */
const LOAD = { calls: 500, largePerMille: 10 };
const flags = ['--snapshot-count=200', '--max-request-bytes=3000000'];

function start(test: TestContext, dataDirectory: string, program?: Program): Promise<Member> {
  return startMember(test, {
    dataDirectory,
    flags,
    readyTimeoutMs: TIMEOUT_MS,
    ...(program && { program }),
  });
}

/** A release later than the cluster's version takes what is for that version. */
function targetFlags(program: Program): string[] {
  const [major, minor] = etcdVersion(program).split('.');
  const isLater = Number(minor) > Number(API_VERSION.split('.')[1]);
  return isLater ? [] : [`--target-version=${major}.${minor}`];
}

for (const { name, program, skip } of etcdReleases()) {
  describe(`back to ${name}`, { skip }, () => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + DIRECTORIES; seed++) {
      it(`everything goes with it (KVORUM_TEST_SEED=${seed})`, async (test) => {
        if (program === undefined) return;
        const dataDirectory = join(temporaryDirectory(test), 'data');
        const dice = new Dice(seed);
        const answered = await killAtWork(await start(test, dataDirectory), dice, LOAD);
        // It has to end properly before another version can be chosen.
        const last = await start(test, dataDirectory);
        const held = await holdingsOf(last.clientAddress);
        await last.stop();
        assert.ok(held.revision >= answered, `${held.revision} is below ${answered}`);

        const output = await migrate(dataDirectory, ...targetFlags(program));
        const etcd = await start(test, output, program);
        assert.deepEqual(await holdingsOf(etcd.clientAddress), held);
        const later = await killAtWork(etcd, dice, LOAD);
        const again = await holdingsAfter(await start(test, output));
        assert.ok(again.revision >= later, `${again.revision} is below ${later}`);
        await assert.rejects(start(test, dataDirectory), /has moved this member to/);
      });
    }
  });
}
