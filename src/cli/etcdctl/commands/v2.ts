/**
 * The commands of etcdctl before version 3 (ETCDCTL_API=2): `set`, `get`, `ls` and `mk`. They
 * use the same keys as all other commands. Every path with keys below it is a directory.
 */
import { posix } from 'node:path';
import { bytesOfText, textOfBytes } from '../../../base/byte-text.js';
import { prefixEnd } from '../../../base/prefix-end.js';
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  KV,
  Lease,
} from '../../../proto/generated/etcdserverpb.js';
import { entryOf } from '../../framework/command.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { findPositional } from '../../framework/flag-words.js';
import { booleanOption, integerOption } from '../../framework/options.js';
import { ProgramRun } from '../../framework/program.js';
import type { Terminal } from '../../framework/terminal.js';
import type { Command, Invocation, Program } from '../command.js';
import type { Connection } from '../connection.js';
import { GLOBAL_OPTIONS, variableName } from '../global-options.js';
import { Session } from '../session.js';

/** Error numbers of the old API. The exit code is 4 for all of them. */
const KEY_NOT_FOUND = 100;
const NODE_EXISTS = 105;
const ROOT_IS_READ_ONLY = 107;
const EXIT_API_ERROR = 4;

const ERROR_TEXTS: Readonly<Record<number, string>> = {
  [KEY_NOT_FOUND]: 'Key not found',
  [NODE_EXISTS]: 'Key already exists',
  [ROOT_IS_READ_ONLY]: 'Root is read only',
};

function apiError(number: number, key: string, revision: number): CommandError {
  const text = `${number}: ${ERROR_TEXTS[number]} (${key}) [${revision}]`;
  return new CommandError(EXIT_API_ERROR, ` ${text}`);
}

const ROOT = '/';

/** In the old API, keys are paths: `a/./b//` is `/a/b`. */
const pathOf = (key: string): string => posix.join(ROOT, key).replace(/(?<=.)\/$/, '');

function keyOf(invocation: Invocation): string {
  const [key] = invocation.arguments;
  if (key === undefined) throw new CommandError(EXIT.error, 'Key required');
  return pathOf(key);
}

/**
 * The key of a command that changes it. An empty one comes from a variable that is not set, and would be the root.
 * @throws CommandError
 */
function changedKey(invocation: Invocation): string {
  const key = keyOf(invocation);
  if (key === ROOT) throw apiError(ROOT_IS_READ_ONLY, key, 0);
  return key;
}

function newValue(invocation: Invocation): Buffer {
  const [, value] = invocation.arguments;
  if (value === undefined) throw new CommandError(EXIT.error, 'Value required');
  return bytesOfText(value);
}

/** Values need not be text. */
const line = (value: Buffer, before = ''): Buffer =>
  Buffer.concat([bytesOfText(before), value, Buffer.from('\n')]);

const TTL = integerOption('ttl', 'seconds until the key is removed');

type Calls = Pick<Connection, 'unary'>;

/** A connection whose calls have the time limit of a command. */
async function connect(session: Session): Promise<Calls> {
  const connection = await session.connect();
  return {
    unary: (method, request, timeoutMs = session.commandTimeoutMs) =>
      connection.unary(method, request, timeoutMs),
  };
}

/** With a TTL, it never replaces a key without one: that is a way to delete it, and it may be a key of version 3. */
async function write(
  connection: Calls,
  invocation: Invocation,
  wanted: 'any' | 'missing',
): Promise<void> {
  const [key, value] = [changedKey(invocation), newValue(invocation)];
  const name = bytesOfText(key);
  const ttl = invocation.options.integer('ttl');
  const lease = ttl > 0 ? (await connection.unary(Lease.methods.leaseGrant, { ttl })).id : 0n;
  const { EQUAL, NOT_EQUAL } = Compare_CompareResult;
  const { CREATE, LEASE } = Compare_CompareTarget;
  const isMissing = { key: name, target: CREATE, createRevision: 0, result: EQUAL };
  const expires = { key: name, target: LEASE, lease: 0n, result: NOT_EQUAL };
  const conditions =
    wanted === 'missing' ? [[isMissing]] : ttl > 0 ? [[isMissing], [expires]] : [[]];
  let revision = 0;
  for (const compare of conditions) {
    const success = [{ requestPut: { key: name, value, lease } }];
    const answer = await connection.unary(KV.methods.txn, { compare, success });
    if (answer.succeeded) return;
    revision = answer.header?.revision ?? 0;
  }
  throw apiError(NODE_EXISTS, key, revision);
}

function writeCommand(name: string, summary: string, wanted: 'any' | 'missing'): Command {
  return {
    usage: `${name} <key> <value>`,
    summary,
    options: [TTL],
    async run(session, invocation) {
      const value = newValue(invocation);
      changedKey(invocation);
      await write(await connect(session), invocation, wanted);
      session.terminal.write(line(value));
    },
  };
}

