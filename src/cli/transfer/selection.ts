import { bytesOfText } from '../../base/byte-text.js';
import { prefixEnd } from '../../base/prefix-end.js';
import { DEFAULT_REGISTRY, isNamespaceName, resourceOf } from '../../kubernetes/index.js';
import { objectOf, readable } from '../../kubernetes/restore/index.js';
import type { KeyRange } from '../etcdctl/ranges.js';
import { UsageError } from '../framework/arguments.js';
import type { Invocation } from '../framework/command.js';
import { textOption } from '../framework/options.js';
import type { Terminal } from '../framework/terminal.js';
import { countIn, keyAfter, keysIn, rangeOfKey, rangeOfPrefix, type State } from './state.js';
import { keysText, shortKey } from './tally.js';

/** Far more than the kinds of a cluster. */
const MAX_RESOURCES = 20_000;

/** `--prefix` without a value, as `get` has it. No argument can hold this. */
const NO_VALUE = '\0';

export const SELECTION_OPTIONS = [
  {
    ...textOption('prefix', '', 'the keys that begin with this; --prefix="" means all'),
    missingText: NO_VALUE,
  },
  textOption(
    'kubernetes-namespace',
    '',
    "a namespace with its objects; --prefix is then the API server's --etcd-prefix",
  ),
];

/** The keys that a command is about. */
export class Selection {
  /** All of them begin with this. */
  readonly prefix: Buffer;
  /** Empty: all keys with the prefix. */
  readonly namespace: string;
  /** The prefix is the whole key. */
  readonly isOneKey: boolean;

  /** @throws UsageError */
  constructor({ options, arguments: given }: Invocation) {
    const words = [...given];
    const prefix = options.text('prefix') === NO_VALUE ? words.shift() : options.text('prefix');
    const [key] = words;
    this.isOneKey = key !== undefined;
    this.namespace = options.text('kubernetes-namespace');
    const hasFlag = options.isGiven('prefix') || options.isGiven('kubernetes-namespace');
    if (prefix === undefined || words.length > (hasFlag ? 0 : 1)) {
      throw new UsageError(
        'name one key, or several with a flag and its value, as in --prefix=/shop/',
      );
    }
    if (key !== undefined) {
      if (key === '') throw new UsageError('the key is empty');
      this.prefix = bytesOfText(key);
    } else if (!options.isGiven('kubernetes-namespace')) {
      if (!hasFlag) throw new UsageError('a key, --prefix or --kubernetes-namespace is required');
      this.prefix = bytesOfText(prefix);
    } else if (isNamespaceName(this.namespace)) {
      this.prefix = bytesOfText(`/${prefix || DEFAULT_REGISTRY}/`.replace(/\/+/g, '/'));
    } else {
      throw new UsageError(`${JSON.stringify(this.namespace)} is not the name of a namespace`);
    }
  }

  /** A key that whoever runs the command may read. */
  get firstKey(): Buffer {
    return rangeOfPrefix(this.prefix).key;
  }

  /** The ranges that hold the keys in a state, in order. */
  async rangesIn(state: State): Promise<KeyRange[]> {
    if (this.isOneKey) return [rangeOfKey(this.prefix)];
    if (this.namespace === '') return [rangeOfPrefix(this.prefix)];
    return namespaceRanges(state, this.prefix, this.namespace);
  }

  /** Why nothing was found at a revision. */
  nothingText(revision: number): string {
    return this.isOneKey
      ? `At revision ${revision}, this key did not exist. For the keys that begin with it, use --prefix.\n`
      : `At revision ${revision}, no key had this prefix.\n`;
  }

  /** A warning if the prefix ends within a name, as `pv-1` does within `pv-10`, in one of the states. */
  async neighbourWarning(...states: readonly State[]): Promise<string> {
    const { prefix } = this;
    if (this.isOneKey || !/[\da-z\x80-\xff]$/i.test(prefix.toString('latin1'))) return '';
    const below = rangeOfPrefix(Buffer.concat([prefix, Buffer.from('/')]));
    const others = [
      { key: keyAfter(prefix), rangeEnd: below.key },
      { key: below.rangeEnd, rangeEnd: prefixEnd(prefix) },
    ];
    for (const state of states) {
      for (const range of others) {
        const { first } = await state.probe(range);
        if (first === undefined) continue;
        const count = keysText(await countIn(state, others));
        return (
          `warning: the prefix ends within a name, and so matches ${count} such as ${shortKey(first)}. ` +
          'Name a single key without --prefix, or end the prefix with /\n'
        );
      }
    }
    return '';
  }

  /** @throws Error if the namespace is missing in a state, or its objects were already going */
  async checkNamespace(state: State, terminal: Pick<Terminal, 'writeError'>): Promise<void> {
    if (this.namespace === '') return;
    const then = `at revision ${state.revision}, the namespace ${this.namespace}`;
    for await (const entry of keysIn(state, [rangeOfKey(this.#namespaceKey)])) {
      const object = readable(objectOf(entry));
      if (object === undefined) {
        terminal.writeError(
          `note: ${then} cannot be read. Make sure that its deletion had not begun\n`,
        );
      }
      if (object?.isBeingDeleted !== true) return;
      throw new Error(`${then} was already being deleted. Choose an earlier moment`);
    }
    throw new Error(
      `${then} did not exist: there was no key ${shortKey(this.#namespaceKey)}. If the API server has another --etcd-prefix, give it as --prefix`,
    );
  }

  get #namespaceKey(): Buffer {
    return namespaceKey(this.prefix, this.namespace);
  }
}

const namespaceKey = (registry: Buffer, namespace: string): Buffer =>
  Buffer.concat([registry, bytesOfText(`namespaces/${namespace}`)]);

/** The ranges that hold a namespace and its objects in a state, in order. */
export async function namespaceRanges(
  state: State,
  registry: Buffer,
  namespace: string,
): Promise<KeyRange[]> {
  const ranges = [rangeOfKey(namespaceKey(registry, namespace))];
  for await (const resource of resourcePrefixes(state, registry)) {
    ranges.push(rangeOfPrefix(Buffer.concat([resource, bytesOfText(`${namespace}/`)])));
  }
  return ranges.sort((a, b) => a.key.compare(b.key));
}

/**
 * The prefix of each resource. Names have no slash, so only the keys of a resource with namespaces have another one.
 * Keys alone decide, because values may be encrypted.
 */
async function* resourcePrefixes(state: State, registry: Buffer): AsyncGenerator<Buffer> {
  let range = rangeOfPrefix(registry);
  for (let visited = 0; visited < MAX_RESOURCES; visited++) {
    const { first } = await state.probe(range);
    if (first === undefined) return;
    const path = first.toString('latin1', registry.length);
    const name = resourceOf(path);
    const resource = name && first.subarray(0, registry.length + name.length);
    if (resource) yield resource;
    range = { ...range, key: resource ? prefixEnd(resource) : keyAfter(first) };
  }
  throw new Error(`the keys below ${shortKey(registry)} are not those of a Kubernetes API server`);
}
