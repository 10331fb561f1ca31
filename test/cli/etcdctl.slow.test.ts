import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createServer as createHttp2Server } from 'node:http2';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import test, { after, before, describe } from 'node:test';
import { bytesOfText, originalArguments } from '../../src/base/byte-text.js';
import { quoteBytes } from '../../src/base/go/text.js';
import { prefixEnd } from '../../src/base/prefix-end.js';
import { get } from '../../src/cli/etcdctl/commands/get.js';
import { member as memberCommands } from '../../src/cli/etcdctl/commands/member.js';
import { parseCompare, parseOperation } from '../../src/cli/etcdctl/commands/txn.js';
import { GLOBAL_OPTIONS } from '../../src/cli/etcdctl/global-options.js';
import { scanQuoted, splitWords } from '../../src/cli/etcdctl/go-syntax.js';
import { parseEndpoint } from '../../src/cli/etcdctl/grpc/endpoint.js';
import { LineReader } from '../../src/cli/etcdctl/lines.js';
import { encodeGoJson } from '../../src/cli/etcdctl/output/go-json.js';
import { formatBytes } from '../../src/cli/etcdctl/output/rows.js';
import { toTable } from '../../src/cli/etcdctl/output/table.js';
import { ETCDCTL } from '../../src/cli/etcdctl/registry.js';
import { parseArguments } from '../../src/cli/framework/arguments.js';
import { commandsOf, resolveName } from '../../src/cli/framework/command.js';
import { findPositional } from '../../src/cli/framework/flag-words.js';
import { Compare_CompareTarget } from '../../src/proto/generated/etcdserverpb.js';
import { CleanupList } from '../support/cleanup.js';
import { untilPrinted } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { type Member, startMember } from '../support/member.js';
import { etcdctl } from './golden-replay.js';
import { ownProgram } from './member.js';

const OPTIONS = [...GLOBAL_OPTIONS, ...get.options];

test('options come anywhere, with one dash or two', () => {
  const argv = ['/', '--prefix', '-keys-only', '-wjson', '--limit=0x10', '--hex=false', '--', '-x'];
  const { arguments: words, options, afterSeparator } = parseArguments(argv, OPTIONS);
  assert.deepEqual(words, ['/', '-x']);
  assert.deepEqual(afterSeparator, ['-x']);
  assert.equal(options.boolean('prefix'), true);
  assert.equal(options.boolean('keys-only'), true);
  assert.equal(options.boolean('hex'), false);
  assert.equal(options.isGiven('hex'), true);
  assert.equal(options.isGiven('rev'), false);
  assert.equal(options.text('write-out'), 'json');
  assert.equal(options.integer('limit'), 16);
  assert.equal(options.duration('dial-timeout'), 2000);
});

test('the largest number of Go is no negative one', () => {
  const { options } = parseArguments([`--max-mod-rev=${2n ** 63n - 1n}`], OPTIONS);
  assert.equal(options.integer('max-mod-rev'), 2 ** 53 - 1);
});

test('endpoints that are given twice are added up', () => {
  const { options } = parseArguments(['--endpoints=a:1', '--endpoints', 'b:2,c:3'], OPTIONS);
  assert.equal(options.text('endpoints'), 'a:1,b:2,c:3');
});

test('options that do not parse are told in the words of pflag', () => {
  const cases: readonly [string[], string][] = [
    [['--foo'], 'unknown flag: --foo'],
    [['-z'], "unknown shorthand flag: 'z' in -z"],
    [['--limit'], 'flag needs an argument: --limit'],
    [
      ['--limit=x'],
      'invalid argument "x" for "--limit" flag: strconv.ParseInt: parsing "x": invalid syntax',
    ],
    [
      ['--prefix=x'],
      'invalid argument "x" for "--prefix" flag: strconv.ParseBool: parsing "x": invalid syntax',
    ],
    [
      ['--dial-timeout=1'],
      'invalid argument "1" for "--dial-timeout" flag: time: missing unit in duration "1"',
    ],
  ];
  for (const [argv, message] of cases) {
    assert.throws(() => parseArguments(argv, OPTIONS), { name: 'UsageError', message });
  }
});

