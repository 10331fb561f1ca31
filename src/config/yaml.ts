/** Reads YAML, and so JSON, to the same values as etcd. The `yaml` package only finds the structure. */
import type * as Yaml from 'yaml';
import { goQuote, INT64, parseGoInteger, UINT64 } from '../base/go/text.js';
import { invalidConfig, type StartError } from './errors.js';
import { withPlainBreaks, withStrictLayout } from './yaml-text.js';

/** Integers are bigints, other numbers are numbers. */
export type YamlValue = null | boolean | bigint | number | string | YamlValue[] | YamlMapping;
export type YamlMapping = Map<string, YamlEntry>;

export interface YamlEntry {
  readonly value: YamlValue;
  /** The line of the key, from 1. */
  readonly line: number;
}

export interface YamlFile {
  /** The first document. */
  readonly root: YamlValue;
  /** Where a further document with content begins, which etcd does not read. */
  readonly unreadLine: number | undefined;
  /** Where the first control character stands, which etcd refuses. */
  readonly controlLine: number | undefined;
}

/** `<<` copies entries, so a small file could ask for very many. */
const MAX_MERGED_ENTRIES = 1_000_000;

const syntaxError = (line: number, cause: string): StartError =>
  invalidConfig(`error converting YAML to JSON: yaml: line ${line}: ${cause}`);

/** @throws StartError with line and cause */
export async function parseYaml(given: string): Promise<YamlFile> {
  // Loaded only if there is a file, because loading the parser takes time.
  const yaml = await import('yaml');
  const text = withPlainBreaks(given);
  // A crash can leave zero bytes where the settings were.
  const zeroLine = firstLineWith(text, /\0/);
  if (zeroLine !== undefined) throw syntaxError(zeroLine, 'control characters are not allowed');
  const lineCounter = new yaml.LineCounter();
  const lineAt = (offset: number): number => lineCounter.linePos(offset).line;
  const [first, ...others] = yaml.parseAllDocuments(withStrictLayout(text, yaml), {
    version: '1.1',
    schema: 'failsafe',
    merge: false,
    uniqueKeys: false,
    strict: false,
    prettyErrors: false,
    lineCounter,
  });
  const error = first?.errors[0];
  if (error !== undefined) throw syntaxError(lineAt(error.pos[0]), error.message);
  const unread = others.find(({ contents }) => contents && contents.range[0] < contents.range[1]);
  return {
    root: new ValueReader(yaml, lineAt).read(first?.contents ?? null),
    unreadLine: unread?.contents ? lineAt(unread.contents.range[0]) : undefined,
    controlLine: firstLineWith(text, /(?![\t\n])\p{Cc}/u),
  };
}

function firstLineWith(text: string, pattern: RegExp): number | undefined {
  const offset = text.search(pattern);
  return offset < 0 ? undefined : text.slice(0, offset).split('\n').length;
}

class ValueReader {
  readonly #yaml: typeof Yaml;
  readonly #lineAt: (offset: number) => number;
  /** An alias shares the value of its anchor, so aliases of aliases cost nothing. */
  readonly #anchors = new Map<string, YamlValue>();
  #mergedEntries = 0;

  constructor(yaml: typeof Yaml, lineAt: (offset: number) => number) {
    this.#yaml = yaml;
    this.#lineAt = lineAt;
  }

  read(node: unknown): YamlValue {
    const { isAlias, isMap, isPair, isScalar, isSeq } = this.#yaml;
    if (isPair(node)) return this.#mapping([node]);
    if (isAlias(node)) {
      const value = this.#anchors.get(node.source);
      if (value !== undefined) return value;
      throw syntaxError(this.#lineOf(node), `unknown anchor '${node.source}' referenced`);
    }
    let value: YamlValue;
    if (isMap(node)) value = this.#mapping(node.items);
    else if (isSeq(node)) value = node.items.map((item) => this.read(item));
    else if (isScalar(node)) value = this.#scalar(node);
    else return null;
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, value);
    return value;
  }

