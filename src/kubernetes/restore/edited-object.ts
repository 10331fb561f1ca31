/** Changes a few fields of a stored object. All others stay, also those of a newer Kubernetes. */
import { toVarint } from '../bytes.js';
import { compressed, isCompressed, uncompressed } from '../compression.js';
import { readJson } from '../json.js';
import { readFields, splitFields, type WholeField } from '../message-reader.js';
import { messageType } from '../message-types.js';
import { messageOf, PROTOBUF, readStoredValue } from '../stored-value.js';
import { type Fields, isFields, RawJson, type Value } from '../yaml.js';

/** Such as `['metadata', 'annotations', 'a.io/b']`. */
export type Path = readonly string[];

/** In Kubernetes' message `Unknown`, which wraps each object. */
const RAW_FIELD = 2;
const NOTHING = new Uint8Array();

export class EditedObject {
  #fields: Fields;
  readonly #isCompressed: boolean;
  /** Undefined for JSON and CBOR. */
  readonly #protobuf: { type: string; envelope: Uint8Array; message: Uint8Array } | undefined;

  /** @throws Error unless the value is a readable object */
  constructor(value: Uint8Array) {
    const stored = readStoredValue(value);
    if (stored.is !== 'object') throw new Error('the value is not an object of Kubernetes');
    this.#fields = stored.object;
    this.#isCompressed = isCompressed(value);
    const type = messageOf(String(stored.object.apiVersion), String(stored.object.kind));
    if (stored.encoding !== 'protobuf' || type === undefined) return;
    const envelope = uncompressed(value).subarray(PROTOBUF.length);
    this.#protobuf = { type, envelope, message: contentOf(envelope, RAW_FIELD) };
  }

  get(path: Path): Value | undefined {
    return path.reduce<Value | undefined>(
      (parent, name) => (isFields(parent) ? parent[name] : undefined),
      this.#fields,
    );
  }

  /** Whether a field of `other` fits into this object. */
  hasFormOf(other: EditedObject): boolean {
    return (
      this.#fields.apiVersion === other.#fields.apiVersion &&
      this.#protobuf?.type === other.#protobuf?.type
    );
  }

  copy(path: Path, from: EditedObject): void {
    const source = from.#protobuf;
    this.#change(path, from.get(path), () =>
      source ? partsAt(source.type, source.message, path) : [],
    );
  }

  delete(path: Path): void {
    this.#change(path, undefined, () => []);
  }

  /** Sets an integer field, or a text in a map. */
  set(path: Path, value: number | string): void {
    this.#change(path, value, (number) => {
      if (typeof value === 'number') return [Buffer.from([number * 8, value].flatMap(toVarint))];
      const entry = [path.at(-1) ?? '', value].map((text, at) => field(at + 1, Buffer.from(text)));
      return [field(number, Buffer.concat(entry))];
    });
  }

  /** Replaces a UID within a field. Both must have the same length, so that protobuf's lengths stay right. */
  replace(path: Path, uid: string, by: string): void {
    const own = this.#protobuf;
    const parts = own ? partsAt(own.type, own.message, path) : [];
    const text = Buffer.concat(parts).toString('latin1').replaceAll(uid, by);
    this.#change(path, readJson(toJson(this.get(path)).replaceAll(uid, by)), () => [
      Buffer.from(text, 'latin1'),
    ]);
  }

  /** A compressed object stays so: plain, it may exceed a quota or the limit of a request. */
  toBytes(): Buffer {
    const plain = this.toPlainBytes();
    return this.#isCompressed ? Buffer.from(compressed(plain)) : plain;
  }

  /** CBOR becomes JSON, which every API server reads. */
  toPlainBytes(): Buffer {
    if (this.#protobuf === undefined) return Buffer.from(`${toJson(this.#fields)}\n`);
    const { envelope, message } = this.#protobuf;
    const isRaw = ({ number }: WholeField): boolean => number === RAW_FIELD;
    const wrapped = spliced(envelope, RAW_FIELD, isRaw, [field(RAW_FIELD, message)]);
    return Buffer.concat([Buffer.from(PROTOBUF), wrapped]);
  }

  #change(path: Path, value: Value | undefined, encode: Encode): void {
    this.#fields = withField(this.#fields, path, value);
    const protobuf = this.#protobuf;
    if (protobuf) protobuf.message = withParts(protobuf.type, protobuf.message, path, encode);
  }
}