test('the command is the first word that is no option’s value', () => {
  assert.equal(findPositional(['-w', 'json', '--hex', 'get'], OPTIONS), 3);
  assert.equal(findPositional(['-w=json', 'get'], OPTIONS), 1);
  assert.equal(findPositional(['--hex', '--', 'get'], OPTIONS), -1);
});

test('endpoints come with and without a scheme', () => {
  const tcp = (host: string, port: number) => ({ kind: 'tcp', host, port });
  assert.deepEqual(parseEndpoint('h:1'), { address: tcp('h', 1), secure: undefined });
  assert.deepEqual(parseEndpoint('http://h:1'), { address: tcp('h', 1), secure: false });
  assert.deepEqual(parseEndpoint('https://[::1]:1'), { address: tcp('::1', 1), secure: true });
  const socket = { kind: 'unix', path: '/run/s' };
  assert.deepEqual(parseEndpoint('unix:///run/s'), { address: socket, secure: false });
});

test('the end of a prefix is the next key without it', () => {
  const end = (prefix: string) => prefixEnd(Buffer.from(prefix, 'latin1')).toString('latin1');
  assert.equal(end('a'), 'b');
  assert.equal(end('a\xff\xff'), 'b');
  assert.equal(end('\xff'), '\0');
  assert.equal(end(''), '\0');
});

test('words of a line may be quoted', () => {
  assert.deepEqual(splitWords(`put "a b" 'c d' e --lease=1`), [
    'put',
    'a b',
    'c d',
    'e',
    '--lease=1',
  ]);
  assert.deepEqual(splitWords('put k "line\\n\\x41\\u00e9\\101"'), ['put', 'k', 'line\nAéA']);
  assert.deepEqual(splitWords(''), []);
  // Go's spaces, and no others.
  assert.deepEqual(splitWords('del /a\u3000b\u00a0c\vd\u2028e\tf'), [
    'del',
    '/a\u3000b\u00a0c\vd\u2028e',
    'f',
  ]);
  const [, , bytes = ''] = splitWords('put k "\\xff\\xc3\\xa4\\xe4!"');
  assert.equal(bytesOfText(bytes).toString('hex'), 'ffc3a4e421');
});

test('Go strings are read and written', () => {
  assert.deepEqual(scanQuoted('"a\\"b") > "1"'), { value: Buffer.from('a"b'), rest: ') > "1"' });
  assert.deepEqual(scanQuoted('`raw\\n`x'), { value: Buffer.from('raw\\n'), rest: 'x' });
  assert.equal(scanQuoted('"open'), undefined);
  for (const wrong of ['"\\q"', '"\\ud800"', '"\\U00110000"', '"\\400"']) {
    assert.equal(scanQuoted(wrong), undefined, wrong);
  }
  assert.equal(quoteBytes(Buffer.from([0x61, 0xff, 0xc3, 0xa9, 0x00])), '"a\\xffé\\x00"');
});

test('conditions of a transaction', () => {
  const key = Buffer.from('k');
  assert.deepEqual(parseCompare('mod("k") > "5"'), {
    key,
    result: 1,
    target: Compare_CompareTarget.MOD,
    modRevision: 5,
  });
  assert.deepEqual(parseCompare('val("k") != "x y"'), {
    key,
    result: 3,
    target: Compare_CompareTarget.VALUE,
    value: Buffer.from('x y'),
  });
  assert.equal(parseCompare('lease("k") = "4d"').lease, 77n);
  assert.deepEqual(parseCompare('mod( "k")\u3000>\v"5"'), parseCompare('mod("k") > "5"'));
  assert.equal(parseCompare(`mod("k") < "${2n ** 63n - 1n}"`).modRevision, 2 ** 53 - 1);
  const tooLarge = `mod("k") < "${2n ** 63n}"`;
  for (const line of [
    'bad',
    'mod("k")',
    'mod(k) = "1"',
    'mod("k") = "x"',
    'x("k") = "1"',
    tooLarge,
  ]) {
    assert.throws(() => parseCompare(line), { exitCode: 3 }, line);
  }
});

