/** Commands that run for a while, talk to two servers, or have words of their own. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { frameMessage, MessageReader } from '../../src/cli/etcdctl/grpc/frames.js';
import { ETCDCTL } from '../../src/cli/etcdctl/registry.js';
import { describeOptions } from '../../src/cli/framework/help.js';
import { KVORUM } from '../../src/cli/kvorum-commands.js';
import { CleanupList } from '../support/cleanup.js';
import { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import fc from '../support/fast-check.js';
import { type Member, startMember } from '../support/member.js';
import { etcdctl } from './golden-replay.js';
import { ownProgram } from './member.js';

test('messages are found however the bytes are cut', async () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 8 });
  await fc.assert(
    fc.property(messages, fc.array(fc.integer({ min: 1, max: 20 })), (list, cuts) => {
      const bytes = Buffer.concat(list.map(frameMessage));
      const reader = new MessageReader(Number.POSITIVE_INFINITY);
      const found: Buffer[] = [];
      let position = 0;
      for (const cut of [...cuts, bytes.length]) {
        found.push(...reader.push(bytes.subarray(position, position + cut)));
        position += cut;
      }
      assert.deepEqual(
        found,
        list.map((message) => Buffer.from(message)),
      );
    }),
  );
  assert.throws(() => new MessageReader(3).push(frameMessage(Buffer.alloc(4))), {
    message: /received message larger than max \(4 vs\. 3\)/,
  });
});

test('help is laid out as that of etcd', async () => {
  const { stdout } = await etcdctl(['--help']);
  const lines = stdout.toString().split('\n');
  assert.deepEqual(lines.slice(1, 5), ['', 'Usage:', '  etcdctl [command]', '']);
  assert.match(stdout.toString(), /\nConcurrency commands\n {2}elect {7}\S.*\n {2}lock {8}\S/);
  const get = (await etcdctl(['get', '--help'])).stdout.toString();
  assert.match(
    get,
    /\nUsage:\n {2}etcdctl get \[options\] <key> \[range_end\] \[flags\]\n\nFlags:\n/,
  );
  assert.match(get, / {6}--consistency string {3}.* \(default "l"\)\n/);
  assert.match(get, / {2}-h, --help {18}help for get\n/);
  assert.equal(
    (await etcdctl(['help', 'lease', 'grant'])).stdout.toString().includes('<ttl>'),
    true,
  );
  const { stderr, code } = await etcdctl(['gett']);
  assert.deepEqual([code, stderr.includes('Did you mean this?\n\tget\n')], [1, true]);
  const options = (await etcdctl(['options'])).stdout.toString();
  assert.ok(options.endsWith(describeOptions(ETCDCTL.globalOptions)));
  assert.match((await etcdctl(['--version'])).stdout.toString(), /^etcdctl version: 3\./);
});

test('completion scripts name the commands and their flags', async () => {
  for (const shell of ['bash', 'zsh', 'fish', 'powershell']) {
    const { stdout, code } = await etcdctl(['completion', shell]);
    assert.equal(code, 0);
    for (const word of ['move-leader', 'grant-permission', 'keys-only']) {
      assert.ok(stdout.includes(word), `${shell}: ${word}`);
    }
  }
});

describe('against a member', () => {
  const cleanup = new CleanupList();
  let member: Member;
  let other: Member;
  before(async () => {
    [member, other] = await Promise.all([
      startMember(cleanup, { name: 'm1' }),
      startMember(cleanup, { name: 'm1' }),
    ]);
  });
  after(() => cleanup.run());

  const run = (...args: string[]) => etcdctl([...args, `--endpoints=${member.clientAddress}`]);

  /** The program as a process of its own. */
  function start(t: TestContext, ...args: string[]): RunningCommand {
    const { file, arguments: leading } = ownProgram('etcdctl');
    const endpoint = { ETCDCTL_ENDPOINTS: member.clientAddress };
    const command = new RunningCommand(file, [...leading, ...args], endpoint);
    t.after(() => command.signal('SIGKILL'));
    return command;
  }

  test('a lock is held by one, and goes to the next', async (t) => {
    const first = start(t, 'lock', 'L');
    await first.waitForOutput('L/');
    const second = start(t, 'lock', 'L', '--', 'sh', '-c', 'echo $ETCD_LOCK_KEY; exit 7');
    while (
      JSON.parse((await run('get', 'L/', '--prefix', '-w', 'json')).stdout.toString()).count < 2
    ) {
      await pause(50);
    }
    first.signal('SIGINT');
    assert.equal((await first.end()).exitCode, 0);
    const { exitCode, stdout, stderr } = await second.end();
    assert.match(stdout, /^L\/[0-9a-f]+\n$/);
    assert.deepEqual([exitCode, stderr], [7, 'Error: exit status 7\n']);
    assert.equal((await run('get', 'L/', '--prefix')).stdout.length, 0);
  });

  test('an election has one leader, whom observers see', async (t) => {
    const observer = start(t, 'elect', 'E', '-l');
    const first = start(t, 'elect', 'E', 'first');
    await first.waitForOutput('first');
    await observer.waitForOutput('first\n');
    const second = start(t, 'elect', 'E', 'second');
    first.signal('SIGINT');
    await second.waitForOutput('second');
    await observer.waitForOutput('second\n');
    for (const command of [first, second, observer]) {
      command.signal('SIGINT');
      assert.equal((await command.end()).exitCode, 0);
    }
  });

  test('a mirror has what there is and what comes', async (t) => {
    await run('put', 'mm/a', '1');
    const mirror = start(
      t,
      'make-mirror',
      '--prefix=mm/',
      '--dest-prefix=copy/',
      other.clientAddress,
    );
    const copy = async () =>
      (
        await etcdctl(['get', 'copy/', '--prefix', `--endpoints=${other.clientAddress}`])
      ).stdout.toString();
    while ((await copy()) !== 'copy/a\n1\n') await pause(50);
    await etcdctl(['txn', `--endpoints=${member.clientAddress}`], {
      stdin: '\nput mm/b 2\ndel mm/a\n\n\n',
    });
    while ((await copy()) !== 'copy/b\n2\n') await pause(50);
    mirror.signal('SIGKILL');
  });

  test('a mirror that starts at a revision keeps the prefix of the keys', async (t) => {
    const { stdout } = await run('put', 'mr/a', '1', '-w', 'json');
    const { revision } = JSON.parse(stdout.toString()).header;
    start(t, 'make-mirror', '--prefix=mr/', `--rev=${revision}`, other.clientAddress);
    const copy = () => etcdctl(['get', 'mr/a', `--endpoints=${other.clientAddress}`]);
    while ((await copy()).stdout.toString() !== 'mr/a\n1\n') await pause(50);
  });

  test('a snapshot is one member’s, and a failed one leaves no file', async (t) => {
    const directory = temporaryDirectory(t);
    const file = join(directory, 's.db');
    const several = `--endpoints=${member.clientAddress},${other.clientAddress}`;
    const refused = await etcdctl(['snapshot', 'save', file, several]);
    assert.equal(refused.code, 5);
    assert.match(refused.stderr, /belong to different clusters/);
    const dead = ['--endpoints=127.0.0.1:1', '--command-timeout=200ms'];
    assert.equal((await etcdctl(['snapshot', 'save', file, ...dead])).code, 5);
    assert.ok(!existsSync(file) && !existsSync(`${file}.part`));
    assert.equal((await run('snapshot', 'save', file)).code, 0);
    assert.equal(readFileSync(file).length % 512, 32);
  });

  test('the words of version 2 work on the same keys', async () => {
    const environment = { ETCDCTL_API: '2', ETCDCTL_ENDPOINTS: member.clientAddress };
    const old = async (...args: string[]): Promise<[number, string]> => {
      const { code, stdout, stderr } = await etcdctl(args, { environment });
      return [code, `${stdout}${stderr.replace(/ \[\d+\]/, '')}`];
    };
    assert.deepEqual(await old('set', '/d/a', '1'), [0, '1\n']);
    assert.deepEqual(await old('mk', 'd/b/c', '2'), [0, '2\n']);
    assert.deepEqual(await old('mk', '/d/b/c', '3'), [
      4,
      'Error:  105: Key already exists (/d/b/c)\n',
    ]);
    assert.deepEqual(await old('set', '/d/a', '4'), [0, '4\n']);
    assert.deepEqual(await old('ls', '/d'), [0, '/d/a\n/d/b\n']);
    assert.deepEqual(await old('ls', '-p', '/d'), [0, '/d/a\n/d/b/\n']);
    assert.deepEqual(await old('ls', '--recursive', '/d'), [0, '/d/a\n/d/b\n/d/b/c\n']);
    assert.deepEqual(await old('get', '/d/a'), [0, '4\n']);
    assert.equal((await run('get', '/d/a')).stdout.toString(), '/d/a\n4\n');
    assert.deepEqual(await old('ls', '/e'), [4, 'Error:  100: Key not found (/e)\n']);
    for (const value of ['first', 'renewed'])
      assert.deepEqual(await old('set', '--ttl=600', '/alive', value), [0, `${value}\n`]);
  });

  test('a clean-up of version 2 reaches no key, user or role of version 3', async () => {
    const environment = { ETCDCTL_API: '2', ETCDCTL_ENDPOINTS: member.clientAddress };
    await run('put', '/registry/pod', 'live');
    const before = await run('get', '/registry/pod', '-w=json');
    for (const line of [
      'rm --recursive /registry',
      'rm /registry/pod',
      'rmdir /registry',
      'update /registry/pod gone',
      'auth disable',
      'user add --no-password ann',
      'role add guest',
    ]) {
      const { code, stderr } = await etcdctl(line.split(' '), { environment });
      assert.equal(code, 1, line);
      assert.match(stderr, /is not supported\. For the data of version 3, run "\w+" without/);
    }
    const expiry = await etcdctl(['set', '--ttl=1', '/registry/pod', ''], { environment });
    assert.match(expiry.stderr, /105: Key already exists/);
    const after = await run('get', '/registry/pod', '-w=json');
    assert.deepEqual(JSON.parse(`${after.stdout}`).kvs, JSON.parse(`${before.stdout}`).kvs);
  });

  test('version 2 does not change the root, nor everything below it', async () => {
    const environment = { ETCDCTL_API: '2', ETCDCTL_ENDPOINTS: member.clientAddress };
    await run('put', '/kept', '1');
    for (const root of ['', '/', '//', 'kept/..']) {
      for (const name of ['set', 'mk']) {
        const { code, stderr } = await etcdctl([name, root, 'x'], { environment });
        assert.deepEqual([code, stderr], [4, 'Error:  107: Root is read only (/) [0]\n']);
      }
    }
    assert.equal((await run('get', '/kept')).stdout.toString(), '/kept\n1\n');
    assert.equal((await run('get', '/')).stdout.length, 0);
  });

  test('a call takes what the JSON gateway takes, and refuses what its message does not have', async () => {
    const call = async (...args: string[]) => {
      const argv = ['call', ...args, `--endpoints=${member.clientAddress}`];
      const { code, stdout, stderr } = await etcdctl(argv, { program: KVORUM });
      return { code, stderr, answer: code === 0 ? JSON.parse(stdout.toString()) : undefined };
    };
    for (const key of ['call1', 'call2']) await run('put', key, 'v');
    const [key, end] = ['call', 'calm'].map((text) => Buffer.from(text).toString('base64'));
    const range = { key, rangeEnd: end, sort_order: 'DESCEND', limit: '1' };
    const { answer } = await call('KV/Range', JSON.stringify(range));
    assert.deepEqual([answer.count, answer.more], ['2', true]);
    assert.equal(Buffer.from(answer.kvs[0].key, 'base64').toString(), 'call2');
    assert.equal((await call('Health/Check')).answer.status, 'SERVING');
    const refused = await call('KV/DeleteRange', JSON.stringify({ key, range_ende: end }));
    assert.equal(refused.code, 128);
    assert.match(refused.stderr, /DeleteRangeRequest: .* unknown field "range_ende"\n$/);
    assert.equal((await call('KV/Range', '{"key":', '"YQ=="}')).code, 128);
    assert.equal((await call('Watch/Watch')).code, 128);
  });

  test('a lease with a negative id is shown as commands take it', async () => {
    const environment = { ETCDCTL_ENDPOINTS: member.clientAddress };
    const output = async (line: string, program = ETCDCTL) =>
      (await etcdctl(line.split(' '), { environment, program })).stdout.toString();
    await output('call Lease/LeaseGrant {"ID":"-5","TTL":"100"}', KVORUM);
    const id = '-000000000000005';
    assert.match(await output('lease list'), new RegExp(`^${id}$`, 'm'));
    assert.match(await output('lease list --hex -w fields'), new RegExp(`"ID" : ${id}\n`));
    await output(`put leased 1 --lease=${id}`);
    assert.match(await output('history leased'), / -5 /);
    assert.equal(await output(`lease revoke -- ${id}`), `lease ${id} revoked\n`);
  });

  test('a key that is no text is itself for every command, and a name must be text', async () => {
    // As the byte 0xff comes out of the command line.
    const key = 'bytes\udcff';
    const shown = 'bytes\xff';
    const output = async (...args: string[]) => {
      const { code, stdout, stderr } = await run(...args);
      assert.equal(code, 0, stderr);
      return stdout.toString('latin1');
    };
    await output('put', key, '1');
    await output('role', 'add', 'r');
    await output('role', 'grant-permission', 'r', 'read', key);
    assert.ok((await output('role', 'get', 'r')).includes(`\n\t${shown}\n`));
    assert.ok((await output('role', 'revoke-permission', 'r', key)).includes(`key ${shown} is`));
    assert.match(await output('history', key), / 1 +1 B /);
    assert.match(await output('usage', key), /bytes\\xff/);
    assert.match((await run('role', 'add', key)).stderr, /string field contains invalid UTF-8\n$/);
  });

  test('passwords are asked for, and never shown', async () => {
    const ask = ['get', 'k', '--user=someone', '--debug'];
    const outcome = await etcdctl([...ask, `--endpoints=${member.clientAddress}`], {
      stdin: 'secret\n',
    });
    assert.match(outcome.stdout.toString(), /^Password: /);
    assert.ok(!`${outcome.stdout}${outcome.stderr}`.includes('secret'));
    assert.match(outcome.stderr, /ETCDCTL_USER=<hidden>\n/);
  });
});
