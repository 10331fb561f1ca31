/** The lines of `kvorum export`, and etcd's JSON of keys: see docs/undo.md. */
import { isUtf8 } from 'node:buffer';
import { bytesOfText } from '../../base/byte-text.js';
import { asError } from '../../base/errors.js';
import { escapeInvisible, INVISIBLE } from '../../base/invisible.js';
import { InputError, type JsonObject, jsonObjects } from './json-objects.js';
import { EMPTY, type Entry } from './state.js';

const FORMAT = 1;
const PLAIN_ASCII = /^[ -~\t\r\n]*$/;

/**
 * PowerShell converts what a program writes to its code page, which changes all but ASCII. A code page of two
 * bytes may swallow the character after the sign, so that must not be the quote.
 */
const SIGN = '✓';

export const firstLine = (revision: number): string =>
  `${JSON.stringify({ kvorum_export: FORMAT, revision, encoding: `${SIGN} UTF-8` })}\n`;

/** `isAscii`: no code page can have harmed the keys. */
export function lastLine(count: number, { isAscii = true, warning = '' } = {}): string {
  const fields = {
    exported_keys: count,
    ascii: isAscii && undefined,
    warning: warning || undefined,
  };
  return `${JSON.stringify(fields)}\n`;
}

export const isAsciiText = (text: string): boolean => !/[\u0080-\uffff]/.test(text);

export function lineOf({ key, value, lease }: Entry): string {
  // As a string, because jq and JavaScript round such numbers.
  const leaseField = lease === 0n ? '' : `,"lease":"${lease}"`;
  return `{${fieldOf('key', key)},${fieldOf('value', value)}${leaseField}}\n`;
}

function fieldOf(name: string, bytes: Buffer): string {
  const text = isUtf8(bytes) ? bytes.toString() : '\0';
  return PLAIN_ASCII.test(text) || !INVISIBLE.test(text.replace(/[\t\r\n]/g, ''))
    ? `"${name}_text":${JSON.stringify(text)}`
    : `"${name}_base64":"${bytes.toString('base64')}"`;
}

type Fields = Readonly<Record<string, unknown>>;

const spellingsOf = (name: string): string[] => [name, `${name}_text`, `${name}_base64`];
const SPELLINGS = { key: spellingsOf('key'), value: spellingsOf('value') };
const OF_ETCD = ['create_revision', 'mod_revision', 'createRevision', 'modRevision', 'version'];
const OF_ENTRY = [...SPELLINGS.key, ...SPELLINGS.value, 'lease', ...OF_ETCD];
const OF_RESPONSE = ['header', 'kvs', 'more', 'count', 'deleted', 'prev_kvs'];
/** Within a string, these quotes would be escaped. */
const LEASE_NUMBER = /"lease"\s*:\s*(-?\d+)\s*[,}]/;

/** Reads a file once. Some faults show only at its end, so nothing may be written before that. */
export class EntryReader {
  /** What a user should know about a file that was read. */
  readonly notes = new Set<string>();
  readonly #allowsEmptyValues: boolean;
  #count = 0;
  #hasValues = false;
  /** Since the last response of etcd. */
  #part = { keys: 0, values: 0 };
  /** The count at the first line of an export whose last line has not come yet. */
  #exportStart: number | undefined;
  #isSignChanged = false;

  constructor(allowsEmptyValues: boolean) {
    this.#allowsEmptyValues = allowsEmptyValues;
  }

