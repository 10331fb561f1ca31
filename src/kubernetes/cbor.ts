// Not cborg's decode(): it has no limit of depth, and refuses the byte strings that Kubernetes uses as names.
import { type Token, Tokenizer, Type } from 'cborg';
import { toBase64, toText } from './bytes.js';
import type { Value } from './yaml.js';

/** The bytes are not valid CBOR; the text says why, and quotes nothing of them. */
export class CborError extends Error {
  override readonly name = 'CborError';
}

export interface CborDocument {
  readonly value: Value;
  /** Whether a map gives a name twice; the last value counts. */
  readonly repeatsName: boolean;
  /** Whether it uses parts of CBOR that JSON lacks. An API server refuses these. */
  readonly exceedsJson: boolean;
}

/** RFC 8949, section 3.4.6. The API server begins every CBOR object with this tag. */
const SELF_DESCRIBED_TAG = 55_799;
/** RFC 8949, section 3.4.5.2. It marks the fields that JSON has in base64. */
const BASE64_TAG = 22;
/** No Kubernetes object is nested this deeply, and the stack is large enough for it. */
const MAX_DEPTH = 1000;

export const isCbor = (bytes: Uint8Array): boolean =>
  bytes[0] === 0xd9 && bytes[1] === 0xd9 && bytes[2] === 0xf7;

/**
 * Converts CBOR to what Kubernetes would write as JSON. It stores texts as byte strings.
 * @throws CborError
 */
export function readCbor(bytes: Uint8Array): CborDocument {
  return new CborReader(bytes).readDocument();
}

class CborReader {
  readonly #tokens: Tokenizer;
  #repeatsName = false;
  #exceedsJson = false;

  constructor(bytes: Uint8Array) {
    this.#tokens = new Tokenizer(bytes, { allowBigInt: true });
  }

  readDocument(): CborDocument {
    const value = this.#value(this.#next(), 0);
    if (!this.#tokens.done()) throw new CborError('more bytes follow its end');
    return { value, repeatsName: this.#repeatsName, exceedsJson: this.#exceedsJson };
  }

  #next(): Token {
    const position = this.#tokens.pos();
    try {
      return this.#tokens.next();
    } catch {
      throw new CborError(`the item at byte ${position} is invalid or incomplete`);
    }
  }

  #value(token: Token, depth: number): Value {
    if (depth > MAX_DEPTH) throw new CborError('it is nested too deeply');
    switch (token.type) {
      case Type.bytes:
        return toText(token.value);
      case Type.array:
        return this.#items(token, (item) => this.#value(item, depth + 1));
      case Type.map:
        return this.#fields(token, depth + 1);
      case Type.tag:
        return this.#tagged(token.value, depth + 1);
      case Type.break:
        throw new CborError('a list or map ends too early');
      case Type.undefined:
        this.#exceedsJson = true;
        return null;
      default:
        if (token.type === Type.float && !Number.isFinite(token.value)) this.#exceedsJson = true;
        return token.value;
    }
  }

  /** Each item takes at least one byte, so a false length ends with the input. */
  #items<Item>({ value: length }: Token, read: (first: Token) => Item): Item[] {
    const items: Item[] = [];
    while (items.length < length) {
      const first = this.#next();
      if (first.type === Type.break && length === Number.POSITIVE_INFINITY) break;
      items.push(read(first));
    }
    return items;
  }

  #fields(map: Token, depth: number): Value {
    const entries = this.#items(map, (first) => {
      const name = this.#value(first, depth);
      if (typeof name !== 'string') this.#exceedsJson = true;
      return [typeof name === 'string' ? name : '', this.#value(this.#next(), depth)] as const;
    });
    const fields = Object.fromEntries(entries);
    if (Object.keys(fields).length < entries.length) this.#repeatsName = true;
    return fields;
  }

  #tagged(tag: number | bigint, depth: number): Value {
    const content = this.#next();
    if (tag === BASE64_TAG && content.type === Type.bytes) return toBase64(content.value);
    if (tag !== SELF_DESCRIBED_TAG) this.#exceedsJson = true;
    return this.#value(content, depth);
  }
}