test('operations of a transaction take their usual options', async () => {
  const { requestRange } = await parseOperation('get a --prefix --limit 2');
  assert.deepEqual(requestRange?.rangeEnd, Buffer.from('b'));
  assert.equal(requestRange?.limit, 2);
  await assert.rejects(parseOperation('get a --nonsense'), {
    message: 'invalid txn request: get a --nonsense',
    exitCode: 3,
  });
  await assert.rejects(parseOperation('watch a'), { exitCode: 3 });
  assert.deepEqual(await parseOperation('p k v'), await parseOperation('put k v'));
});

test('JSON has full 64-bit numbers and Go’s escapes', () => {
  const value = { id: 2n ** 64n - 1n, none: undefined, text: '<&>', bytes: Buffer.from('<&>') };
  assert.equal(
    encodeGoJson({ ...value, list: [1, true, null] }),
    '{"id":18446744073709551615,"text":"\\u003c\\u0026\\u003e","bytes":"PCY+","list":[1,true,null]}',
  );
});

test('sizes are printed for people', () => {
  const texts = [0, 9, 10, 999, 1000, 20480, 24576, 999_950, 2147483648, -1].map(formatBytes);
  assert.deepEqual(texts, [
    '0 B',
    '9 B',
    '10 B',
    '999 B',
    '1.0 kB',
    '20 kB',
    '25 kB',
    '1000 kB',
    '2.1 GB',
    '18 EB',
  ]);
});

test('a table has straight borders, whatever is in it', () => {
  const unhealthy = (endpoint: string, took: string, error: string) => ({
    endpoint,
    healthy: false,
    took,
    error,
  });
  const endpoints = [
    unhealthy('a:1', '1ms', 'Active Alarm(s): NOSPACE '),
    unhealthy('节点:1', '20ms', 'no gRPC\ndata: "<html>"'),
  ];
  assert.deepEqual(toTable({ kind: 'endpointHealth', endpoints }).split('\n'), [
    '┌──────────┬────────┬──────┬──────────────────────────┐',
    '│ ENDPOINT │ HEALTH │ TOOK │          ERROR           │',
    '├──────────┼────────┼──────┼──────────────────────────┤',
    '│      a:1 │  false │  1ms │ Active Alarm(s): NOSPACE │',
    '│   节点:1 │  false │ 20ms │                  no gRPC │',
    '│          │        │      │           data: "<html>" │',
    '└──────────┴────────┴──────┴──────────────────────────┘',
    '',
  ]);
});

test('help does not need a server', async () => {
  for (const argv of [[], ['--help'], ['help'], ['lease'], ['get', '--help'], ['options']]) {
    const { code, stdout, stderr } = await etcdctl(argv);
    assert.equal(code, 0, argv.join(' '));
    assert.equal(stderr, '');
    assert.ok(stdout.length > 0);
  }
});

test('a command that does not exist fails, and says what is wrong', async () => {
  const cases: readonly [string, RegExp][] = [
    ['lease nosuch', /^Error: unknown command "nosuch" for "etcdctl lease"\n/],
    ['lease nosuch --help', /^Error: unknown command "nosuch" for "etcdctl lease"\n/],
    ['user ads x', /Did you mean this\?\n\tadd\n/],
    ['lease --ttl=5', /^Error: unknown flag: --ttl\n(?:.*\n)+ {2}etcdctl lease \[command\]\n/],
    [
      'snapshot restore a.db --data-dir d',
      /^Error: "etcdctl snapshot restore" is now "etcdutl snapshot restore"\n$/,
    ],
  ];
  for (const [line, message] of cases) {
    const { code, stdout, stderr } = await etcdctl(line.split(' '));
    assert.deepEqual([code, stdout.length], [1, 0], line);
    assert.match(stderr, message);
  }
});

