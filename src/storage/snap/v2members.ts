/** Reads etcd's old "v2 store": the keys of its clients, and the members, of which before 3.5 only it has all. */
import type { V2Member } from './v2store.js';

/**
 * The current members in a snapshot's data, written by any version; empty if there is no such data, as from
 * 3.8 on. Throws SyntaxError.
 */
export function decodeV2Members(data: Uint8Array): V2Member[] {
  if (data.length === 0) return [];
  const store: unknown = JSON.parse(Buffer.from(data).toString('utf8'));
  const members = ['Root', 'Children', '0', 'Children', 'members', 'Children'].reduce(field, store);
  return Object.keys(members ?? {}).map((id) => {
    const files = field(field(members, id), 'Children');
    const raft = fileOf(files, 'raftAttributes');
    const own = fileOf(files, 'attributes');
    const name = field(own, 'name');
    return {
      id: BigInt(`0x${id}`),
      peerUrls: textsOf(field(raft, 'peerURLs')),
      isLearner: field(raft, 'isLearner') === true,
      name: typeof name === 'string' ? name : '',
      clientUrls: textsOf(field(own, 'clientURLs')),
    };
  });
}

/** A key of a v2 client, or a directory of such keys. */
export interface V2Node {
  /** Undefined for a directory. */
  readonly value: string | undefined;
  /** 0 or less: never. */
  readonly expiresUnixMs: number;
}

/** The nodes of clients in a snapshot's data, by their paths in the store, which begin with `/1/`. Throws SyntaxError. */
export function decodeV2Nodes(data: Uint8Array): Map<string, V2Node> {
  const nodes = new Map<string, V2Node>();
  if (data.length === 0) return nodes;
  const store: unknown = JSON.parse(Buffer.from(data).toString('utf8'));
  const left = [['Root', 'Children', '1'].reduce(field, store)];
  for (const parent of left) {
    for (const node of Object.values(field(parent, 'Children') ?? {})) {
      nodes.set(String(field(node, 'Path')), {
        value: field(node, 'Children') ? undefined : String(field(node, 'Value')),
        expiresUnixMs: Date.parse(String(field(node, 'ExpireTime'))),
      });
      left.push(node);
    }
  }
  return nodes;
}

/** The parsed JSON of a file in the store. */
function fileOf(files: unknown, name: string): unknown {
  const value = field(field(files, name), 'Value');
  return typeof value === 'string' && value !== '' ? JSON.parse(value) : undefined;
}

function field(parent: unknown, name: string): unknown {
  return typeof parent === 'object' && parent !== null
    ? new Map<string, unknown>(Object.entries(parent)).get(name)
    : undefined;
}

function textsOf(list: unknown): string[] {
  return Array.isArray(list) ? list.filter((element) => typeof element === 'string') : [];
}
