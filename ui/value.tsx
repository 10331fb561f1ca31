import { useMemo, useState } from 'preact/hooks';
import {
  layOutJson,
  toDocument,
  uncompressed,
  type YamlDocument,
} from '../src/kubernetes/index.js';
import { jsonParts, type Part, yamlParts } from './colours.js';
import { sizeText } from './figures.js';
import { bytesOf, decode, isText } from './keys.js';
import { StoredText } from './stored-text.js';
import { CopyButton, DownloadButton } from './take-away.js';

/** A key with its value, as the gateway gives it. */
export interface Pair {
  readonly key: string;
  readonly value?: string;
  readonly create_revision?: string;
  readonly mod_revision?: string;
  readonly version?: string;
  readonly lease?: string;
}

type Form = 'YAML' | 'JSON' | 'text' | 'hex';

/** Bytes that are shown as hex; nobody reads more of them. */
const MAX_HEX_BYTES = 16 * 1024;
const ROW_BYTES = 16;
/** The first byte of an object in protobuf, and of one in CBOR; all others are JSON. */
const BINARY_STARTS = ['k'.charCodeAt(0), 0xd9];

/** A value in a form that fits it, and in others on demand. */
export function Value({ pair }: { readonly pair: Pair }) {
  const [showsSecrets, setShowsSecrets] = useState(false);
  const [chosen, setChosen] = useState<Form>();
  const bytes = useMemo(() => bytesOf(atob(pair.value ?? '')), [pair.value]);
  const document = useMemo(
    () => documentOf(pair, bytes, showsSecrets),
    [pair, bytes, showsSecrets],
  );
  const plain = useMemo(() => uncompressed(bytes), [bytes]);
  const forms = formsOf(document, plain);
  const form = chosen !== undefined && forms.includes(chosen) ? chosen : forms[0];
  const text = useMemo(() => textOf(form, bytes, document), [form, bytes, document]);
  // The list of live changes draws its values again with every event.
  const shown = useMemo(
    () => <StoredText parts={partsOf(form, text)} marksEnd={form === 'text'} />,
    [form, text],
  );
  return (
    <div class="value">
      <div class="bar">
        <fieldset class="choice">
          <legend>Show as</legend>
          {forms.map((name) => (
            <button
              key={name}
              type="button"
              aria-pressed={name === form}
              onClick={() => setChosen(name)}
            >
              {name}
            </button>
          ))}
        </fieldset>
        <span class="soft">{sizeText(bytes.length)}</span>
        {isText(text) && (
          <CopyButton text={() => (form === 'hex' ? hexText(bytes, bytes.length) : text)} />
        )}
        {!document.isMasked && <DownloadButton name={atob(pair.key)} bytes={bytes} />}
        {(document.isMasked || showsSecrets) && (
          <button type="button" onClick={() => setShowsSecrets(!showsSecrets)}>
            {showsSecrets ? 'Hide Secret data' : 'Show Secret data'}
          </button>
        )}
      </div>
      {(form === 'JSON' ? [] : document.notes).map((note) => (
        <p key={note} class="note">
          {note}
        </p>
      ))}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reached by keyboard */}
      <pre tabIndex={0}>{shown}</pre>
    </div>
  );
}

/** A value as YAML; of Secrets only the names, unless the rest is asked for. */
export function documentOf(
  pair: Pick<Pair, 'key' | 'mod_revision'>,
  bytes: Uint8Array,
  showsSecrets: boolean,
  previous?: Uint8Array,
): YamlDocument {
  const { mod_revision: revision } = pair;
  const version = revision === undefined ? {} : { modRevision: Number(revision) };
  const key = atob(pair.key);
  return toDocument(bytes, { ...version, key, previous, showsSecrets, showsManagedFields: false });
}

/** The ways to read a value, the best one first. */
function formsOf({ is, isMasked }: YamlDocument, bytes: Uint8Array): readonly Form[] {
  if (isMasked) return ['YAML'];
  switch (is) {
    case 'object':
      return BINARY_STARTS.includes(bytes[0] ?? 0)
        ? ['YAML', 'text', 'hex']
        : ['YAML', 'JSON', 'text', 'hex'];
    case 'json':
      return ['JSON', 'YAML', 'text', 'hex'];
    case 'text':
      return ['text', 'hex'];
    default:
      return ['hex', 'text'];
  }
}

function textOf(form: Form | undefined, bytes: Uint8Array, document: YamlDocument): string {
  switch (form) {
    case 'hex':
      return hexText(bytes, MAX_HEX_BYTES);
    case 'text':
      return decode(uncompressed(bytes));
    case 'JSON':
      return jsonText(uncompressed(bytes));
    default:
      return document.text;
  }
}

function partsOf(form: Form | undefined, text: string): readonly Part[] {
  if (form === 'JSON') return jsonParts(text);
  return form === 'YAML' ? yamlParts(text) : [{ text }];
}

/** JSON over several lines; as it is if it is nested too deeply for that. */
export function jsonText(bytes: Uint8Array): string {
  const json = decode(bytes);
  return layOutJson(json) ?? json;
}

/** Sixteen bytes a line: where, the bytes, and what of them is text. */
function hexText(bytes: Uint8Array, maxBytes: number): string {
  const shown = bytes.subarray(0, maxBytes);
  const lines: string[] = [];
  for (let at = 0; at < shown.length; at += ROW_BYTES) {
    const row = [...shown.subarray(at, at + ROW_BYTES)];
    const digits = row.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const text = row.map((byte) => (byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : '.'));
    lines.push(`${at.toString(16).padStart(6, '0')}  ${digits.padEnd(47)}  ${text.join('')}`);
  }
  const rest = bytes.length - shown.length;
  return lines.join('\n') + (rest > 0 ? `\n… and ${rest} more bytes` : '');
}
