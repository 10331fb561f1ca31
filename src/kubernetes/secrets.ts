/** Masks Secrets. Tools copy their data into annotations and other fields, so only what is listed here is shown. */
import { type Fields, isFields, MAX_DEPTH, toYaml, type Value, YamlError } from './yaml.js';

/** What may be shown of a value: `name` a short word, number or time, and otherwise its parts. */
type Rule =
  | 'name'
  | 'base64'
  | 'fieldNames'
  | 'nothing'
  | { readonly items: Rule }
  | { readonly fields: Readonly<Record<string, Rule>>; readonly others?: Rule };

const names = (...list: string[]): Record<string, Rule> =>
  Object.fromEntries(list.map((name) => [name, 'name']));
const under = (prefix: string, ...list: string[]): Record<string, Rule> =>
  names(...list.map((name) => `${prefix}/${name}`));

const LABELS = {
  ...under('app.kubernetes.io', 'name', 'instance', 'version', 'component', 'part-of'),
  ...names('app.kubernetes.io/managed-by', 'helm.sh/chart', 'kubernetes.io/legacy-token-last-used'),
};
const ANNOTATIONS = {
  ...under('kubernetes.io', 'service-account.name', 'service-account.uid'),
  ...under('meta.helm.sh', 'release-name', 'release-namespace'),
  ...under('cert-manager.io', 'certificate-name', 'issuer-name', 'issuer-kind', 'issuer-group'),
};
const OWNER = names('apiVersion', 'kind', 'name', 'uid', 'controller', 'blockOwnerDeletion');
const MANAGER = names('manager', 'operation', 'apiVersion', 'time', 'fieldsType', 'subresource');
const METADATA: Record<string, Rule> = {
  ...names('name', 'namespace', 'selfLink', 'uid', 'resourceVersion', 'generation'),
  ...names('creationTimestamp', 'deletionTimestamp', 'deletionGracePeriodSeconds'),
  labels: { fields: LABELS },
  annotations: { fields: ANNOTATIONS },
  finalizers: { items: 'name' },
  ownerReferences: { items: { fields: OWNER } },
  managedFields: { items: { fields: { ...MANAGER, fieldsV1: 'fieldNames' } } },
};
const SECRET: Rule = {
  fields: {
    ...names('apiVersion', 'kind', 'type', 'immutable'),
    metadata: { fields: METADATA },
    data: { fields: {}, others: 'base64' },
    // An API server converts `stringData` to `data`, but other programs that write Secrets may not.
    stringData: { fields: {} },
  },
};
const SECRET_LIST: Rule = {
  fields: {
    ...names('apiVersion', 'kind'),
    metadata: { fields: names('resourceVersion') },
    items: { items: SECRET },
  },
};

/**
 * One wrong length in protobuf makes a name include the data after it. Such a name has control characters.
 * The longest name is that of an annotation.
 */
const NAME = /^[\w.:/@+ -]{0,317}$/;
/** How `managedFields` names a field, an owner and a finalizer. */
const FIELD_NAME = /^(?:\.|f:[\w./-]{1,317}|k:\{"uid":"[\w-]*"\})$/;
const FINALIZER_NAME = /^(?:\.|v:"[\w./-]{1,317}")$/;

