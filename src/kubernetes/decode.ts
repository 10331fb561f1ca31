import { toBase64, toText } from './bytes.js';
import { MessageError, readFields, readPacked, type WireField } from './message-reader.js';
import { type Field, type MessageType, messageType } from './message-types.js';
import { specialForm } from './special-forms.js';
import type { Fields, Value } from './yaml.js';

/** Limit of nesting. Custom resource definitions, the deepest objects, have at most sixty levels. */
const MAX_DEPTH = 200;
/** Limit of unknown fields that are reported individually. */
const MAX_UNKNOWN_FIELDS = 10;
const NOTHING = new Uint8Array();

/** Converts protobuf messages to the objects that `kubectl get -o yaml` shows. */
export class MessageDecoder {
  readonly #unknownFields = new Set<string>();
  #depth = 0;

  /**
   * Fields that {@link messageType} does not know, such as `core.v1.PodSpec 99`. They were written by a newer
   * Kubernetes.
   */
  get unknownFields(): string[] {
    return [...this.#unknownFields];
  }

  /** @throws MessageError if the bytes are not a message of this type */
  decode(typeName: string, message: Uint8Array): Value {
    const form = specialForm(typeName);
    if (form !== undefined) {
      return this.#nested(() => form(message, typeName, (type, bytes) => this.decode(type, bytes)));
    }
    const type = messageType(typeName);
    if (type === undefined) throw new MessageError(`unknown message type ${typeName}`);
    return this.#nested(() => {
      const fields = this.#fields(typeName, type, message);
      // Types such as `Verbs` are lists wrapped in a message, because a protobuf map cannot contain lists.
      return isList(type) ? (fields.items ?? []) : fields;
    });
  }

  #nested<Result>(read: () => Result): Result {
    if (++this.#depth > MAX_DEPTH) throw new MessageError('messages are nested too deeply');
    const result = read();
    this.#depth--;
    return result;
  }

  #fields(typeName: string, type: MessageType, message: Uint8Array): Fields {
    const found = new Map<Field, WireField[]>();
    for (const wireField of readFields(message)) {
      const field = type.get(wireField.number);
      if (field === undefined) this.#noteUnknown(`${typeName} ${wireField.number}`);
      else {
        const parts = found.get(field);
        if (parts === undefined) found.set(field, [wireField]);
        else parts.push(wireField);
      }
    }
    const entries = [...type.values()].flatMap((field) => this.#shown(field, found.get(field)));
    // Do not assign the keys one by one: a key may be called `__proto__`.
    return Object.fromEntries(entries);
  }

  #noteUnknown(field: string): void {
    if (this.#unknownFields.size < MAX_UNKNOWN_FIELDS) this.#unknownFields.add(field);
  }

  /** A field with its name and value in JSON; empty if JSON omits it. */
  #shown(field: Field, parts: readonly WireField[] | undefined): [string, Value][] {
    const { name, type, shape, isOptional, isRequired } = field;
    if (field.isInline) {
      const value = this.decode(type, parts?.at(-1)?.bytes ?? NOTHING);
      return Object.entries(value ?? {});
    }
    if (parts === undefined) return isRequired ? [[name, this.#missing(field)]] : [];
    if (shape === 'list') return [[name, parts.flatMap((part) => this.#items(type, part))]];
    if (shape === 'map') {
      return [[name, Object.fromEntries(parts.map((part) => this.#entry(type, part)))]];
    }
    const value = this.#value(type, parts.at(-1));
    const isZero = value === '' || value === 0 || value === false || value === null;
    return isZero && !isOptional && !isRequired ? [] : [[name, value]];
  }

  /** The value of a field that is missing in the message. */
  #missing({ type, shape, isOptional }: Field): Value {
    const isNull = shape !== 'one' || isOptional || type === 'bytes';
    return isNull ? null : this.#value(type, undefined);
  }

  #items(type: string, part: WireField): Value[] {
    const number = NUMBERS.get(type);
    if (part.bytes === undefined || number === undefined) return [this.#value(type, part)];
    return readPacked(part.bytes).map(number);
  }

  /** An entry of a map, which is a message with key and value. */
  #entry(type: string, { bytes = NOTHING }: WireField): [string, Value] {
    let key = '';
    let value: WireField | undefined;
    for (const field of readFields(bytes)) {
      if (field.number === 1) key = toText(field.bytes ?? NOTHING);
      if (field.number === 2) value = field;
    }
    return [key, this.#value(type, value)];
  }

  #value(type: string, part: WireField | undefined): Value {
    const number = NUMBERS.get(type);
    if (number !== undefined) {
      if (part?.bytes !== undefined) throw new MessageError('found bytes instead of a number');
      return number(part?.bits ?? 0n);
    }
    if (part !== undefined && part.bytes === undefined) {
      throw new MessageError('found a number instead of bytes');
    }
    const bytes = part?.bytes ?? NOTHING;
    if (type === 'string') return toText(bytes);
    return type === 'bytes' ? toBase64(bytes) : this.decode(type, bytes);
  }
}

const isList = (type: MessageType): boolean => {
  const [field] = type.values();
  return type.size === 1 && field?.name === 'items' && field.type === 'string';
};

const NUMBERS: ReadonlyMap<string, (bits: bigint) => Value> = new Map([
  ['bool', (bits: bigint): Value => bits !== 0n],
  ['int32', (bits: bigint): Value => Number(BigInt.asIntN(32, bits))],
  ['int64', (bits: bigint): Value => exact(BigInt.asIntN(64, bits))],
  ['double', doubleOf],
]);

/** Converts to a number if that is exact. */
function exact(value: bigint): Value {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

function doubleOf(bits: bigint): number {
  const view = new DataView(new ArrayBuffer(8));
  view.setBigUint64(0, bits);
  return view.getFloat64(0);
}
