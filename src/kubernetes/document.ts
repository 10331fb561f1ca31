import { toBase64, toText } from './bytes.js';
import { uncompressed } from './compression.js';
import { mayBeSecret, SecretMasker } from './secrets.js';
import { readStoredValue, type StoredValue } from './stored-value.js';
import { type Fields, isFields, toComment, toYaml, type Value, YamlError } from './yaml.js';

export interface DocumentOptions {
  /**
   * The revision at which the value was written. It is the object's `resourceVersion`, which is not part of
   * the stored object.
   */
  readonly modRevision?: number;
  /** The key of the value. Below the prefix of Secrets, all values are masked. */
  readonly key?: string | undefined;
  /** The version to compare with. What is masked is marked if it has changed and kept its size. */
  readonly previous?: Uint8Array | undefined;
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
  const { previous, showsSecrets } = options;
  const document = new Description(
    value,
    options,
    showsSecrets ? undefined : new SecretMasker(),
  ).write();
  if (!document.isMasked || previous === undefined) return document;
  const older = new SecretMasker();
  new Description(previous, options, older).write();
  return new Description(value, options, new SecretMasker(older)).write();
}

class Description {
  readonly #value: Uint8Array;
  readonly #stored: StoredValue;
  readonly #options: DocumentOptions;
  readonly #key: string;
  /** Undefined if Secrets are shown. */
  readonly #masker: SecretMasker | undefined;

  constructor(value: Uint8Array, options: DocumentOptions, masker: SecretMasker | undefined) {
    this.#value = value;
    this.#stored = readStoredValue(value);
    this.#options = options;
    this.#key = options.key ?? '';
    this.#masker = masker;
  }

  write(): YamlDocument {
    try {
      return this.#describe();
    } catch (error) {
      if (!(error instanceof YamlError)) throw error;
      const notes = [`Not shown as YAML: ${error.message}.`];
      return this.#allMasked(notes) ?? this.#asBytes(notes);
    }
  }

  #describe(): YamlDocument {
    const stored = this.#stored;
    switch (stored.is) {
      case 'object': {
        const { unknownFields, repeatsName } = stored;
        const object = this.#masked(shownObject(stored.object, this.#options));
        const notes = unknownFields.length === 0 ? [] : [newerFields(unknownFields)];
        if (!repeatsName) return this.#asYaml(object, notes);
        // The name that is given twice may be `kind`.
        const all = stored.object.kind === 'Secret' ? undefined : this.#allMasked([GIVEN_TWICE]);
        const last = 'A name is given twice: its last value is shown.';
        return all ?? this.#asYaml(object, [...notes, last]);
      }
      case 'json': {
        const json = this.#masked(stored.json);
        if (!stored.repeatsName) return this.#asYaml(json, []);
        const notes = ['Shown as text, because a name is given twice.'];
        return this.#allMasked([GIVEN_TWICE]) ?? this.#asYaml(toText(this.#value), notes);
      }
      case 'text':
        return this.#allMasked([]) ?? this.#asYaml(stored.text, []);
      case 'encrypted': {
        const how = stored.how === '' ? '' : ` (${stored.how})`;
        const note = `Encrypted by the API server${how}, which alone can read it: ${this.#value.length} bytes.`;
        return this.#asYaml(null, [note]);
      }
      case 'unreadable': {
        const { what, kind, reason } = stored;
        const notesOn = (name: string) => [toComment(`Not readable as ${name}: ${reason}.`)];
        // In a damaged Secret, the name of the kind may include the data.
        const harmless = kind === undefined || what === 'v1 Secret' ? what : 'an object';
        return this.#allMasked(notesOn(harmless)) ?? this.#asBytes(notesOn(what));
      }
      case 'binary':
        return this.#allMasked([]) ?? this.#asBytes([]);
    }
  }

  #masked(value: Value): Value {
    return this.#masker === undefined ? value : this.#masker.mask(value, this.#key);
  }

  #asYaml(value: Value, notes: readonly string[]): YamlDocument {
    const isMasked = this.#masker?.hasFoundSecret ?? false;
    return { is: this.#stored.is, notes, text: toYaml(value), isMasked };
  }

  #asBytes(notes: readonly string[]): YamlDocument {
    const text = `!!binary ${toBase64(this.#value) || '""'}\n`;
    return { is: this.#stored.is, notes, text, isMasked: false };
  }

  /** For a value that cannot be masked in parts. Undefined if it may be shown. */
  #allMasked(notes: readonly string[]): YamlDocument | undefined {
    const [masker, stored, value] = [this.#masker, this.#stored, this.#value];
    // The web UI shows a deletion as an empty value.
    if (masker === undefined || value.length === 0) return undefined;
    const hasKindOfSecret = stored.is === 'unreadable' && SECRET_KINDS.includes(stored.kind ?? '');
    const mayContainSecret = mayBeSecret(toText(uncompressed(value)), this.#key);
    if (!masker.hasFoundSecret && !hasKindOfSecret && !mayContainSecret) return undefined;
    const text = `${masker.placeholder(toBase64(value), value.length)}\n`;
    return { is: stored.is, notes, text, isMasked: true };
  }
}

const GIVEN_TWICE = 'A name is given twice.';
/** An object without a kind may be a Secret too. */
const SECRET_KINDS = ['Secret', 'SecretList', ''];

const newerFields = (fields: readonly string[]): string =>
  `Omitted, because a newer Kubernetes has written them: ${fields.join(', ')}.`;

function shownObject(object: Fields, options: DocumentOptions): Fields {
  const { metadata } = object;
  return isFields(metadata) ? { ...object, metadata: shownMetadata(metadata, options) } : object;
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
