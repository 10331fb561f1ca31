/** Routing, help, completion and suggestions agree with the one list of commands. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseArguments } from '../../src/cli/framework/arguments.js';
import { completionCommand } from '../../src/cli/framework/completion-scripts.js';
import { routeOf } from '../../src/cli/kvorum.js';
import {
  COMMANDS,
  commandName,
  commandsOfGroups,
  KVORUM,
  SNAPSHOT_COMMANDS,
} from '../../src/cli/kvorum-commands.js';
import { unknownCommand } from '../../src/cli/mistakes.js';
import { overview } from '../../src/cli/overview.js';

const allCommands = async () => [
  ...Object.keys(COMMANDS).map((name) => [name]),
  ...(await commandsOfGroups()),
];

async function scriptFor(shell: string): Promise<string> {
  let script = '';
  const terminal = {
    write(text: Uint8Array | string): void {
      script += text;
    },
  };
  await completionCommand<{ terminal: typeof terminal }>(KVORUM).run(
    { terminal },
    parseArguments([shell], []),
  );
  return script;
}

test('every command is routed, and is in the help', async () => {
  for (const words of await allCommands()) {
    assert.notEqual(routeOf(words).program, 'unknown', words.join(' '));
  }
  const listed = overview('kvorum').split('explains one):')[1]?.trim().split(/\s+/);
  assert.deepEqual(listed, Object.keys(COMMANDS).sort());
});

test('an abbreviation is routed like its command', () => {
  assert.deepEqual(['mem', 'snap', 'endp'].map(commandName), ['member', 'snapshot', 'endpoint']);
  assert.equal(routeOf(['reset']).program, 'unknown');
});

test('routing knows the commands that snapshot has', async () => {
  const words = (await commandsOfGroups()).filter(([group]) => group === 'snapshot');
  assert.deepEqual(words.map(([, word]) => word).sort(), Object.keys(SNAPSHOT_COMMANDS).sort());
});

test('the script of every shell offers every command', async () => {
  const offers = {
    bash: (path: string, word: string) => `'${path}'\\) choices='([^']* )?${word} `,
    zsh: (path: string, word: string) => `'${path}'\\) choices='([^']* )?${word} `,
    fish: (path: string, word: string) => `${path || '__fish_use_subcommand'}.*' -f -a ${word} -d`,
    powershell: (path: string, word: string) => `'${path}' = @\\(.*'${word}'`,
  };
  for (const [shell, offer] of Object.entries(offers)) {
    const script = await scriptFor(shell);
    for (const words of await allCommands()) {
      const pattern = new RegExp(offer(words.slice(0, -1).join(' '), words.at(-1) ?? ''));
      assert.ok(pattern.test(script), `${shell} lacks ${words.join(' ')}`);
    }
  }
});

test('a command is completed with the flags of the program that runs it', async () => {
  const script = await scriptFor('bash');
  const flagsOf = (path: string) =>
    new RegExp(`'${path}'\\) choices='(.*)'`).exec(script)?.[1] ?? '';
  assert.match(flagsOf('snapshot save'), /--endpoints/);
  assert.match(flagsOf('defrag'), /--data-dir/);
  for (const path of ['snapshot restore', 'backup restore', 'migrate']) {
    assert.match(flagsOf(path), /--data-dir.*--timeout/);
    assert.doesNotMatch(flagsOf(path), /--endpoints/);
  }
});

test('a wrong word is answered with commands that exist', async () => {
  const advice = async (line: string) =>
    (await unknownCommand(line.split(' '), './kvorum')).split('\n').slice(1, -1);
  const restores = [
    'Did you mean one of these?',
    '  ./kvorum snapshot restore',
    '  ./kvorum backup restore',
  ];
  assert.deepEqual(await advice('restore'), restores);
  assert.deepEqual(await advice('restoer'), restores);
  assert.deepEqual(await advice('save'), ['Did you mean ./kvorum snapshot save?']);
  assert.deepEqual(await advice('stauts'), ['Did you mean ./kvorum status?']);
  assert.deepEqual(await advice('snapshot svae'), ['Did you mean ./kvorum snapshot save?']);
  assert.deepEqual(await advice('xyzzy'), ['Run "./kvorum help" for the commands.']);
});
