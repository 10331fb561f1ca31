import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { runEtcdutl } from '../../../src/cli/etcdutl.js';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { hashKvOfFile, snapshotStatus } from '../../../src/recovery/restore/index.js';
import { connect } from '../../backup/saved.js';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { startMember } from '../../support/member.js';
import { repositoryRoot } from '../../support/repository.js';
import { sized } from '../../support/size.js';

const KVORUM = join(repositoryRoot, 'bin', 'kvorum');
const KEYS = 60;
const textOf = (key: number): string => `value ${key};`.padEnd(300, '.');

async function etcdutl(...argv: string[]): Promise<string> {
  let text = '';
  const write = (bytes: string | Uint8Array): void => {
    text += bytes;
  };
  await runEtcdutl(argv, { write, writeError: write, showsProgress: false });
  return text;
}

const filesIn = (directory: string, suffix = ''): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => join(directory, name))
    .filter((path) => path.endsWith(suffix) && statSync(path).isFile());

type Damage = (dataDir: string) => void;

/** Overwrites the value of a key in the files of one kind. */
const spoil =
  (suffix: string, key: number): Damage =>
  (dataDir) => {
    const path =
      filesIn(dataDir, suffix).find((each) => readFileSync(each).includes(textOf(key))) ??
      assert.fail();
    const bytes = readFileSync(path);
    bytes.write('XXXX', bytes.indexOf(textOf(key)));
    writeFileSync(path, bytes);
  };
const lose =
  (suffix: string): Damage =>
  (dataDir) => {
    for (const path of filesIn(dataDir, suffix)) rmSync(path);
  };
const moveTo =
  (name: string): Damage =>
  (dataDir) => {
    mkdirSync(dirname(join(dataDir, name)), { recursive: true });
    renameSync(join(dataDir, 'member'), join(dataDir, name));
  };
const loseStore: Damage = (dataDir) => rmSync(join(dataDir, 'member/backend'), { recursive: true });

/** Overwrites the last entry and what follows it. */
const spoilEnd: Damage = (dataDir) => {
  const path = filesIn(dataDir, '.wal')[0] ?? assert.fail();
  const bytes = readFileSync(path);
  const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
  writeFileSync(path, bytes.fill('X', bytes.indexOf(textOf(KEYS - 1)), end));
};

const interruptRepair: Damage = (dataDir) => {
  renameSync(join(dataDir, 'member/backend'), join(dataDir, 'member/backend.damaged'));
  mkdirSync(join(dataDir, 'member/backend'));
};

function copyOf(t: TestContext, dataDir: string, damages: readonly Damage[] = []): string {
  const copy = temporaryDirectory(t);
  cpSync(dataDir, copy, { recursive: true });
  // The rest of a segment is zeros.
  for (const path of filesIn(copy, '.wal')) truncateSync(path, 1 << 16);
  for (const damage of damages) damage(copy);
  return copy;
}

async function salvage(t: TestContext, dataDir: string, ...flags: string[]) {
  const content = () => filesIn(dataDir).map((path) => [path, readFileSync(path)]);
  const before = content();
  const file = join(temporaryDirectory(t), 'salvaged.db');
  const text = await etcdutl('snapshot', 'salvage', file, `--data-dir=${dataDir}`, ...flags);
  assert.deepEqual(content(), before);
  assert.ok(!existsSync(`${file}.salvaging`));
  return { file, text, keys: existsSync(file) ? (await snapshotStatus(file)).totalKey : 0 };
}