test('commands can be cut as short as those of etcd', () => {
  const names = ['u', 'usa', 'h', 'hel', 'q', 'c'].map((word) =>
    resolveName(commandsOf(ETCDCTL), word),
  );
  assert.deepEqual(names, ['user', 'usage', 'help', 'help', 'quota', undefined]);
  const ofMembers = ['r', 'rep'].map((word) => resolveName(memberCommands.commands, word));
  assert.deepEqual(ofMembers, ['remove', 'replace']);
});

test('a server that does not answer is told within the timeout', async () => {
  const argv = ['get', 'k', '--endpoints=127.0.0.1:1', '--command-timeout=1s'];
  const { code, stderr } = await etcdctl(argv);
  assert.equal(code, 1);
  assert.match(stderr, /"error":"connect ECONNREFUSED 127.0.0.1:1"/);
  assert.match(stderr, /\nError: context deadline exceeded\n$/);
});

test('a backup of a server that is not there ends, and names the server', async (t) => {
  const file = join(temporaryDirectory(t), 'backup.db');
  const argv = ['snapshot', 'save', file, '--endpoints=127.0.0.1:1', '--command-timeout=100ms'];
  const { stderr } = await etcdctl(argv);
  assert.match(
    stderr,
    /^Error: cannot reach 127\.0\.0\.1:1 \(.+\): set its address with --endpoints\n$/,
  );
  assert.equal(existsSync(file), false);
});

test('the time of a backup is limited by the option and by its variable', {
  timeout: 20_000,
}, async (t) => {
  const silent = createHttp2Server().on('stream', () => {});
  silent.listen(0, '127.0.0.1');
  await once(silent, 'listening');
  t.after(() => silent.close());
  const address = silent.address();
  assert.ok(typeof address === 'object' && address !== null);
  const argv = ['snapshot', 'save', join(temporaryDirectory(t), 'a.db')];
  const environment = {
    ETCDCTL_ENDPOINTS: `127.0.0.1:${address.port}`,
    ETCDCTL_COMMAND_TIMEOUT: '500ms',
  };
  const { code, stderr } = await etcdctl(argv, { environment });
  assert.deepEqual([code, stderr], [5, 'Error: context deadline exceeded\n']);
});

test('an option and its variable together are an error', async () => {
  const environment = { ETCDCTL_ENDPOINTS: 'a:1', ETCDCTL_API: '3' };
  const { code, stderr } = await etcdctl(['get', 'k', '--endpoints=b:1'], { environment });
  assert.equal(code, 1);
  assert.match(stderr, /conflicting environment variable/);
});

