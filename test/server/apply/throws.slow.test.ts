/**
 * An exception at every point of applying an entry. The member ends as its process would, starts again,
 * and holds what a member holds to which nothing of this happened.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { cpSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { before, describe, it, type TestContext } from 'node:test';
import { decodeInternalRequest, RequestKind } from '../../../src/proto/internal-request.js';
import { EntryType } from '../../../src/raft/index.js';
import { temporaryDirectory } from '../../support/directories.js';
import { FaultPoints, InjectedFault } from '../../support/fault-points.js';
import { sized } from '../../support/size.js';
import { AppliedMember, type AppliedMemberOptions, type Digest } from './applied-member.js';
import { COMMANDS, type Command, deleteOf, PAIRS, PRELUDE, putOf, revokeOf } from './entries.js';

/** The modules that take part in applying an entry. */
const MODULES = [
  'auth',
  'mvcc',
  'lease',
  'membership',
  'storage/backend',
  'server/apply',
  'server/membership',
];

const MEMBERS_SIDE_BY_SIDE = 24;

let points: FaultPoints;
before(async () => {
  points = await FaultPoints.in(MODULES);
});

const entryAt = (index: number, command: Command) => ({ ...command, index, term: 1 });

/** Applies what the member lacks of the log, as a start does. */
async function replay(member: AppliedMember, log: readonly Command[]): Promise<void> {
  for (let index = member.state.backend.consistentIndex + 1; index <= log.length; index++) {
    const command = log[index - 1];
    if (command !== undefined) await member.apply(entryAt(index, command));
  }
}

async function openAndReplay(
  directory: string,
  log: readonly Command[],
  options?: AppliedMemberOptions,
): Promise<AppliedMember> {
  const member = await AppliedMember.open(directory, options);
  await replay(member, log);
  return member;
}

async function digestOf(directory: string, log: readonly Command[]): Promise<Digest> {
  const member = await openAndReplay(directory, log);
  try {
    return await member.digest();
  } finally {
    await member.close();
  }
}

/** The same for directories with the same files. LevelDB never reads its `LOG`, which tells times. */
function fingerprintOf(directory: string): string {
  const hash = createHash('sha256');
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort()) {
    const path = join(directory, name);
    const isRead = statSync(path).isFile() && !basename(name).startsWith('LOG');
    const content = isRead ? readFileSync(path) : Buffer.alloc(0);
    hash.update(`${name} ${content.length}\n`).update(content);
  }
  return hash.digest('hex');
}

/** What is made to fail, and how much of the records is in memory meanwhile. */
interface Trouble extends AppliedMemberOptions {
  readonly only?: string;
}

/** Applies all commands but the last. Returns copies of that state, and the state after the last one. */
async function prepare(test: TestContext, commands: readonly Command[]) {
  const directory = temporaryDirectory(test);
  const template = join(directory, 'template');
  const log = [...PRELUDE, ...commands];
  await (await openAndReplay(template, log.slice(0, -1))).close();
  const copy = (to: string): string => {
    cpSync(template, join(directory, to), { recursive: true });
    return join(directory, to);
  };
  return { log, copy, expected: await digestOf(copy('good'), log) };
}

/** Applies the last command with an exception at each point, in a member of its own each time. */
async function failEverywhere(
  test: TestContext,
  commands: readonly Command[],
  trouble: Trouble = {},
) {
  const { log, copy, expected } = await prepare(test, commands);
  const names = await listPoints(copy('counted'), log, trouble);
  // Most points leave the very same files, and a start on them is more than half of the work.
  const digests = new Map<string, Promise<Digest>>();
  await forEachPoint(pointsToTry(names), async (point) => {
    const torn = copy(`torn-${point}`);
    const thrownAt = await applyWithFault(torn, log, point, trouble);
    const files = fingerprintOf(torn);
    if (!digests.has(files)) digests.set(files, digestOf(torn, log));
    assert.deepEqual(await digests.get(files), expected, `after a throw in ${thrownAt}`);
  });
  return names.length;
}

/** The methods that have thrown for an earlier command. */
const tried = new Set<string>();

/**
 * At full size, all. Otherwise four that are spread over the entry, and the first and the last call of
 * each method that has not thrown yet.
 */