/** Keys up to 39 are in a table of the store, and the others in LevelDB's log. */
const CASES: [string, Damage[], number, RegExp][] = [
  ['nothing is damaged', [], KEYS, /holds all of revision 64\n$/],
  ['the log is damaged', [spoil('.wal', 5)], KEYS, /holds all.*\.wal is damaged/s],
  ['the log is gone', [lose('.wal')], KEYS, /holds all.*the last writes may be missing/s],
  ['a table is damaged', [spoil('.ldb', 5)], KEYS, /holds all.*\.ldb is damaged/s],
  ['the store is gone', [loseStore], KEYS, /holds all/],
  ['the manifest and the log are gone', [lose('CURRENT'), lose('.wal')], KEYS, /holds all/],
  [
    'the log has the rest behind its damage',
    [spoil('.log', 45), spoil('.wal', 5)],
    KEYS,
    /holds all/,
  ],
  [
    'the log has a lost record before its damage',
    [spoil('.ldb', 5), spoil('.wal', 9)],
    KEYS,
    /holds all/,
  ],
  [
    'both have lost a key',
    [spoil('.ldb', 5), spoil('.wal', 5)],
    KEYS - 1,
    /holds a part.*note: up to 1 version/s,
  ],
  [
    'only a log with a gap is left',
    [loseStore, spoil('.wal', 9)],
    9,
    /holds all.*add --skip-gaps/s,
  ],
  [
    'only a log without its end is left',
    [loseStore, spoil('.wal', 59)],
    KEYS - 1,
    /the last writes may be missing/,
  ],
  [
    'only a log without its end and its sync mark is left',
    [loseStore, spoilEnd, lose('synced')],
    KEYS - 1,
    /the last writes may be missing.*authentication may be off/s,
  ],
  ['the member was set aside', [moveTo('member.damaged-1')], KEYS, /holds all/],
  [
    'it is a standby',
    [lose('.wal'), moveTo('standby/store-20261217T000000.000Z-5')],
    KEYS,
    /holds all/,
  ],
  ['a repair has left an empty store', [interruptRepair, lose('.wal')], KEYS, /holds all/],
  ['nothing is left', [loseStore, lose('.wal')], 0, /Error: no key can be read/],
];

test('a salvage saves what is readable', async (t) => {
  const member = await startMember(t);
  let client = connect(t, member);
  await client.put('deleted', 'word');
  await client.delete('deleted');
  await client.call(KV.methods.compact, {
    revision: await client.put('key 0', 'old'),
    physical: true,
  });
  for (let key = 0; key < KEYS; key++) {
    if (key === 40) {
      await member.stop();
      await member.start();
      client = connect(t, member);
    }
    await client.put(`key ${key}`, textOf(key));
  }
  const running = copyOf(t, member.dataDirectory);
  await member.stop();
  const whole = copyOf(t, member.dataDirectory);
  const restore = (from: string, to: string, ...flags: string[]) =>
    etcdutl('snapshot', 'restore', from, `--data-dir=${to}`, ...flags);

  for (const [title, damages, keys, said] of CASES) {
    await t.test(`if ${title}`, async () => {
      const found = await salvage(t, copyOf(t, whole, damages));
      assert.match(found.text, said);
      assert.equal(found.keys, keys);
    });
  }

  await t.test('behind a gap in the log, if it is told to', async () => {
    const { keys, text } = await salvage(
      t,
      copyOf(t, whole, [loseStore, spoil('.wal', 9)]),
      '--skip-gaps',
    );
    assert.equal(keys, KEYS - 1);
    assert.match(text, /holds a part/);
  });

  await t.test(
    'in a copy of a running member, as a file that is restored but never replaced',
    async () => {
      const { file, keys } = await salvage(t, running);
      assert.equal(keys, KEYS);
      assert.match(
        await etcdutl('snapshot', 'salvage', file, `--data-dir=${whole}`),
        /exists: name another/,
      );
      const [, from = '', to = ''] = /run: mv (\S+) (\S+)/.exec(await restore(file, running)) ?? [];
      renameSync(from, to);
      assert.match(await restore(file, running), /restored snapshot/);
      assert.match(await etcdutl('snapshot', 's', file), /, 64, 60, /);
    },
  );

  await t.test('after a kill, also the keys that only the revisions have', async () => {
    // The metadata's log has all commits since the restart.
    const loseCommits: Damage = (dataDir) => {
      for (const path of filesIn(join(dataDir, 'member/backend/metadata'), '.log'))
        truncateSync(path);
    };
    const withLog = await salvage(t, copyOf(t, whole, [loseCommits]));
    assert.match(withLog.text, /holds all of revision 64/);
    const alone = await salvage(t, copyOf(t, whole, [loseCommits, lose('.wal')]));
    assert.match(
      alone.text,
      /holds a part of revision 64.*after revision 44 were saved without.*authentication may be off/s,
    );
    assert.doesNotMatch(alone.text, /back after their deletion/);
    assert.deepEqual([withLog.keys, alone.keys], [KEYS, KEYS]);
  });

  await t.test('for a restore of member/snap/db, unless keys would be missing', async () => {
    const dataDirectory = temporaryDirectory(t);
    const restoreAfter = (...damages: Damage[]) =>
      restore(
        join(copyOf(t, whole, damages), 'member/snap/db'),
        dataDirectory,
        '--skip-hash-check',
      );
    assert.match(
      await restoreAfter(lose('.wal'), spoil('.ldb', 5)),
      /run: etcdutl snapshot salvage/,
    );
    await restoreAfter(spoil('.wal', 5));
    const restored = await startMember(t, { dataDirectory });
    const next = connect(t, restored);
    assert.equal((await next.range('key')).kvs.length, KEYS);
    await next.put('later', 'word');
    await restored.stop();
    // Its log begins with entry 1, but not with an empty store.
    assert.match(
      (await salvage(t, copyOf(t, dataDirectory, [loseStore]))).text,
      /Error: no key.*--skip-gaps/,
    );
  });

  await t.test('and calls it whole only if it is, wherever the damage lies', async () => {
    const { file: original } = await salvage(t, whole);
    for (let round = 0; round < sized({ quick: 4, full: 60, long: 600 }); round++) {
      const copy = copyOf(t, whole);
      for (const path of filesIn(copy)) {
        const chance = createHash('sha256')
          .update(`${round} ${basename(path)}`)
          .digest();
        const bytes = readFileSync(path);
        if (bytes.length === 0 || chance.readUInt8(4) % 3 === 0) continue;
        chance.copy(
          bytes,
          chance.readUInt32BE() % Math.min(bytes.length, 28_000),
          8,
          9 + (round % 20),
        );
        writeFileSync(path, bytes);
      }
      const { file, text } = await salvage(t, copy);
      assert.match(text, /holds |no key can be read/, `round ${round}: ${text}`);
      const revision = Number(/holds all of revision (\d+)/.exec(text)?.[1] ?? 0);
      if (revision < 64) assert.match(text, /missing|lost|skip-gaps/, `round ${round}: ${text}`);
      if (revision > 4)
        assert.deepEqual(
          await hashKvOfFile(file, revision),
          await hashKvOfFile(original, revision),
        );
    }
  });
});

