import { prefixEnd } from '../../base/prefix-end.js';
import { lifecycleOf } from '../../kubernetes/index.js';
import { bytesOfText } from '../etcdctl/byte-text.js';
import type { KeyRange } from '../etcdctl/ranges.js';
import { UsageError } from '../framework/arguments.js';
import type { Invocation } from '../framework/command.js';
import { textOption } from '../framework/options.js';
import type { Terminal } from '../framework/terminal.js';
import { keyAfter, keysIn, rangeOfKey, rangeOfPrefix, type State } from './state.js';
import { shortKey } from './tally.js';

export const DEFAULT_REGISTRY: Buffer = Buffer.from('/registry/');
/** Far more than the kinds of a cluster. */
const MAX_FOLDERS = 20_000;

export const SELECTION_OPTIONS = [
  textOption('prefix', '', 'the keys that begin with this; --prefix="" means all'),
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

  /** @throws UsageError */
  constructor({ options, arguments: given }: Invocation) {
    const prefix = options.text('prefix');
    // For etcdctl, `--prefix` takes no value.
    if (given.length > 0 || /^--[a-z]/.test(prefix)) {
      throw new UsageError('name the keys with a flag and its value, as in --prefix=/shop/');
    }
    this.namespace = options.text('kubernetes-namespace');
    if (!options.isGiven('kubernetes-namespace')) {
      if (!options.isGiven('prefix')) {
        throw new UsageError('--prefix or --kubernetes-namespace is required');
      }
      this.prefix = bytesOfText(prefix);
    } else if (/^[a-z\d][a-z\d-]*$/.test(this.namespace)) {
      this.prefix =
        prefix === '' ? DEFAULT_REGISTRY : bytesOfText(`/${prefix}/`.replace(/\/+/g, '/'));
    } else {
      throw new UsageError(`${JSON.stringify(this.namespace)} is not the name of a namespace`);
    }
  }

  get registry(): Buffer {
    return this.namespace === '' ? DEFAULT_REGISTRY : this.prefix;
  }

  /** A key that whoever runs the command may read. */
  get firstKey(): Buffer {
    return rangeOfPrefix(this.prefix).key;
  }

  /** The ranges that hold the keys in a state, in order. */
  async rangesIn(state: State): Promise<KeyRange[]> {
    if (this.namespace === '') return [rangeOfPrefix(this.prefix)];
    const ranges = [rangeOfKey(this.#namespaceKey)];
    for await (const folder of resourceFolders(state, this.prefix)) {
      ranges.push(rangeOfPrefix(Buffer.concat([folder, bytesOfText(`${this.namespace}/`)])));
    }
    return ranges.sort((a, b) => a.key.compare(b.key));
  }

  /** @throws Error if the namespace is missing in a state, or its objects were already going */
  async checkNamespace(state: State, terminal: Pick<Terminal, 'writeError'>): Promise<void> {
    if (this.namespace === '') return;
    const then = `at revision ${state.revision}, the namespace ${this.namespace}`;
    for await (const { value } of keysIn(state, [rangeOfKey(this.#namespaceKey)])) {
      const object = lifecycleOf(value);
      if (object === undefined) {
        terminal.writeError(
          `note: ${then} cannot be read. Make sure that its deletion had not begun\n`,
        );
      }
      if (object?.isBeingDeleted !== true) return;
      throw new Error(`${then} was already being deleted. Choose an earlier moment`);
    }
    throw new Error(`${then} did not exist: there was no key ${shortKey(this.#namespaceKey)}`);
  }

  get #namespaceKey(): Buffer {
    return Buffer.concat([this.prefix, bytesOfText(`namespaces/${this.namespace}`)]);
  }
}

/**
 * The folder of each resource: `pods/`, but `services/specs/` and `example.com/widgets/`. Names have no slash, so
 * only a resource with namespaces has folders in it. Keys alone decide, because values may be encrypted.
 */
async function* resourceFolders(state: State, registry: Buffer): AsyncGenerator<Buffer> {
  let range = rangeOfPrefix(registry);
  for (let visited = 0; visited < MAX_FOLDERS; visited++) {
    const { first } = await state.probe(range);
    if (first === undefined) return;
    const path = first.toString('latin1', registry.length);
    const [name] = /^(?:(?:services|[^/.]*\.[^/]*)\/[^/]+|(?!services\/)[^/.]+)\//.exec(path) ?? [];
    const folder = name && first.subarray(0, registry.length + name.length);
    if (folder) yield folder;
    range = { ...range, key: folder ? prefixEnd(folder) : keyAfter(first) };
  }
  throw new Error(`the keys below ${shortKey(registry)} are not those of a Kubernetes API server`);
}