function pointsToTry(names: readonly string[]): number[] {
  const stride = sized({ quick: Math.ceil(names.length / 4), full: 1 });
  const chosen = names.flatMap((name, index) => {
    const isAtEdge = index === names.indexOf(name) || index === names.lastIndexOf(name);
    return index % stride === 0 || (isAtEdge && !tried.has(name)) ? [index + 1] : [];
  });
  for (const name of names) tried.add(name);
  return chosen;
}

describe('an exception while an entry is applied leaves nothing behind', () => {
  for (const [name, command] of Object.entries(COMMANDS)) {
    it(name, async (test) => assert.ok((await failEverywhere(test, [command])) > 3));
  }
  for (const [name, pair] of Object.entries(PAIRS)) {
    it(name, async (test) => assert.ok((await failEverywhere(test, pair)) > 3));
  }

  it('these are all kinds of requests', () => {
    const kinds = [...Object.values(COMMANDS), ...Object.values(PAIRS).map(([, last]) => last)]
      .filter(({ type, data }) => type === EntryType.normal && data.length > 0)
      .map(({ data }) => decodeInternalRequest(Buffer.from(data)).kind);
    assert.deepEqual(new Set(kinds), new Set(Object.values(RequestKind)));
  });
});

describe('an exception in a later turn of a long entry leaves nothing behind', () => {
  const KEYS = 10_000;
  const puts = Array.from({ length: KEYS }, (_, key) => putOf(`k${key}`, '', { lease: 9n }));
  const cases = [
    ['a delete of all keys', deleteOf('\0', '\0'), 'Records.appendToRun'],
    ['a revoke', revokeOf(9n), 'KeyTree.adjustLive'],
  ] as const;
  for (const [name, command, forEachKey] of cases) {
    it(name, async (test) => {
      const { log, copy, expected } = await prepare(test, [...puts, command]);
      for (const point of [1, KEYS / 4]) {
        const torn = copy(`torn-${point}`);
        const member = await AppliedMember.open(torn);
        // The first turn runs at once, without the exception.
        const applying = member.apply(lastOf(log));
        await assert.rejects(points.throwDuring(point, applying, forEachKey), InjectedFault);
        await member.close();
        assert.deepEqual(await digestOf(torn, log), expected);
      }
    });
  }
});

describe('a read that fails while an entry is applied leaves nothing behind', () => {
  const onDisk = { cacheBytes: 1, only: 'Backend.getSync' };
  for (const name of [
    'a put',
    'a put that keeps the value',
    'a delete of a range',
    'a transaction',
  ]) {
    it(name, async (test) => {
      const command = COMMANDS[name];
      assert.ok(command !== undefined);
      assert.ok((await failEverywhere(test, [command], onDisk)) > 0);
    });
  }
});

/** Starts wait for the disk, so many members are opened side by side; only one at a time applies. */
async function forEachPoint(
  chosen: number[],
  run: (point: number) => Promise<void>,
): Promise<void> {
  const waiting = chosen.values();
  const runner = async (): Promise<void> => {
    for (const point of waiting) await run(point);
  };
  await Promise.all(Array.from({ length: MEMBERS_SIDE_BY_SIDE }, runner));
}

async function listPoints(
  directory: string,
  log: readonly Command[],
  trouble: Trouble,
): Promise<string[]> {
  const member = await openAndReplay(directory, log.slice(0, -1), trouble);
  member.watchAll();
  const names = points.list(() => void member.loop.apply(lastOf(log)), trouble.only);
  await member.close();
  return names;
}

/** Applies the last entry with an exception at a point, and ends the member. Returns the point's name. */
async function applyWithFault(
  directory: string,
  log: readonly Command[],
  point: number,
  trouble: Trouble,
): Promise<string> {
  const member = await openAndReplay(directory, log.slice(0, -1), trouble);
  member.watchAll();
  let name = '';
  try {
    name = points.throwAt(point, () => void member.loop.apply(lastOf(log)), trouble.only);
  } catch (error) {
    assert.ok(error instanceof InjectedFault, String(error));
    name = error.message;
  }
  await member.close();
  return name;
}

function lastOf(log: readonly Command[]) {
  const command = log.at(-1);
  assert.ok(command !== undefined);
  return entryAt(log.length, command);
}