  /** The last of two equal keys wins, also if `<<` brings it. */
  #mapping(pairs: readonly Yaml.Pair[]): YamlMapping {
    const mapping: YamlMapping = new Map();
    for (const pair of pairs) {
      const line = this.#lineOf(pair.key);
      const key = this.read(pair.key);
      const value = this.read(pair.value);
      // Such as `{{ tls }}`, from a template that was not filled in.
      if (key instanceof Map) throw syntaxError(line, 'invalid map key');
      if (key === '<<' && this.#yaml.isScalar(pair.key) && pair.key.type === 'PLAIN') {
        this.#merge(mapping, value, line);
      } else {
        mapping.set(Array.isArray(key) ? '[...]' : String(key), { value, line });
      }
    }
    return mapping;
  }

  /** Of a list of mappings, the first wins. */
  #merge(target: YamlMapping, value: YamlValue, line: number): void {
    for (const source of Array.isArray(value) ? value.toReversed() : [value]) {
      if (!(source instanceof Map)) {
        throw syntaxError(line, 'map merge requires map or sequence of maps as the value');
      }
      this.#mergedEntries += source.size + 1;
      if (this.#mergedEntries > MAX_MERGED_ENTRIES) {
        throw syntaxError(line, 'document contains excessive aliasing');
      }
      for (const [key, entry] of source) target.set(key, entry);
    }
  }

  #scalar(node: Yaml.Scalar): YamlValue {
    const text = node.source ?? '';
    if (text.includes('\ufffd')) throw syntaxError(this.#lineOf(node), 'invalid UTF-8');
    if (node.tag === undefined) return node.type === 'PLAIN' ? plainValue(text) : text;
    const tag = node.tag.replace('tag:yaml.org,2002:', '');
    if (tag === 'binary') return Buffer.from(text, 'base64').toString();
    const types = TYPES_OF_TAGS.get(tag);
    if (types === undefined) return text;
    const value = plainValue(text);
    if (types.includes(typeof value)) return value;
    throw syntaxError(this.#lineOf(node), `cannot decode ${goQuote(text)} as a !!${tag}`);
  }

  #lineOf(node: unknown): number {
    return this.#lineAt((this.#yaml.isNode(node) && node.range?.[0]) || 0);
  }
}

const TYPES_OF_TAGS = new Map([
  ['null', ['object']],
  ['bool', ['boolean']],
  ['int', ['bigint']],
  ['float', ['number', 'bigint']],
]);

const FLOAT = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:[eE][-+]?\d+)?$/;
const INTEGERS = { minimum: INT64.minimum, maximum: UINT64.maximum };

/** What text without quotes means: YAML 1.1 with Go's numbers, without dates and base 60. */
function plainValue(text: string): YamlValue {
  if (/^(?:|~|null|Null|NULL)$/.test(text)) return null;
  if (/^(?:[yY]|[yY]es|YES|[tT]rue|TRUE|[oO]n|ON)$/.test(text)) return true;
  if (/^(?:[nN]|[nN]o|NO|[fF]alse|FALSE|[oO]ff|OFF)$/.test(text)) return false;
  if (/^\.(?:nan|NaN|NAN)$/.test(text)) return Number.NaN;
  if (/^[-+]?\.(?:inf|Inf|INF)$/.test(text)) return text.startsWith('-') ? -Infinity : Infinity;
  if (!/^[-+.\d]/.test(text)) return text;
  const digits = text.replace(text.startsWith('.') ? /(?<=\d)_(?=\d)/g : /_/g, '');
  try {
    return parseGoInteger(digits.replace(/^0b([-+])/, '$10b'), INTEGERS);
  } catch {
    return FLOAT.test(digits) && Number.isFinite(Number(digits)) ? Number(digits) : text;
  }
}