/** The prefixes of Kubernetes and of OpenShift. */
const SECRETS_KEY = /^\/(?:registry|kubernetes\.io)\/secrets\//;
/** An API server may have any `--etcd-prefix`, but other programs have such keys too. */
const POSSIBLE_SECRETS_KEY = /\/secrets\/[^/]+\/[^/]+$/;
/** How an API server begins an object of the core group. */
const OBJECT_STARTS = ['k8s\0', '{"apiVersion":"v1","data":'];
/** In JSON, also inside a string, and in YAML. In CBOR, the letter before the name gives its length. */
const SECRET_KIND = /kind(?:[\\"'\s:]{1,20}Secret(?:List)?\b|[Ff]Secret|[Jj]SecretList)/;
/** As the name of a field, in the same spellings. */
const SECRET_DATA = /(?<!meta)data[\\"'\s]{0,20}:|[Dd]data|stringData/;
const PROTOBUF_KIND = '\x12\x06Secret';

const isSecretsKey = (key: string): boolean => SECRETS_KEY.test(key);

/** Whether a text has a Secret with its data in it. A mere reference to a Secret has no data. */
const quotesSecret = (text: string): boolean => SECRET_KIND.test(text) && SECRET_DATA.test(text);

/** Whether a value that cannot be read as an object may be a Secret, or what is left of one. */
export function mayBeSecret(text: string, key: string): boolean {
  if (isSecretsKey(key) || quotesSecret(text) || text.includes(PROTOBUF_KIND)) return true;
  return POSSIBLE_SECRETS_KEY.test(key) && OBJECT_STARTS.some((start) => text.startsWith(start));
}

/** The rule for a Secret or a list of them. An API group may have a kind of its own with that name. */
function ruleOf({ apiVersion, kind }: Fields): Rule | undefined {
  if (typeof apiVersion === 'string' && /\..*\//.test(apiVersion.slice(0, 300))) return undefined;
  if (kind === 'SecretList') return SECRET_LIST;
  return kind === 'Secret' ? SECRET : undefined;
}

/** Unlike a Secret, a reference to one has none of these. */
const CONTENTS = ['data', 'stringData', 'metadata', 'items'];

/** Masks the Secrets of one value, and remembers what it has masked, for a comparison with the next version. */
export class SecretMasker {
  readonly #previous: SecretMasker | undefined;
  /** By the path in the value. */
  readonly #masked = new Map<string, { readonly content: string; readonly sizeBytes: number }>();
  #hasFoundSecret = false;

  constructor(previous?: SecretMasker) {
    this.#previous = previous;
  }

  /** Also for a Secret of which all is shown: its bytes may have more than its decoded fields. */
  get hasFoundSecret(): boolean {
    return this.#hasFoundSecret;
  }

  /**
   * Masks the Secrets at any depth of a value.
   * @throws YamlError if it is nested too deeply
   */
  mask(value: Value, key: string): Value {
    const rule = isFields(value) ? ruleOf(value) : undefined;
    if (rule === undefined && !isSecretsKey(key)) return this.#search(value, '', 0);
    // The names of other JSON are not known to be harmless.
    const isObject = isFields(value) && value.kind !== undefined;
    return this.#apply(rule ?? (isObject ? SECRET : 'nothing'), value, '');
  }

  /** The text that stands for `content`. It differs from that of the previous version if the content does. */
  placeholder(content: string, sizeBytes: number, path = ''): string {
    this.#hasFoundSecret = true;
    this.#masked.set(path, { content, sizeBytes });
    const old = this.#previous === undefined ? undefined : this.#previous.#masked.get(path);
    const isChanged = old?.sizeBytes === sizeBytes && old.content !== content;
    return `(masked, ${sizeBytes} bytes${isChanged ? ', changed' : ''})`;
  }

  #search(value: Value, path: string, depth: number): Value {
    if (depth > MAX_DEPTH) throw new YamlError('it is nested too deeply');
    if (typeof value === 'string')
      return quotesSecret(value) ? this.#apply('nothing', value, path) : value;
    if (Array.isArray(value))
      return value.map((item, at) => this.#search(item, `${path}/${at}`, depth + 1));
    if (!isFields(value)) return value;
    const rule = ruleOf(value);
    if (rule !== undefined && CONTENTS.some((name) => name in value))
      return this.#apply(rule, value, path);
    return Object.fromEntries(
      Object.entries(value).map(([name, field]) => [
        name,
        this.#search(field, `${path}/${name}`, depth + 1),
      ]),
    );
  }

  #apply(rule: Rule, value: Value, path: string): Value {
    this.#hasFoundSecret = true;
    if (value === null || (rule === 'name' && isName(value))) return value;
    if (rule === 'fieldNames' && hasOnlyFieldNames(value, FIELD_NAME, 0)) return value;
    if (typeof rule === 'object' && 'items' in rule && Array.isArray(value))
      return value.map((item, at) => this.#apply(rule.items, item, `${path}/${at}`));
    if (typeof rule === 'object' && 'fields' in rule && isFields(value)) {
      const { fields, others = 'nothing' } = rule;
      return Object.fromEntries(
        Object.entries(value).map(([name, field], at) => [
          NAME.test(name) ? name : `(masked name ${at + 1})`,
          this.#apply(
            (Object.hasOwn(fields, name) && fields[name]) || others,
            field,
            `${path}/${name}`,
          ),
        ]),
      );
    }
    const content = typeof value === 'string' ? value : toYaml(value).trimEnd();
    const sizeBytes = rule === 'base64' ? sizeOfBase64(content) : encoder.encode(content).length;
    return this.placeholder(content, sizeBytes, path);
  }
}

const encoder = new TextEncoder();

const isName = (value: Value): boolean =>
  typeof value === 'string' ? NAME.test(value) : typeof value !== 'object';

/** A Secret has its deepest field at the third level. */
function hasOnlyFieldNames(value: Value, pattern: RegExp, depth: number): boolean {
  if (!isFields(value) || depth > 4) return false;
  return Object.entries(value).every(
    ([name, field]) =>
      pattern.test(name) &&
      hasOnlyFieldNames(field, name === 'f:finalizers' ? FINALIZER_NAME : FIELD_NAME, depth + 1),
  );
}

const sizeOfBase64 = (text: string): number =>
  Math.floor((text.replace(/={1,2}$/, '').length * 3) / 4);