function withField(parent: Fields, [name = '', ...rest]: Path, value: Value | undefined): Fields {
  const { [name]: old, ...others } = parent;
  if (rest.length === 0) return value === undefined ? others : { ...parent, [name]: value };
  if (value === undefined && !isFields(old)) return parent;
  return { ...parent, [name]: withField(isFields(old) ? old : {}, rest, value) };
}

/** Unlike `JSON.stringify`, it keeps every digit of a number. Names are sorted, so equal objects give equal texts. */
export function toJson(value: Value | undefined = null): string {
  if (value instanceof RawJson || typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return `[${value.map((item) => toJson(item))}]`;
  if (!isFields(value)) return JSON.stringify(value);
  const names = Object.keys(value).sort();
  return `{${names.map((name) => `${JSON.stringify(name)}:${toJson(value[name])}`)}}`;
}

/** Gives the encoded parts of the field with this number. A list has one for each item. */
type Encode = (number: number) => Uint8Array[];

interface Step {
  readonly number: number;
  /** The type of the message in which the path goes on; undefined at its end. */
  readonly inner: string | undefined;
  matches(part: WholeField): boolean;
}

/** Undefined if the type has no such field. */
function firstStep(type: string, [name, next]: Path): Step | undefined {
  const found = [...(messageType(type) ?? [])].find(([, each]) => each.name === name);
  if (found === undefined) return undefined;
  const [number, { shape, type: inner }] = found;
  const key = shape === 'map' && next !== undefined ? Buffer.from(next) : undefined;
  return {
    number,
    inner: next === undefined || key !== undefined ? undefined : inner,
    matches: (part) =>
      part.number === number && key?.equals(contentOf(part.bytes ?? NOTHING, 1)) !== false,
  };
}

function partsAt(type: string, message: Uint8Array, path: Path): Uint8Array[] {
  const step = firstStep(type, path);
  if (step === undefined) return [];
  if (step.inner) return partsAt(step.inner, contentOf(message, step.number), path.slice(1));
  return splitFields(message).flatMap((part) => (step.matches(part) ? [part.whole] : []));
}

function withParts(type: string, message: Uint8Array, path: Path, encode: Encode): Uint8Array {
  const step = firstStep(type, path);
  if (step === undefined) return message;
  const { number, inner, matches } = step;
  const parts = inner
    ? [field(number, withParts(inner, contentOf(message, number), path.slice(1), encode))]
    : encode(number);
  return spliced(message, number, matches, parts);
}

/** Replaces the matching fields with `parts`, or else inserts them where their number belongs. */
function spliced(
  message: Uint8Array,
  number: number,
  matches: Step['matches'],
  parts: Uint8Array[],
): Uint8Array {
  const all = splitFields(message);
  const at = all.findIndex((part) => matches(part) || part.number > number);
  const others = all.filter((part) => !matches(part)).map(({ whole }) => whole);
  return Buffer.concat(others.toSpliced(at === -1 ? others.length : at, 0, Buffer.concat(parts)));
}

const contentOf = (message: Uint8Array, number: number): Uint8Array =>
  [...readFields(message)].findLast((part) => part.number === number)?.bytes ?? NOTHING;

const field = (number: number, content: Uint8Array): Uint8Array =>
  Buffer.concat([Buffer.from([number * 8 + 2, content.length].flatMap(toVarint)), content]);