  /** @throws InputError */
  async *read(chunks: AsyncIterable<Buffer>): AsyncGenerator<Entry> {
    let line = 0;
    for await (const object of jsonObjects(chunks)) {
      line = object.line;
      let entry: Entry | undefined;
      try {
        entry = this.#take(object);
      } catch (error) {
        const where = object.isNested ? `key ${this.#count + 1}: ` : '';
        throw new InputError(line, where + escapeInvisible(asError(error).message.slice(0, 300)));
      }
      if (entry !== undefined) yield entry;
    }
    if (line === 0) throw new InputError(1, 'the file is empty');
    if (this.#exportStart !== undefined) throw new InputError(line, CUT_OFF);
    if (this.#count > 0 && !this.#hasValues && !this.#allowsEmptyValues)
      throw new InputError(line, NO_VALUES);
  }

  #take({ text, isNested }: JsonObject): Entry | undefined {
    const fields = fieldsOf(text);
    if (fields.kvorum_export !== undefined) {
      if (Number(fields.kvorum_export) !== FORMAT) {
        throw new Error(`"kvorum_export" is not ${FORMAT}: a later format needs a newer kvorum`);
      }
      if (this.#exportStart !== undefined) throw new Error(CUT_OFF);
      this.#exportStart = this.#count;
      this.#isSignChanged = !String(fields.encoding ?? SIGN).includes(SIGN);
    } else if ('level' in fields && 'msg' in fields) {
      this.notes.add('the file has log lines, as when it was saved through a terminal');
    } else if ('exported_keys' in fields) {
      if (this.#isSignChanged && fields.ascii === false) throw new Error(OTHER_CODE_PAGE);
      if (this.#count - (this.#exportStart ?? 0) !== Number(fields.exported_keys)) {
        this.notes.add('lines were added or removed since the export');
      }
      this.#exportStart = undefined;
    } else if ('header' in fields || 'kvs' in fields) {
      refuseOthers(fields, OF_RESPONSE);
      // One key may well be empty. Several would wipe out their values, if they are from --keys-only.
      if (this.#part.keys > 1 && this.#part.values === 0 && !this.#allowsEmptyValues)
        throw new Error(NO_VALUES);
      this.#part = { keys: 0, values: 0 };
      if (!Array.isArray(fields.kvs ?? [])) throw new Error('"kvs" must be a list');
      if (fields.more === true || Number(fields.count) > this.#count) {
        this.notes.add(
          'the file has only a part of the keys that were asked for, as after --limit',
        );
      }
    } else {
      refuseOthers(fields, OF_ENTRY);
      const isOfEtcd = isNested || OF_ETCD.some((name) => name in fields);
      const key = bytesOf(fields, 'key', isOfEtcd);
      const value = bytesOf(fields, 'value', isOfEtcd);
      if (key === undefined || key.length === 0) throw new Error('the key is missing or empty');
      // etcd leaves an empty value out.
      if (value === undefined && !isOfEtcd)
        throw new Error('"value_text" or "value_base64" is missing');
      const lease = leaseOf(fields.lease ?? '0', text);
      if (
        typeof fields.lease === 'number' &&
        !Number.isSafeInteger(fields.lease) &&
        `${fields.lease}` === `${lease}`
      ) {
        this.notes.add(
          'ids of leases look rounded, as by jq 1.6. Such leases are not found, and count as ended',
        );
      }
      this.#hasValues ||= value !== undefined;
      this.#part.keys++;
      if (value !== undefined) this.#part.values++;
      this.#count++;
      return { key, value: value ?? EMPTY, lease };
    }
    return undefined;
  }
}

const NO_VALUES =
  'no key has a value, as after --keys-only. If the values are meant to be empty, add --allow-empty-values';
const OTHER_CODE_PAGE = `the file was converted to another code page, which has changed its text: the first line lacks its ${SIGN}. Export again; in PowerShell, first run: [Console]::OutputEncoding = [Text.UTF8Encoding]::new()`;
const CUT_OFF = 'the export is cut off here: its last line, with "exported_keys", is missing';

function fieldsOf(text: string): Fields {
  try {
    return JSON.parse(text) as Fields;
  } catch (error) {
    // V8's message may quote the text, and that may be a Secret.
    const [place = ''] = / at position \d+/.exec(asError(error).message) ?? [];
    throw new Error(`the object is not valid JSON${place}`);
  }
}

function refuseOthers(fields: Fields, known: readonly string[]): void {
  const other = Object.keys(fields).find((name) => !known.includes(name));
  if (other !== undefined) throw new Error(`unknown field ${JSON.stringify(other)}`);
}

function bytesOf(fields: Fields, what: 'key' | 'value', isOfEtcd: boolean): Buffer | undefined {
  const [name, second] = SPELLINGS[what].filter((each) => (fields[each] ?? null) !== null);
  if (name === undefined) return undefined;
  if (second !== undefined) throw new Error(`give either "${name}" or "${second}"`);
  const text = fields[name];
  if (typeof text !== 'string') throw new Error(`"${name}" must be a string`);
  // `/abc` is valid as both.
  if (name === what && !isOfEtcd) {
    throw new Error(
      `"${name}" could be text or base64: call it "${name}_text" or "${name}_base64"`,
    );
  }
  if (name.endsWith('_text')) {
    if (/\p{Surrogate}/u.test(text)) throw new Error(`"${name}" has half a surrogate pair`);
    return bytesOfText(text);
  }
  // Node skips what is not base64.
  const bytes = Buffer.from(text, 'base64');
  const exact = bytes.toString('base64');
  if (exact === text || exact === text.replace(/[\r\n]/g, '')) return bytes;
  throw new Error(`"${name}" is not base64. If it is text, call it "${what}_text"`);
}

function leaseOf(field: unknown, json: string): bigint {
  const digits = typeof field === 'number' ? LEASE_NUMBER.exec(json)?.[1] : field;
  const id = typeof digits === 'string' && /^-?\d{1,19}$/.test(digits) ? BigInt(digits) : undefined;
  if (id !== undefined && id === BigInt.asIntN(64, id)) return id;
  throw new Error('"lease" must be the id of a lease, in decimal digits');
}