test('a salvage keeps authentication on if the WAL shows that it was', async (t) => {
  const member = await startMember(t, { flags: ['--bcrypt-cost=4'] });
  const ctl = ({ clientUrl }: { readonly clientUrl: string }, ...words: string[]) =>
    runCommand(process.execPath, [KVORUM, `--endpoints=${clientUrl}`, ...words]);
  const root = '--user=root:word';
  for (const words of [
    ['put', 'key 0', textOf(0)],
    ['put', 'key 1', textOf(1)],
    ['user', 'add', 'root:word'],
    ['auth', 'enable'],
    [root, 'put', 'key 2', textOf(2)],
  ])
    assert.equal((await ctl(member, ...words)).exitCode, 0);
  const damages = [loseStore, spoil('.wal', 1)];
  const closed = copyOf(t, member.dataDirectory, damages);
  await ctl(member, root, 'auth', 'disable');
  await member.stop();

  const readFrom = async (dataDir: string): Promise<string> => {
    const { file, text } = await salvage(t, dataDir);
    const dataDirectory = temporaryDirectory(t);
    await etcdutl('snapshot', 'restore', file, `--data-dir=${dataDirectory}`);
    const restored = await startMember(t, { dataDirectory });
    const { stdout, stderr } = await ctl(restored, 'get', 'key 0');
    await restored.stop();
    return text + stdout + stderr;
  };
  assert.match(await readFrom(closed), /holds a part.*reset-root-password.*user name is empty/s);
  const opened = copyOf(t, member.dataDirectory, damages);
  assert.match(await readFrom(opened), /holds all.*value 0;/s);
});