describe('against a member', () => {
  const cleanup = new CleanupList();
  let member: Member;
  const run = (...args: string[]) => etcdctl([...args, `--endpoints=${member.clientAddress}`]);

  before(async () => {
    member = await startMember(cleanup, { name: 'm1' });
  });
  after(() => cleanup.run());

  /** Runs the program itself; commands that do not end by themselves are stopped by a signal. */
  function start(...args: string[]) {
    const program = ownProgram('etcdctl');
    const argv = [...program.arguments, ...args];
    const env = { PATH: process.env.PATH, ETCDCTL_ENDPOINTS: member.clientAddress };
    const child = spawn(program.file, argv, { env });
    const output = { stdout: '', stderr: '' };
    child.stdout.on('data', (chunk: Buffer) => {
      output.stdout += chunk.toString();
    });
    child.stderr.on('data', (chunk: Buffer) => {
      output.stderr += chunk.toString();
    });
    const until = async (text: string): Promise<void> => {
      while (!output.stdout.includes(text)) {
        if (child.exitCode !== null) throw new Error(JSON.stringify(output));
        await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
      }
    };
    return { child, output, until };
  }

  test('the programs work as programs', async () => {
    const put = start('put', 'prog', 'value');
    assert.deepEqual(await once(put.child, 'exit'), [0, null]);
    const read = start('get', 'prog', '-print-value-only');
    await once(read.child, 'close');
    assert.equal(read.output.stdout, 'value\n');
  });

  test('watch shows the history and what comes, and runs a command for each event', async (t) => {
    const { stdout } = await run('put', 'w', '1', '-w', 'json');
    const { revision } = JSON.parse(stdout.toString()).header;
    // `cat`: the command does not get what is meant for others.
    const script = 'echo "event $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE$(cat)"';
    const watch = start(
      'watch',
      'w',
      '--rev',
      String(revision),
      '--prev-kv',
      '--',
      'sh',
      '-c',
      script,
    );
    t.after(() => watch.child.kill('SIGKILL'));
    watch.child.stdin.end('input of a script');
    await watch.until('event "PUT" "w" "1"');
    await run('put', 'w', '2');
    await run('del', 'w');
    await watch.until('event "DELETE" "w" ""');
    const expected = [
      'PUT',
      'w',
      '1',
      'event "PUT" "w" "1"',
      'PUT',
      'w',
      '1',
      'w',
      '2',
      'event "PUT" "w" "2"',
      'DELETE',
      'w',
      '2',
      'w',
      '',
      'event "DELETE" "w" ""',
    ];
    assert.equal(watch.output.stdout, `${expected.join('\n')}\n`);
  });

  test('watch of a compacted revision is cancelled', async () => {
    await run('put', 'c', '1');
    const { stdout } = await run('put', 'c', '2', '-w', 'json');
    await run('compaction', String(JSON.parse(stdout.toString()).header.revision));
    const { code, stderr } = await run('watch', 'c', '--rev=1');
    assert.equal(code, 5);
    const reason = 'etcdserver: mvcc: required revision has been compacted';
    const complaint = 'Error: watch is canceled by the server';
    assert.equal(stderr, `watch was canceled (${reason})\n${complaint}\n`);
  });

  test('watch -i takes watch and progress commands', async (t) => {
    const watch = start('watch', '-i');
    t.after(() => watch.child.kill('SIGKILL'));
    watch.child.stdin.write('nonsense\nwatch i1\nwatch i --prefix --prev-kv\n');
    // A server whose watchers are not all up to date yet leaves the question unanswered.
    const asking = setInterval(() => watch.child.stdin.write('progress\n'), 50);
    await watch.until('progress notify: ').finally(() => clearInterval(asking));
    await run('put', 'i2', 'v');
    await watch.until('PUT\ni2\nv\n');
    watch.child.stdin.end();
    assert.deepEqual(await once(watch.child, 'close'), [3, null]);
    assert.match(watch.output.stderr, /^Invalid command nonsense \(only support watch\)\n/);
    assert.match(watch.output.stderr, /Error: error reading watch request line: EOF\n$/);
  });

  test('arguments of watch are checked', async () => {
    assert.equal((await run('watch')).code, 128);
    assert.equal((await etcdctl(['watch', 'a', '--'])).code, 128);
    const both = { environment: { ETCDCTL_WATCH_KEY: 'a' } };
    assert.equal((await etcdctl(['watch', 'b'], both)).code, 128);
    const endOnly = { environment: { ETCDCTL_WATCH_RANGE_END: 'a' } };
    assert.equal((await etcdctl(['watch', 'b'], endOnly)).code, 128);
  });

  test('lease keep-alive goes on until the lease is revoked', async (t) => {
    const grant = await run('lease', 'grant', '10');
    const id = /lease (\w+)/.exec(grant.stdout.toString())?.[1] ?? '';
    const keepAlive = start('lease', 'keep-alive', id);
    t.after(() => keepAlive.child.kill('SIGKILL'));
    await keepAlive.until(`lease ${id} keepalived with TTL(10)\n`);
    await run('lease', 'revoke', id);
    assert.deepEqual(await once(keepAlive.child, 'close'), [0, null]);
    assert.match(keepAlive.output.stdout, /expired or revoked\.\n$/);
  });

  test('one dead endpoint among several does not matter', async () => {
    const endpoints = `--endpoints=127.0.0.1:1,${member.clientAddress}`;
    const { code, stderr } = await etcdctl(['put', 'e', '1', endpoints, '--dial-timeout=30s']);
    assert.equal(code, 0, stderr);
  });

  test('endpoint health tells the dead from the living', async () => {
    const endpoints = `--endpoints=127.0.0.1:1,${member.clientAddress}`;
    const argv = ['endpoint', 'health', endpoints, '--command-timeout=3s'];
    const { code, stdout, stderr } = await untilPrinted(/ is healthy/, () => etcdctl(argv));
    assert.equal(code, 1);
    assert.match(stdout.toString(), /^127\.0\.0\.1:\d+ is healthy: /);
    assert.match(stderr, /127\.0\.0\.1:1 is unhealthy: .*\nError: unhealthy cluster\n$/);
  });

  test('--cluster asks the members’ own addresses', async () => {
    const { code, stdout } = await run('endpoint', 'status', '--cluster');
    assert.equal(code, 0);
    assert.match(stdout.toString(), new RegExp(`^http://${member.clientAddress}, `));
  });

  test('the options of a group can be set with variables, as the global ones can', async () => {
    const environment = { ETCDCTL_ENDPOINTS: member.clientAddress, ETCDCTL_CLUSTER: 'true' };
    const { stdout, stderr } = await etcdctl(['endpoint', 'health'], { environment });
    assert.match(stdout.toString(), new RegExp(`^http://${member.clientAddress} is healthy: `));
    assert.equal(stderr, '');
    // The option of this command is its own.
    const defrag = await etcdctl(['defrag'], { environment });
    assert.match(defrag.stdout.toString(), new RegExp(`member\\[${member.clientAddress}\\]`));
    assert.match(defrag.stderr, /unrecognized environment variable/);
  });

  test('get --stream answers like get', async () => {
    for (const key of ['s1', 's2', 's3']) await run('put', key, 'v');
    const plain = await run('get', 's', '--prefix');
    const streamed = await run('get', 's', '--prefix', '--stream');
    assert.equal(streamed.stdout.toString(), plain.stdout.toString());
    assert.equal(plain.stdout.toString(), 's1\nv\ns2\nv\ns3\nv\n');
  });
});

test('lines keep their bytes, wherever a chunk ends', async () => {
  const text = Buffer.concat([Buffer.from('ä€😀\n'), Buffer.from([0xff, 0x0a])]);
  for (let at = 0; at <= text.length; at++) {
    const reader = new LineReader(Readable.from([text.subarray(0, at), text.subarray(at)]));
    const lines = [await reader.next(), await reader.next(), await reader.next()];
    const bytes = lines.map((line) => line && bytesOfText(line).toString('hex'));
    assert.deepEqual(bytes, ['c3a4e282acf09f9880', 'ff', undefined]);
  }
});

test('arguments that are not UTF-8 are taken as they were given', () => {
  const line = Buffer.concat([Buffer.from('node\0etcdctl\0put\0k\0'), Buffer.from([0xff, 0])]);
  const [, , value = ''] = originalArguments(['put', 'k', '\ufffd'], () => line);
  assert.equal(bytesOfText(value).toString('hex'), 'ff');
  const others = ['get', '\ufffd'];
  assert.equal(
    originalArguments(others, () => line),
    others,
  );
});
