/** Cuts JSON of any length into its objects, for `JSON.parse`: `etcdctl get -w json` writes a whole store in one line. */

import { isUtf8 } from 'node:buffer';
import { TextDecoder } from 'node:util';
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { bytesOfText } from '../../base/byte-text.js';

/** Far above the largest request of a server, in base64. */
const MAX_OBJECT_LENGTH = 128 * 1024 * 1024;
const MAX_DEPTH = 8;
/** More than the first line of an export. */
const HEAD_BYTES = 128;
/** etcd's etcdctl asks for the password on standard output. */
const PROMPT = /^Password: /;

export interface JsonObject {
  /** Its lists are empty: the objects in them have come before. */
  text: string;
  readonly line: number;
  /** Whether it stands in a list of another object. */
  readonly isNested: boolean;
}

export class InputError extends Error {
  constructor(line: number, problem: string) {
    super(`line ${line}: ${problem}`);
  }
}

/**
 * The objects at the top and in lists, each when it ends. Text is UTF-8, or UTF-16 with a byte order mark, as
 * PowerShell writes it.
 * @throws InputError
 */
export async function* jsonObjects(chunks: AsyncIterable<Buffer>): AsyncGenerator<JsonObject> {
  const splitter = new Splitter();
  let decoder: TextDecoder | undefined;
  const decode = (chunk?: Buffer): string => {
    try {
      return decoder?.decode(chunk, { stream: chunk !== undefined }) ?? '';
    } catch {
      throw new InputError(
        splitter.line,
        'from here on, some bytes are not UTF-8. Save the file as UTF-8; unpack an archive other than gzip; give a snapshot to undo --from',
      );
    }
  };
  let isAtStart = true;
  for await (const chunk of withReadableHead(chunks)) {
    if (chunk.length === 0) continue;
    // Not `legacyHookDecode`: it needs the whole file, and would store U+FFFD for damaged bytes.
    decoder ??= new TextDecoder(getBOMEncoding(chunk) ?? undefined, { fatal: true });
    const text = decode(chunk);
    yield* splitter.take(isAtStart ? text.replace(PROMPT, '') : text);
    isAtStart = false;
  }
  splitter.end();
  decode();
}

/**
 * Joins the first chunks, and makes an export's first line readable in any code page. Its sign is not ASCII,
 * though all other lines may be.
 */
async function* withReadableHead(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let head: Buffer | undefined = Buffer.alloc(0);
  for await (const chunk of chunks) {
    if (head === undefined) yield chunk;
    else head = Buffer.concat([head, chunk]);
    if (head === undefined || head.length < HEAD_BYTES) continue;
    yield readableHead(head);
    head = undefined;
  }
  if (head !== undefined) yield readableHead(head);
}

function readableHead(head: Buffer): Buffer {
  const [line] =
    /^\{"kvorum_export".*\n/.exec(head.toString('latin1', 0, HEAD_BYTES).replace('\r', ' ')) ?? [];
  if (line === undefined || isUtf8(head.subarray(0, line.length))) return head;
  const ascii = bytesOfText(line.replace(/[\x80-\xff]/g, '?'));
  return Buffer.concat([ascii, head.subarray(line.length)]);
}

const IN_STRING = /["\\\n]/g;
const IN_OBJECT = /["{}[\n]/g;
const IN_LIST = /[^ \t\r,\ufeff]/g;

class Splitter {
  line = 1;
  /** What is open, the innermost last. An object that is the value of a field repeats the one around it. */
  readonly #open: (JsonObject | 'list')[] = [];
  #isInString = false;
  #isEscaped = false;

  *take(text: string): Generator<JsonObject> {
    for (let at = 0; at < text.length;) {
      const inner = this.#open.at(-1) ?? 'list';
      const pattern = inner === 'list' ? IN_LIST : this.#isInString ? IN_STRING : IN_OBJECT;
      pattern.lastIndex = this.#isEscaped ? at + 1 : at;
      this.#isEscaped = false;
      const found = pattern.test(text) ? text.charAt(pattern.lastIndex - 1) : '';
      const end = found === '' ? text.length : pattern.lastIndex;
      if (inner === 'list') this.#inList(found);
      else {
        inner.text += text.slice(at, end);
        if (this.#inObject(found, inner)) yield inner;
      }
      if (found === '\n') this.line++;
      if (this.#open.length > MAX_DEPTH) throw new InputError(this.line, 'nested too deeply');
      at = end;
    }
  }

  end(): void {
    if (this.#open.length === 0) return;
    const { line } = this.#open.findLast((open) => open !== 'list') ?? this;
    throw new InputError(line, 'the file is cut off: this object or list does not end');
  }

  #inList(found: string): void {
    if (found === '' || found === '\n') return;
    if (found === '{') {
      const isNested = this.#open.some((open) => open !== 'list');
      this.#open.push({ text: '{', line: this.line, isNested });
    } else if (found === '[') this.#open.push('list');
    else if (found !== ']' || this.#open.pop() === undefined) {
      throw new InputError(
        this.line,
        `found ${JSON.stringify(found)} in place of a JSON object. Files of "kvorum export" and "etcdctl get -w json" can be read`,
      );
    }
  }

  /** Returns whether the object is complete. */
  #inObject(found: string, object: JsonObject): boolean {
    if (object.text.length > MAX_OBJECT_LENGTH)
      throw new InputError(object.line, 'the object is too large');
    if (found === '"') this.#isInString = !this.#isInString;
    else if (found === '\\') this.#isEscaped = true;
    else if (found === '\n' && this.#isInString) {
      throw new InputError(this.line, 'the line ends inside quotes');
    } else if (found === '{') this.#open.push(object);
    else if (found === '[') {
      object.text += ']';
      this.#open.push('list');
    } else if (found === '}') return this.#open.pop() !== this.#open.at(-1);
    return false;
  }
}
