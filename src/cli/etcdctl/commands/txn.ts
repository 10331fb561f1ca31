import { goQuote, INT64 } from '../../../base/go/text.js';
import {
  type Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  KV,
  type RequestOp,
} from '../../../proto/generated/etcdserverpb.js';
import type { Init } from '../../../proto/wire.js';
import { parseArguments, toSafeNumber, UsageError } from '../../framework/arguments.js';
import { type Invocation, resolveName } from '../../framework/command.js';
import { badArguments, CommandError, EXIT } from '../../framework/exit.js';
import { booleanOption } from '../../framework/options.js';
import type { Command } from '../command.js';
import { findWords, scanWord, trimSpaces } from '../go-spaces.js';
import { scanQuoted, splitWords } from '../go-syntax.js';
import { inputLines, type LineReader } from '../lines.js';
import { showPrompt } from '../prompts.js';
import type { Session } from '../session.js';
import { del, deleteRequest } from './del.js';
import { get, rangeRequest } from './get.js';
import { put, putRequest } from './put.js';

const invalidInput = (message: string): CommandError =>
  new CommandError(EXIT.invalidInput, message);

/** What may follow a complete line without changing its meaning: a separator, a comment, or both. */
const REMARK = /^(?:[;,)]|&&)?\s*(?:#|\/\/|$)/;

const RESULTS: Readonly<Record<string, Compare_CompareResult>> = {
  '=': Compare_CompareResult.EQUAL,
  '!=': Compare_CompareResult.NOT_EQUAL,
  '>': Compare_CompareResult.GREATER,
  '<': Compare_CompareResult.LESS,
};

/** Parses the rest of a line after `target(`: `"key") > "value"`. */
function scanComparison(
  text: string,
): { key: Buffer; operator: string; value: Buffer; rest: string } | undefined {
  const key = scanQuoted(text);
  if (!key?.rest.startsWith(')')) return undefined;
  const { spaces, word: operator, rest } = scanWord(key.rest.slice(1));
  const value = scanQuoted(rest);
  if (spaces === '' || value === undefined) return undefined;
  return { key: key.value, operator, value: value.value, rest: value.rest };
}

/** A 64-bit number: decimal, or hex for a lease. */
function parseNumber(line: string, value: Buffer, base: 'decimal' | 'hex'): bigint {
  const text = value.toString();
  const pattern = base === 'hex' ? /^-?[0-9a-fA-F]+$/ : /^[+-]?\d+$/;
  const digits = pattern.test(text) ? text.replace(/^[+-]/, '') : '';
  const magnitude = BigInt(base === 'hex' ? `0x${digits || 0}` : digits);
  const number = text.startsWith('-') ? -magnitude : magnitude;
  const isInRange = number >= INT64.minimum && number <= INT64.maximum;
  if (digits === '' || !isInRange) throw invalidInput(`invalid txn compare request: ${line}`);
  return number;
}

/**
 * One condition, for example `mod("key") > "0"`.
 * @throws CommandError
 */
export function parseCompare(line: string): Init<Compare> {
  const open = line.indexOf('(');
  if (open < 0) throw invalidInput(`malformed comparison: ${line}`);
  const target = line.slice(0, open);
  const scanned = scanComparison(line.slice(open + 1));
  if (scanned === undefined) {
    throw invalidInput(
      `malformed comparison: ${line}; got ${target}(${goQuote('')})  ${goQuote('')}`,
    );
  }
  const { key, operator, value, rest } = scanned;
  if (!REMARK.test(trimSpaces(rest))) {
    throw invalidInput(
      `malformed comparison: ${line} (text after the value; write one comparison a line)`,
    );
  }
  const result = RESULTS[operator];
  if (result === undefined) throw invalidInput(`malformed comparison: ${line} (unknown operator)`);
  const number = (): number => toSafeNumber(parseNumber(line, value, 'decimal'));
  switch (target) {
    case 'ver':
    case 'version':
      return { key, result, target: Compare_CompareTarget.VERSION, version: number() };
    case 'c':
    case 'create':
      return {
        key,
        result,
        target: Compare_CompareTarget.CREATE,
        createRevision: number(),
      };
    case 'm':
    case 'mod':
      return { key, result, target: Compare_CompareTarget.MOD, modRevision: number() };
    case 'val':
    case 'value':
      return { key, result, target: Compare_CompareTarget.VALUE, value };
    case 'lease':
      return {
        key,
        result,
        target: Compare_CompareTarget.LEASE,
        lease: parseNumber(line, value, 'hex'),
      };
    default:
      throw invalidInput(`malformed comparison: ${line} (unknown target ${target})`);
  }
}

const OPERATIONS = { get, put, del };
/** More than a request has with all its flags. */
const MAX_REQUEST_WORDS = 64;

/** A remark can only follow the second argument: a key or a value may begin with `#`, too. */
function splitRemark(line: string): { request: string; remark: string } {
  const words = findWords(line);
  const { options = [] } =
    Object.entries(OPERATIONS).find(([name]) => name.startsWith(words[0] ?? ''))?.[1] ?? {};
  for (let count = 3; count < Math.min(words.length, MAX_REQUEST_WORDS); count++) {
    const [request, remark] = [words.slice(0, count).join(' '), words.slice(count).join(' ')];
    if (!REMARK.test(remark)) continue;
    try {
      const given = parseArguments(splitWords(request).slice(1), options).arguments;
      if (given.length === 2) return { request, remark };
    } catch (error) {
      // The word is the value of a flag, or the line is refused later.
      if (!(error instanceof UsageError)) throw error;
    }
  }
  return { request: line, remark: '' };
}

/**
 * One operation: `get`, `put` or `del` with their usual arguments and options.
 * @throws CommandError
 */
export async function parseOperation(line: string): Promise<Init<RequestOp>> {
  const [name = '', ...rest] = splitWords(line);
  if (rest.length === 0) throw invalidInput(`invalid txn compare request: ${line}`);
  const parse = (command: Command): Invocation => {
    try {
      const invocation = parseArguments(rest, command.options);
      if (invocation.arguments.length <= 2) return invocation;
    } catch (error) {
      if (error instanceof UsageError) throw invalidInput(`invalid txn request: ${line}`);
      throw error;
    }
    throw invalidInput(
      `invalid txn request: ${line} (too many words; put text with spaces in quotes)`,
    );
  };
  // etcdctl reads these words like commands, which may be shortened.
  switch (resolveName(OPERATIONS, name)) {
    case 'get':
      return { requestRange: rangeRequest(parse(get)) };
    case 'put':
      return { requestPut: await putRequest(parse(put), async () => Buffer.alloc(0)) };
    case 'del':
      return { requestDeleteRange: deleteRequest(parse(del)) };
    default:
      throw invalidInput(`invalid txn request: ${line}`);
  }
}

const SECTIONS = 'conditions, success requests and failure requests each end with an empty line';

/** Reads lines up to an empty one. Input that ends before may have been cut off, and does not run. */
async function readSection<Item>(
  reader: LineReader,
  parse: (line: string) => Item | Promise<Item>,
): Promise<Item[]> {
  const items: Item[] = [];
  for (;;) {
    const line = await reader.next();
    if (line === undefined) throw invalidInput(`EOF: ${SECTIONS}`);
    const trimmed = trimSpaces(line);
    if (trimmed === '') return items;
    items.push(await parse(trimmed));
  }
}

async function runTxn(session: Session, invocation: Invocation): Promise<void> {
  if (invocation.arguments.length > 0) {
    throw badArguments('txn command does not accept argument');
  }
  // Connecting may read a password from the same input.
  const connection = await session.connect();
  const prompt = (text: string): void => {
    if (invocation.options.boolean('interactive')) showPrompt(session, `${text}\n`);
  };
  const reader = inputLines(session.terminal);
  const warnOf = (text: string): void => {
    if (text !== '') session.terminal.writeError(`Warning: ignored: ${text}\n`);
  };
  const parseRequest = (line: string): Promise<Init<RequestOp>> => {
    const { request, remark } = splitRemark(line);
    // `put title issue #5` may lack its quotes.
    warnOf(remark);
    return parseOperation(request);
  };
  prompt('compares:');
  const compare = await readSection(reader, parseCompare);
  prompt('success requests (get, put, del):');
  const success = await readSection(reader, parseRequest);
  prompt('failure requests (get, put, del):');
  const failure = await readSection(reader, parseRequest);
  const further = reader.unread
    .split('\n')
    .map(trimSpaces)
    .filter((line) => !REMARK.test(line));
  const lost = further.find(
    (line) => /^\w+\(/.test(line) || resolveName(OPERATIONS, scanWord(line).word) !== undefined,
  );
  if (lost !== undefined) throw invalidInput(`text after the transaction: ${lost} (${SECTIONS})`);
  warnOf(further[0] ?? '');
  const response = await connection.unary(KV.methods.txn, { compare, success, failure });
  session.print({ kind: 'txn', response });
}

export const txn: Command = {
  usage: 'txn [options]',
  summary: 'reads conditions and operations from stdin and runs them as one transaction',
  options: [booleanOption('interactive', 'prompt for each part', 'i')],
  run: runTxn,
};