const get: Command = {
  usage: 'get <key>',
  summary: 'Shows the value of a key',
  options: [booleanOption('quorum', 'accepted without effect: reads are always linearizable')],
  async run(session, invocation) {
    const key = keyOf(invocation);
    const connection = await connect(session);
    const { kvs, header } = await connection.unary(KV.methods.range, { key: bytesOfText(key) });
    const revision = header?.revision ?? 0;
    if (kvs[0] === undefined) {
      const below = await children(connection, key);
      if (below.length > 0) throw new CommandError(EXIT.error, `${key}: is a directory`);
      throw apiError(KEY_NOT_FOUND, key, revision);
    }
    session.terminal.write(line(kvs[0].value));
  },
};

/** What the keys in a directory begin with. */
const baseOf = (directory: string): string => (directory === ROOT ? ROOT : `${directory}/`);

/** All keys below a directory, ascending. */
async function children(connection: Calls, directory: string): Promise<string[]> {
  const prefix = bytesOfText(baseOf(directory));
  const range = { key: prefix, rangeEnd: prefixEnd(prefix), keysOnly: true };
  const { kvs } = await connection.unary(KV.methods.range, range);
  return kvs.map(({ key }) => textOfBytes(key));
}

/** The names directly in `directory` on the paths to `keys`. Directories can be marked with a slash. */
function entriesOf(directory: string, keys: readonly string[], slash: boolean): string[] {
  const base = baseOf(directory);
  const entries = new Set<string>();
  for (const key of keys) {
    const end = key.indexOf('/', base.length);
    entries.add(end < 0 ? key : `${key.slice(0, end)}${slash ? '/' : ''}`);
  }
  return [...entries];
}

/** Lists each directory before its content, at every level. */
function treeOf(directory: string, keys: readonly string[], slash: boolean): string[] {
  return entriesOf(directory, keys, true).flatMap((entry) => {
    if (!entry.endsWith('/')) return [entry];
    const inner = keys.filter((key) => key.startsWith(entry));
    return [slash ? entry : entry.slice(0, -1), ...treeOf(entry.slice(0, -1), inner, slash)];
  });
}

const ls: Command = {
  usage: 'ls [directory]',
  summary: 'Lists what is in a directory',
  options: [
    booleanOption('recursive', 'list subdirectories too'),
    booleanOption('p', 'add a slash to directories'),
    booleanOption('sort', 'accepted without effect: the output is always sorted'),
  ],
  async run(session, invocation) {
    const directory = pathOf(invocation.arguments[0] ?? ROOT);
    const connection = await connect(session);
    const keys = await children(connection, directory);
    const slash = invocation.options.boolean('p');
    if (keys.length === 0 && directory !== ROOT) {
      const { kvs, header } = await connection.unary(KV.methods.range, {
        key: bytesOfText(directory),
      });
      if (kvs.length === 0) throw apiError(KEY_NOT_FOUND, directory, header?.revision ?? 0);
      session.terminal.write(`${directory}\n`);
      return;
    }
    const list = invocation.options.boolean('recursive') ? treeOf : entriesOf;
    const lines = list(directory, keys, slash).map((entry) => `${entry}\n`);
    session.terminal.write(lines.join(''));
  },
};

/**
 * With etcd, these commands change only the data of version 2, which is separate. A script that tidies it up must not
 * reach the keys and users of version 3.
 */
const REFUSED: Readonly<Record<string, string>> = {
  rm: 'del',
  rmdir: 'del',
  update: 'put',
  auth: 'auth',
  user: 'user',
  role: 'role',
};

const COMMANDS: Readonly<Record<string, Command>> = {
  set: writeCommand('set', 'Writes a key', 'any'),
  mk: writeCommand('mk', 'Writes a key that does not exist', 'missing'),
  get,
  ls,
};

const OLD_ETCDCTL: Program = {
  name: 'etcdctl',
  summary: 'The commands of etcdctl with ETCDCTL_API=2. They use the keys of version 3.',
  groups: [
    {
      title: 'Commands',
      commands: Object.fromEntries(
        Object.entries(COMMANDS).map(([name, command]) => [name, entryOf(command)]),
      ),
    },
  ],
  globalOptions: GLOBAL_OPTIONS,
  optionsHint: 'Without ETCDCTL_API=2 there are many more commands.\n',
  describes: true,
};

/** Whether the first word is one of the old commands. */
export function isOldCommand(argv: readonly string[]): boolean {
  const word = argv[findPositional(argv, GLOBAL_OPTIONS)];
  return word !== undefined && (Object.hasOwn(COMMANDS, word) || Object.hasOwn(REFUSED, word));
}

/** Runs one of the old commands; returns the exit code. */
export async function runOldCommand(argv: readonly string[], terminal: Terminal): Promise<number> {
  let session: Session | undefined;
  const program = new ProgramRun(OLD_ETCDCTL, {
    terminal,
    variableOf: (name) => terminal.environment[variableName(name)],
    createContext(options) {
      session = new Session(options, terminal, () => {});
      return session;
    },
  });
  try {
    const word = argv[findPositional(argv, GLOBAL_OPTIONS)] ?? '';
    if (Object.hasOwn(REFUSED, word)) {
      const advice = `For the data of version 3, run "${REFUSED[word]}" without ETCDCTL_API=2`;
      throw new CommandError(EXIT.error, `version 2's "${word}" is not supported. ${advice}`);
    }
    await program.run(argv);
    return EXIT.ok;
  } catch (error) {
    return program.explain(error);
  } finally {
    session?.close();
  }
}
