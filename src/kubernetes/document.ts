import { toBase64, toText } from './bytes.js';
import { readStoredValue, type StoredValue } from './stored-value.js';
import { type Fields, isFields, toComment, toYaml, type Value, YamlError } from './yaml.js';

export interface DocumentOptions {
  /**
   * The revision at which the value was written. It is the object's `resourceVersion`, which is not part of
   * the stored object.
   */
  readonly modRevision?: number;
  readonly showsSecrets: boolean;
  /**
   * Whether `metadata.managedFields` is shown. It lists which client set which field, and is often longer
   * than the object.
   */
  readonly showsManagedFields: boolean;
}

/** A value as YAML. */
export interface YamlDocument {
  /** The type of the value. */
  readonly is: StoredValue['is'];
  /** Remarks about the value. Each fits into a comment: it has no line breaks, whatever the value contains. */
  readonly notes: readonly string[];
  readonly text: string;
  /** Whether `showsSecrets` would show more. */
  readonly isMasked: boolean;
}

/** Shows a stored value as YAML. Works for any bytes. */
export function toDocument(value: Uint8Array, options: DocumentOptions): YamlDocument {
  const stored = readStoredValue(value);
  try {
    return describe(stored, value, options);
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    return binary(stored, value, [`Not shown as YAML: ${error.message}.`], options);
  }
}

function describe(stored: StoredValue, value: Uint8Array, options: DocumentOptions): YamlDocument {
  const { is } = stored;
  switch (stored.is) {
    case 'object': {
      const { object, isMasked } = shownObject(stored.object, options);
      const { unknownFields } = stored;
      const notes = unknownFields.length === 0 ? [] : [newerFields(unknownFields)];
      if (stored.repeatsName) notes.push('A name is given twice: its last value is shown.');
      return { is, notes, text: toYaml(object), isMasked };
    }
    case 'json':
      if (stored.repeatsName) {
        const notes = ['Shown as text, because a name is given twice.'];
        return { is, notes, text: toYaml(toText(value)), isMasked: false };
      }
      return { is, notes: [], text: toYaml(stored.json), isMasked: false };
    case 'text':
      return { is, notes: [], text: toYaml(stored.text), isMasked: false };
    case 'encrypted': {
      const how = stored.how === '' ? '' : ` (${stored.how})`;
      const note = `Encrypted by the API server${how}, which alone can read it: ${value.length} bytes.`;
      return { is, notes: [note], text: toYaml(null), isMasked: false };
    }
    case 'unreadable': {
      const note = toComment(`Not readable as ${stored.what}: ${stored.reason}.`);
      return binary(stored, value, [note], options);
    }
    case 'binary':
      return binary(stored, value, [], options);
  }
}

const newerFields = (fields: readonly string[]): string =>
  `Omitted, because a newer Kubernetes has written them: ${fields.join(', ')}.`;

/** Shows a value as bytes. The rest of a damaged Secret is masked too. */
function binary(
  stored: StoredValue,
  value: Uint8Array,
  notes: readonly string[],
  { showsSecrets }: DocumentOptions,
): YamlDocument {
  const isMasked = !showsSecrets && mayBeSecret(stored);
  const text = isMasked ? masked(value.length) : `!!binary ${toBase64(value) || '""'}`;
  return { is: stored.is, notes, text: `${text}\n`, isMasked };
}

function mayBeSecret(stored: StoredValue): boolean {
  if (stored.is === 'object') return stored.object.kind === SECRET;
  return stored.is === 'unreadable' && (stored.kind === SECRET || stored.kind === undefined);
}

const SECRET = 'Secret';
const masked = (sizeBytes: number): string => `(masked, ${sizeBytes} bytes)`;

/** The object to show, and whether parts of it are masked. */
function shownObject(
  stored: Fields,
  options: DocumentOptions,
): { object: Fields; isMasked: boolean } {
  const { metadata } = stored;
  const object = isFields(metadata)
    ? { ...stored, metadata: shownMetadata(metadata, options) }
    : stored;
  const isSecret = stored.apiVersion === 'v1' && stored.kind === SECRET;
  return isSecret && !options.showsSecrets ? maskedSecret(object) : { object, isMasked: false };
}

function shownMetadata(metadata: Fields, options: DocumentOptions): Fields {
  const { managedFields, ...others } = metadata;
  const { modRevision, showsManagedFields } = options;
  return {
    ...others,
    ...(showsManagedFields && managedFields !== undefined ? { managedFields } : {}),
    ...(modRevision === undefined ? {} : { resourceVersion: String(modRevision) }),
  };
}

/** `kubectl apply` stores the object here, so for a Secret it contains the data too. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';
const BASE64_PADDING = /=+$/;

function maskedSecret(secret: Fields): { object: Fields; isMasked: boolean } {
  let isMasked = false;
  const mask = (sizeBytes: number): string => {
    isMasked = true;
    return masked(sizeBytes);
  };
  const maskEach = (fields: Value, sizeOf: (value: string) => number): Value => {
    if (!isFields(fields)) return mask(sizeOf(String(fields)));
    const entries = Object.entries(fields);
    return Object.fromEntries(entries.map(([key, value]) => [key, mask(sizeOf(String(value)))]));
  };
  const { metadata, data, stringData } = secret;
  const annotations = isFields(metadata) ? metadata.annotations : undefined;
  const applied = isFields(annotations) ? annotations[LAST_APPLIED] : undefined;
  const object = { ...secret };
  if (data !== undefined && data !== null) object.data = maskEach(data, sizeOfBase64);
  // An API server converts `stringData` to `data`, but other programs that write Secrets may not.
  if (stringData !== undefined) object.stringData = maskEach(stringData, ({ length }) => length);
  if (isFields(metadata) && isFields(annotations) && applied !== undefined) {
    const shown = { ...annotations, [LAST_APPLIED]: mask(String(applied).length) };
    object.metadata = { ...metadata, annotations: shown };
  }
  return { object, isMasked };
}

const sizeOfBase64 = (text: string): number =>
  Math.floor((text.replace(BASE64_PADDING, '').length * 3) / 4);
