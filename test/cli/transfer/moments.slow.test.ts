/** Finding the moment and the keys for an undo, with what `history` prints. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { Inspect } from '../../../src/proto/generated/kvorumpb.js';
import { untilSaved } from '../../backup/saved.js';
import { CleanupList } from '../../support/cleanup.js';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { repositoryRoot } from '../../support/repository.js';
import { waitUntil } from '../../support/wait.js';
import { numbered, type Store, startStore } from './support.js';

describe('an undo', () => {
  const cleanup = new CleanupList();
  const backup = temporaryDirectory(cleanup);
  let store: Store;
  let startMs = 0;
  before(async () => {
    store = await startStore(cleanup, { flags: [`--backup-url=file://${backup}`] });
    await store.put({ '/ago': 'good' });
    await untilMarked();
    startMs = Date.now();
  });
  after(() => cleanup.run());

  /** Waits until the member knows that its newest revision has lasted for a while. */
  async function untilMarked(): Promise<void> {
    const [startMs, revision] = [Date.now(), await store.revision()];
    await waitUntil('a mark', async () => {
      const askedMs = Date.now();
      const unixMs = Math.max(startMs + 300, askedMs - 200);
      const found = await store.client.call(Inspect.methods.revisionAt, { unixMs });
      // Without a later mark, the answer ends with the time of the question.
      return found.revision === revision && unixMs < found.nextUnixMs && found.nextUnixMs < askedMs;
    });
  }

  /** The position of a revision, newest first, that the member cannot tell from the ones around it by its time. */
  async function unclearOne(prefix: string) {
    const { revisions } = JSON.parse(await store.kvorum(`history --prefix ${prefix} -w json`));
    const times: number[] = revisions.map(
      (one: { written_by_unix_ms: number }) => one.written_by_unix_ms,
    );
    const at = times.findIndex((time, at) => time === times[at - 1] && time === times[at + 1]);
    return { at, revision: revisions[at].revision as number, byUnixMs: times[at] as number };
  }

  /** Runs a line in a shell, in a zone that is half an hour off. */
  const shell = (line: string) =>
    runCommand('/bin/bash', ['--norc', '-c', line], {
      environment: {
        PATH: `${join(repositoryRoot, 'bin')}:${process.env.PATH}`,
        TZ: 'Asia/Kolkata',
      },
    });
  const flags = () =>
    `--endpoints=${store.member.clientUrl} --command-timeout=60s --dial-timeout=60s`;

  async function timesOf(key: string): Promise<string[]> {
    const { stdout, stderr } = await shell(`kvorum history ${key} ${flags()}`);
    assert.notEqual(stdout, '', stderr);
    return stdout.match(/\d{4}-.*\+05:30$/gm)?.toReversed() ?? [];
  }

  it('takes the time that history shows for a version, from the history and from the backup', async (t) => {
    const values = ['outdated', 'good', 'wrong'];
    for (const value of values) {
      await untilSaved(`file://${backup}`, await store.put({ '/config': value }));
      await untilMarked();
    }
    const times = await timesOf('/config');
    assert.equal(times.length, 3);
    for (const from of ['', ` --from=${backup}`]) {
      for (const [at, time] of times.entries()) {
        const lines = await store.kvorum(`export /config --at=${time.replace(' ', 'T')}${from}`);
        assert.match(lines, new RegExp(`"${values[at]}"`));
      }
    }
    const restore = `kvorum backup restore ${backup} --data-dir=${temporaryDirectory(t)}/data`;
    const restored = await shell(`${restore} --at '${times[1]}'`);
    assert.match(restored.stdout, new RegExp(`holds revision ${(await store.revision()) - 1},`));
    const newest = await shell(`${restore}2 --at ''`);
    assert.match(newest.stderr, /^warning: --at is empty/);
    assert.match(newest.stdout, new RegExp(`holds revision ${await store.revision()},`));
    for (const from of ['', ` --from=${backup}`]) {
      const { stdout, stderr } = await store.run(`export /config --at=${from}`);
      assert.match(stderr + stdout, /^warning: --at is empty.*"wrong"/s);
    }
    assert.match(
      (await shell(`${restore}3 --at 0 seconds ago`)).stderr,
      /^note: by this machine's clock/,
    );
    assert.match((await shell(`kvorum export /config --at '0s ago' ${flags()}`)).stdout, /"wrong"/);
    assert.match(
      (await shell(`kvorum export /config --at '1h ago' ${flags()}`)).stderr,
      /started later/,
    );
  });

  it('asks for a revision if a time fits several versions', async () => {
    // Of so many writes at once, the member cannot tell the times of the middle ones.
    await Promise.all(Array.from({ length: 9 }, (_, at) => store.client.put('/quick/a', `${at}`)));
    const last = await store.revision();
    await untilSaved(`file://${backup}`, last);
    await untilMarked();
    const { at, revision } = await unclearOne('/quick/');
    const time = (await timesOf('/quick/a')).at(-1 - at)?.replace(' ', 'T');
    const choice = new RegExp(
      `in place of --at:\\n.*--rev=${revision}  after 1 key written: /quick/a\\n`,
      's',
    );
    await store.refuses(`undo /quick/a --at=${time} --yes`, choice);
    const several = await store.run(`undo --prefix=/quick/ --at=${time}`);
    assert.match(
      several.stderr,
      /^warning: .*The earliest is used, so a good write.* may be missing/,
    );
    assert.match(several.stdout, /created later/);
    // The backup has marks of its own.
    const saved = (await store.run(`export /quick/a --rev=${revision} --from=${backup}`)).stderr;
    const before = new Date(Date.parse(/, of (.*)/.exec(saved)?.[1] ?? '') - 1).toISOString();
    await store.refuses(`undo /quick/a --from=${backup} --at=${before} --yes`, choice);
    const ofPrefix = await store.run(`export --prefix=/quick/ --from=${backup} --at=${before}`);
    assert.match(ofPrefix.stderr, /^warning: .*The earliest is used/m);
    assert.equal(ofPrefix.exitCode, 0);
    const shown = (await store.kvorum('history /quick/a')).split('\n')[1 + at];
    assert.match(`${shown}`, / around \d{4}-/);
    assert.equal(await store.revision(), last);
    // Changes of other keys leave no doubt.
    assert.doesNotMatch((await store.run(`export /config --at=${time}`)).stderr, /warning|Error/);
  });

  it('takes the earlier state, with a warning, if each key of a prefix has changed once', async () => {
    await store.put(numbered('/once/', 9, 'good'));
    await untilMarked();
    await Promise.all(
      Object.keys(numbered('/once/', 9, '')).map((key) => store.client.delete(key)),
    );
    await untilMarked();
    const at = `--at=${new Date((await unclearOne('/once/')).byUnixMs - 1).toISOString()}`;
    const { stderr, exitCode } = await store.run(`undo --prefix=/once/ ${at} --yes`);
    assert.match(
      stderr,
      /^warning: .*The earliest is used.*\n(?: {2}--rev=\d+ {2}after 1 key deleted.*\n)+/,
    );
    assert.equal(exitCode, 0);
    assert.ok(Object.keys(await store.content('/once/')).length >= 3);
  });

  it('is the line that history --prefix prints for a deletion', async () => {
    for (const [prefix, typed] of [
      ["/it's a shop/", `"/it's a shop/"`],
      ['/\x1b/', "$'/\\e/'"],
    ] as const) {
      const keys = numbered(prefix, 214, 'x');
      await store.put(keys);
      await shell(`kvorum del --prefix ${typed} ${flags()}`);
      const { stdout, stderr } = await shell(
        `etcdctl history --prefix ${typed} --limit=2 ${flags()}`,
      );
      const [deletion = '', line, earlier = ''] = stdout.split('\n');
      assert.match(deletion, /^revision \d+, [\d-]+ [\d:.]+\+05:30, 214 keys deleted: .*\/0"?, …$/);
      assert.match(earlier, /1 key written/);
      assert.ok(!stdout.includes('\x1b'));
      assert.match(stderr, /older revisions/);
      const [, more] = /add: (.*)/.exec((await shell(`${line}`)).stdout) ?? [];
      assert.match((await shell(`${line} ${more}`)).stdout, /Done: 214 of 214/);
      assert.deepEqual(await store.content(prefix), keys);
    }
  });

  it("takes the exact time of a backup's mark, though more writes have followed", async () => {
    const revisions = [];
    // Several marks, with writes in between.
    for (const startMs = Date.now(); revisions.length < 9 || Date.now() - startMs < 500;)
      revisions.push(await store.put({ '/busy': `${revisions.length}` }));
    await untilSaved(`file://${backup}`, revisions.at(-1) ?? 0);
    const { stderr } = await store.run(`export /busy --rev=${revisions[0]} --from=${backup}`);
    const [, time] = /, of (.*)/.exec(stderr) ?? [];
    assert.match(await store.kvorum(`export /busy --at=${time} --from=${backup}`), /"value_text"/);
  });

  it('counts an age on the clock of the member, and keeps its moment when it is confirmed', async (t) => {
    // The tests above have taken a while, and all of that time fits.
    const goodMs = Math.round((startMs + Date.now()) / 2);
    let skewMs = 0;
    // The command runs in this process, and the member in another one.
    t.mock.method(systemClock, 'unixMs', () => Date.now() + skewMs);
    for (const [from, wrongMs] of [
      [[], 3_600_000],
      [[], -3_600_000],
      [[`--from=${backup}`], 3_600_000],
    ] as const) {
      skewMs = wrongMs;
      await untilSaved(`file://${backup}`, await store.put({ '/ago': 'bad' }));
      const undo = ['undo', '/ago', ...from, '--at', `${(Date.now() - goodMs) / 1000}s`, 'ago'];
      const { stdout, stderr } = await store.run(undo);
      assert.match(
        stderr,
        new RegExp(`clock is (?:1h|59m).* ${skewMs > 0 ? 'behind' : 'ahead of'} this`),
      );
      const more = /add: (.*)/.exec(stdout)?.[1]?.split(' ') ?? [];
      await store.refuses([...undo, ...more.slice(1)], /has moved on/);
      await store.kvorum([...undo, ...more]);
      assert.deepEqual(await store.content('/ago'), { '/ago': 'good' });
    }
    // A time that history has printed is not in the future because this machine is behind.
    skewMs = -3_600_000;
    assert.match(
      await store.kvorum(`export /ago --at=${new Date(goodMs).toISOString()}`),
      /"good"/,
    );
    assert.match((await store.run('export /ago --from=')).stderr, /warning: --from is empty/);
  });

  it('takes a prefix as get does, and one that looks like a flag', async () => {
    const rev = `--rev=${await store.put({ '/typed/a': 'good', '-typed/a': 'good' })}`;
    await store.put({ '/typed/a': 'bad', '-typed/a': 'bad' });
    for (const words of [
      `/typed/ --prefix ${rev}`,
      `${rev} /typed/ --prefix`,
      `--prefix ${rev} /typed/`,
      `/typed/ --prefix -w simple ${rev}`,
      `--prefix /typed/ ${rev}`,
      `--prefix -typed/ ${rev}`,
    ]) {
      assert.match(
        await store.kvorum(`undo ${words}`),
        /^1 key to replace:\n {2}.typed\/a\n/,
        words,
      );
      assert.match(await store.kvorum(`export ${words}`), /typed\/a","value_text":"good"/, words);
    }
  });

  it('gets its prefix as get does, or as undo does, and no password into its line', async () => {
    await store.put({ '/p/a': '' });
    for (const words of ['--prefix /p/', '/p/ --prefix', '--prefix=/p/']) {
      const text = await store.kvorum(`history ${words} --user=ann:secret`);
      assert.match(
        text,
        /1 key written: \/p\/a\n.* undo --prefix=\/p\/ --rev=\d+ --until=\d+ --user=ann\n$/,
      );
    }
    assert.match((await store.run('history /p/')).stderr, /add --prefix/);
    await store.refuses('history --prefix', /needs one prefix/);
    await store.refuses('history --prefix /p/ --diff', /--diff is for one key/);
  });

  it('of a key leaves its neighbours alone, and one of a prefix names them', async () => {
    const then = await store.put({ '/v/pv-1': 'old', '/v/pv-1/a': 'old', '/v/pv-10': 'old' });
    await store.put({ '/v/pv-1': 'new', '/v/pv-1/a': 'new', '/v/pv-10': 'new', '/v/pv-11': 'new' });
    await store.kvorum(`undo /v/pv-1 --rev=${then} --yes --delete-newer`);
    const wanted = { '/v/pv-1': 'old', '/v/pv-1/a': 'new', '/v/pv-10': 'new', '/v/pv-11': 'new' };
    assert.deepEqual(await store.content('/v/'), wanted);
    assert.match(await store.kvorum('export /v/pv-1'), /"exported_keys":1\}/);
    assert.match(
      await store.kvorum(`undo --prefix=/v/pv-1 --rev=${then}`),
      /ends within a name.*\/v\/pv-10\./,
    );
    assert.match((await store.run('export --prefix=/v/pv-1')).stderr, /matches 2 keys such as/);
    assert.doesNotMatch(await store.kvorum(`undo --prefix=/v --rev=${then}`), /warning/);
    assert.match(await store.kvorum(`undo /v/ --rev=${then}`), /did not exist.*use --prefix/);
  });

  it('shows short differences in its preview, objects as YAML, and no data of a Secret', async () => {
    const values = (version: string) => ({
      '/w/cart': JSON.stringify({
        apiVersion: 'example.com/v1',
        kind: 'Cart',
        spec: { a: 1, b: version, c: 3 },
      }),
      '/w/huge': version.repeat(300_000),
      '/w/lines': Array.from({ length: 50 }, (_, at) => `${version} ${at}`).join('\n'),
      '/w/long': `${'x'.repeat(5000)}${version} ${'y'.repeat(5000)}`,
      '/w/secret': JSON.stringify({
        apiVersion: 'v1',
        kind: 'Secret',
        data: { code: btoa(`${version} code`) },
      }),
    });
    const undo = `undo --prefix=/w/ --rev=${await store.put(values('good'))}`;
    await store.put(values('bad'));
    const preview = await store.kvorum(undo);
    assert.match(preview, /\/w\/cart\n +a: 1\n +- +b: bad\n +\+ +b: good\n +c: 3\n/);
    assert.match(preview, /too large to show: 900 kB, then 1.2 MB/);
    assert.match(preview, /- bad 11\n +\(88 more lines\)/);
    assert.match(preview, /- …x{20}bad y+…\n +\+ …x{20}good y+…\n/);
    assert.match(preview, /\+ +code: \(masked, 9 bytes\)/);
    assert.ok(!preview.includes(btoa('good code')) && preview.length < 1500);
    assert.doesNotMatch(await store.kvorum(`${undo} --yes`), /good|bad/);
  });

  it('shows nothing of a value that is not an object, if it stands among the Secrets', async () => {
    const key = '/registry/secrets/shop/db';
    const then = await store.put({ [key]: 'hunter2' });
    await store.put({ [key]: 'hunter3' });
    for (const line of [
      `undo ${key} --rev=${then}`,
      `history ${key} --diff`,
      `history ${key} --values`,
    ])
      assert.match(await store.kvorum(line), /^(?!.*hunter).*masked, 7 bytes/s, line);
  });
});
