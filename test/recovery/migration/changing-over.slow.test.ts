/**
 * An etcd at work is killed, this member starts on its data directory and is killed as well, and etcd goes on
 * on a directory that was written for it: everything is there each time. KVORUM_ETCD_ORACLE names another etcd than
 * Debian's; KVORUM_TEST_LONG=1 does it many times.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { Dice } from '../../support/dice.js';
import { removeDirectory, temporaryDirectory } from '../../support/directories.js';
import { type Member, startMember } from '../../support/member.js';
import type { Program } from '../../support/programs.js';
import { isLong } from '../../support/size.js';
import { killAtWork, writeAgain } from './load.js';
import {
  copyData,
  DIRECTORIES,
  etcdReleases,
  FIRST_SEED,
  type Holdings,
  holdingsAfter,
  holdingsOf,
  migrate,
  TIMEOUT_MS,
} from './support.js';

/** How often an etcd is killed on a directory, which is another one each time. */
const KILLS = isLong ? 5 : 1;
/** Snapshots of so few entries, so that directories have several. */
const SNAPSHOT_COUNT = 200;
const ETCD_FLAGS = [
  `--snapshot-count=${SNAPSHOT_COUNT}`,
  '--max-request-bytes=3000000',
  '--max-wals=2',
];

/** Enough large values for a second segment of the log. */
const USUAL_LOAD = { calls: 1400, largePerMille: 25 };
const LARGE_CALLS_PER_SEGMENT = 35;

function randomLoad(dice: Dice): typeof USUAL_LOAD {
  const calls = Math.round(dice.exponential([50, 2000]));
  const segments = dice.chance(20) ? dice.between(1, 2) : 0;
  const large = Math.min(calls / 2, segments * LARGE_CALLS_PER_SEGMENT);
  return { calls, largePerMille: Math.round((1000 * large) / calls) };
}

/** The data that etcd and this member have in turns. */
class SharedDirectory {
  readonly #test: TestContext;
  readonly #directory: string;
  readonly #etcd: Program | undefined;
  #path: string;

  constructor(test: TestContext, etcd: Program | undefined) {
    this.#test = test;
    this.#directory = temporaryDirectory(test);
    this.#path = join(this.#directory, 'data');
    this.#etcd = etcd;
  }

  startEtcd(dataDirectory = this.#path): Promise<Member> {
    const program = this.#etcd && { program: this.#etcd };
    const options = { dataDirectory, flags: ETCD_FLAGS, readyTimeoutMs: TIMEOUT_MS };
    return startMember(this.#test, { ...program, ...options });
  }

  startOwn(): Promise<Member> {
    return startMember(this.#test, { dataDirectory: this.#path, readyTimeoutMs: TIMEOUT_MS });
  }

  /** What etcd says after a start of its own, which leaves no trace here. */
  async askEtcd(): Promise<Holdings> {
    const copy = join(this.#directory, 'copy');
    copyData(this.#path, copy);
    const held = await holdingsAfter(await this.startEtcd(copy));
    removeDirectory(copy);
    return held;
  }

  /** Etcd gets a directory of its own. */
  async part(): Promise<void> {
    const written = await migrate(this.#path);
    removeDirectory(this.#path);
    this.#path = written;
  }
}

for (const { name, program, skip } of etcdReleases()) {
  describe(`with ${name}`, { skip, concurrency: isLong ? 3 : 1 }, () => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + DIRECTORIES; seed++) {
      it(`data goes there and back, ${KILLS} times (KVORUM_TEST_SEED=${seed})`, async (test) => {
        const dice = new Dice(seed);
        const directory = new SharedDirectory(test, program);
        let etcd = await directory.startEtcd();
        for (let kill = 1; kill <= KILLS; kill++) {
          const answered = await killAtWork(etcd, dice, isLong ? randomLoad(dice) : USUAL_LOAD);
          const held = await directory.askEtcd();
          assert.ok(held.revision >= answered, `${held.revision} is below ${answered}`);

          const own = await directory.startOwn();
          assert.deepEqual(await holdingsOf(own.clientAddress), held, `kill ${kill}`);
          await writeAgain(own, 10);
          const heldLater = await holdingsAfter(own);

          await directory.part();
          etcd = await directory.startEtcd();
          assert.deepEqual(await holdingsOf(etcd.clientAddress), heldLater, `kill ${kill}`);
        }
        await writeAgain(etcd, 2 * SNAPSHOT_COUNT);
        const heldLast = await holdingsAfter(etcd);
        assert.deepEqual(await holdingsAfter(await directory.startOwn()), heldLast);
      });
    }
  });
}
