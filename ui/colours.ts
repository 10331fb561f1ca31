// Not a highlighting library: those return markup, which the web UI's content policy refuses.

/** A part of a text; the parts together are the text. `kind` is its class in page.css. */
export interface Part {
  readonly text: string;
  readonly kind?: 'name' | 'string' | 'literal' | undefined;
}

/** Each part is an element, so longer texts stay without colours. */
const MAX_COLOURED_LENGTH = 200_000;

const JSON_PART = /("[^"\\]*(?:\\.[^"\\]*)*")(?=\s*(:?))|([\w.+-]+)|[^"\w.+-]+/g;

/** The parts of valid JSON. */
export function jsonParts(json: string): Part[] {
  if (json.length > MAX_COLOURED_LENGTH) return [{ text: json }];
  return Array.from(json.matchAll(JSON_PART), ([text, string, colon, literal]): Part => {
    if (string !== undefined) return { text, kind: colon === ':' ? 'name' : 'string' };
    return { text, kind: literal === undefined ? undefined : 'literal' };
  });
}

/** Indentation with dashes, a name if there is one, and the value. */
const YAML_LINE =
  /^( *(?:[-?:] )*)(?:("(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|[^"'].*?)(:(?: |$)))?(.*)$/s;
const YAML_LITERAL = /^(?:null|true|false|-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?)$/;

/** The parts of YAML as src/kubernetes/yaml.ts writes it. */
export function yamlParts(yaml: string): Part[] {
  if (yaml.length > MAX_COLOURED_LENGTH) return [{ text: yaml }];
  /** The indentation of the text of several lines that is being read. */
  let block: string | undefined;
  return yaml.split('\n').flatMap((line, index): Part[] => {
    const start = index === 0 ? '' : '\n';
    if (block !== undefined && (line === '' || line.startsWith(block))) {
      return [{ text: start + line, kind: 'string' }];
    }
    const [, lead = '', name = '', colon = '', value = ''] = YAML_LINE.exec(line) ?? [];
    const column = name === '' ? Math.max(lead.length, 2) : lead.length + 2;
    block = value.startsWith('|') ? ' '.repeat(column) : undefined;
    const parts: Part[] = [
      { text: start + lead },
      { text: name, kind: 'name' },
      { text: colon },
      { text: value, kind: kindOf(value) },
    ];
    return parts.filter(({ text }) => text !== '');
  });
}

function kindOf(value: string): Part['kind'] {
  if (/^[|[{]/.test(value)) return undefined;
  return YAML_LITERAL.test(value) ? 'literal' : 'string';
}
