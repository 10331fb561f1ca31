import assert from 'node:assert/strict';
import test from 'node:test';
import { type Command, entryOf, HELP, type Program } from '../../src/cli/framework/command.js';
import { booleanOption, type OptionValues, textOption } from '../../src/cli/framework/options.js';
import { ProgramRun } from '../../src/cli/framework/program.js';

/** Runs a line of a small program, whose commands print what they were given. */
async function run(line: string, variables: Record<string, string> = {}) {
  const result = { code: 0, stdout: '', stderr: '', loaded: [] as string[] };
  const echo = (usage: string): Command<OptionValues> => ({
    usage,
    summary: 'Echoes',
    options: [booleanOption('no-wait', 'do not wait'), textOption('note', '', 'a note')],
    async run(options, invocation) {
      const values = ['hosts', 'no-wait', 'note'].map((name) => options.text(name));
      result.stdout = [...values, ...invocation.arguments].join('|');
    },
  });
  const lease = { summary: 'Leases', options: [], commands: { grant: echo('lease grant <ttl>') } };
  const load = async () => {
    result.loaded.push('lease');
    return lease;
  };
  const commands = { get: entryOf(echo('get')), help: HELP, lease: { summary: 'Leases', load } };
  const program: Program<OptionValues> = {
    name: 'ctl',
    summary: 'A client',
    groups: [{ title: 'Commands:', commands }],
    globalOptions: [{ ...textOption('hosts', 'h0', 'servers'), kind: 'list', short: 'H' }],
    optionsHint: undefined,
    describes: true,
  };
  const programRun = new ProgramRun(program, {
    terminal: {
      write(text) {
        result.stdout += text;
      },
      writeError(text) {
        result.stderr += text;
      },
    },
    variableOf: (name) => variables[name],
    createContext: (options) => options,
  });
  await programRun.run(line.split(' ')).catch((error: unknown) => {
    result.code = programRun.explain(error);
  });
  return result;
}

test('flags stand anywhere, in any of their spellings', async () => {
  const cases = {
    'get a': 'h0|false||a',
    '--note x get -no-wait a': 'h0|true|x|a',
    'lease -Hh1 g -H=h2 --no-wait=false 5': 'h1,h2|false||5',
    'get --note --hosts lease': 'h0|false|--hosts|lease',
    'get --note -- - -- --no-wait': 'h0|false|--|-|--no-wait',
  };
  for (const [line, expected] of Object.entries(cases)) {
    assert.equal((await run(line)).stdout, expected, line);
  }
});

test('a variable replaces the default of a global flag, and the flag replaces both', async () => {
  const variables = { hosts: 'h1', note: 'ignored' };
  assert.equal((await run('get', variables)).stdout, 'h1|false|');
  assert.equal((await run('get --hosts=h2', variables)).stdout, 'h2|false|');
});

test('a command is loaded only when it is named', async () => {
  assert.deepEqual((await run('get')).loaded, []);
  assert.deepEqual((await run('--help')).loaded, []);
  assert.deepEqual((await run('lease')).loaded, ['lease']);
});

test('a wrong flag is followed by the usage of its command', async () => {
  const { code, stderr } = await run('lease grant -5');
  const expected = [
    "Error: unknown shorthand flag: '5' in -5",
    'Usage:',
    '  ctl lease grant <ttl> [flags]',
    '',
    'Flags:',
    '  -h, --help          help for grant',
    '      --no-wait       do not wait',
    '      --note string   a note',
    '',
    'Global Flags:',
    '  -H, --hosts strings   servers (default [h0])',
  ];
  assert.deepEqual([code, stderr], [1, `${expected.join('\n')}\n\n`]);
});

test('a wrong command gets suggestions, and a wrong help topic the usage', async () => {
  assert.match(
    (await run('lease grnat')).stderr,
    /for "ctl lease"\n\nDid you mean this\?\n\tgrant\n/,
  );
  const { code, stderr } = await run('help lease x');
  assert.equal(code, 0);
  assert.match(
    stderr,
    /^Unknown help topic \[`lease` `x`\]\nUsage:\n {2}ctl \[command\]\n.*--hosts/s,
  );
});
