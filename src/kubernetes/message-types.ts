import { MESSAGES } from './messages.js';

/** A field of a message, with its representation in JSON. */
export interface Field {
  readonly name: string;
  /** The type of a single value: a protobuf scalar or the name of a message. */
  readonly type: string;
  readonly shape: 'one' | 'list' | 'map';
  /** The field can be missing, which differs from its zero value. */
  readonly isOptional: boolean;
  /** The field is shown even if it is missing or zero. */
  readonly isRequired: boolean;
  /** The fields of this message are shown as fields of the message that contains it. */
  readonly isInline: boolean;
}

export type MessageType = ReadonlyMap<number, Field>;

const known = new Map<string, MessageType>();
let lines: ReadonlyMap<string, string> | undefined;

/**
 * The fields of a message by their numbers; undefined if Kubernetes has no message of this name. Example:
 * `core.v1.Pod`.
 */
export function messageType(name: string): MessageType | undefined {
  const type = known.get(name);
  if (type !== undefined) return type;
  lines ??= new Map(linesOf(MESSAGES));
  const line = lines.get(name);
  if (line === undefined) return undefined;
  const packageName = name.slice(0, name.lastIndexOf('.') + 1);
  const read = new Map(
    line.split(', ').flatMap((text) => (text === '' ? [] : [readField(text, packageName)])),
  );
  known.set(name, read);
  return read;
}

/** The names of all messages. */
export function messageNames(): string[] {
  lines ??= new Map(linesOf(MESSAGES));
  return [...lines.keys()];
}

/** Yields each message with its line. */
function* linesOf(text: string): Generator<[string, string]> {
  let packageName = '';
  for (const line of text.split('\n')) {
    const end = line.indexOf(':');
    if (end === -1) packageName = line;
    else yield [`${packageName}.${line.slice(0, end)}`, line.slice(end + 2)];
  }
}

const FIELD = /^(\d+) (\.\.\.)?([^ !?]*)(\??)(!?) ?(.*)$/;

function readField(text: string, packageName: string): [number, Field] {
  const [, number = '', inline, name = '', optional, required, written = ''] =
    FIELD.exec(text) ?? [];
  const [, shape, type = ''] = /^(\[\]|\{\})?(.*)$/.exec(written) ?? [];
  // A type that starts with a capital letter is a message of the same package.
  const fullType = /^[A-Z]/.test(type) ? `${packageName}${type}` : type || 'string';
  const field: Field = {
    name,
    type: fullType,
    shape: shape === '[]' ? 'list' : shape === '{}' ? 'map' : 'one',
    isOptional: optional === '?',
    isRequired: required === '!',
    isInline: inline !== undefined,
  };
  return [Number(number), field];
}
