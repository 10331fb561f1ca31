/**
 * Encodes the membership as a JSON dump of etcd's old "v2 store", which older releases read from a snapshot's
 * data. The dump contains no watcher hub and no statistics; every version can read this form.
 */
import { goString } from '../../base/go/json.js';

/** A member in the dump. */
export interface V2Member {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  /** Name and client URLs are omitted while no client URL is known. */
  readonly name: string;
  readonly clientUrls: readonly string[];
}

export interface V2Membership {
  /** Exactly the current members: etcd 3.5 removes members that are missing here. */
  readonly members: readonly V2Member[];
  readonly removedIds: readonly bigint[];
  /** `3.6.0`; undefined if it is not decided yet. */
  readonly clusterVersion?: string | undefined;
}

/** A file, if `children` is undefined, otherwise a directory. */
interface Node {
  readonly path: string;
  readonly createdIndex: number;
  readonly value: string;
  readonly children: Map<string, Node> | undefined;
}

/** The dump encoded as UTF-8. */
export function encodeV2Store(membership: V2Membership): Buffer {
  const root = directory('/', 0);
  const cluster = addDirectory(root, '0', 0);
  addDirectory(root, '1', 0);
  let index = 0;
  for (const member of [...membership.members].sort((a, b) => (a.id < b.id ? -1 : 1))) {
    index++;
    const dir = addDirectory(addDirectory(cluster, 'members', index), hex(member.id), index);
    addFile(dir, 'raftAttributes', index, raftAttributes(member));
    if (member.clientUrls.length === 0) continue;
    index++;
    addFile(dir, 'attributes', index, attributes(member));
  }
  for (const id of membership.removedIds) {
    index++;
    addFile(addDirectory(cluster, 'removed_members', index), hex(id), index, '');
  }
  if (membership.clusterVersion !== undefined) {
    index++;
    addFile(cluster, 'version', index, membership.clusterVersion);
  }
  return Buffer.from(`{"Root":${encodeNode(root)},"CurrentIndex":${index},"CurrentVersion":2}`);
}

const hex = (id: bigint): string => id.toString(16);

function raftAttributes(member: V2Member): string {
  const learner = member.isLearner ? ',"isLearner":true' : '';
  return `{"peerURLs":${quoteAll(member.peerUrls)}${learner}}`;
}

function attributes(member: V2Member): string {
  const name = member.name === '' ? '' : `"name":${goString(member.name)},`;
  return `{${name}"clientURLs":${quoteAll(member.clientUrls)}}`;
}

function directory(path: string, createdIndex: number): Node {
  return { path, createdIndex, value: '', children: new Map() };
}

/** The child directory with this name; created if missing. */
function addDirectory(parent: Node, name: string, createdIndex: number): Node {
  const existing = parent.children?.get(name);
  if (existing !== undefined) return existing;
  const node = directory(childPath(parent, name), createdIndex);
  parent.children?.set(name, node);
  return node;
}

function addFile(parent: Node, name: string, createdIndex: number, value: string): void {
  const path = childPath(parent, name);
  parent.children?.set(name, { path, createdIndex, value, children: undefined });
}

function childPath(parent: Node, name: string): string {
  return parent.path === '/' ? `/${name}` : `${parent.path}/${name}`;
}

/** Writes all six fields in etcd's order, and the children ordered by name. */
function encodeNode(node: Node): string {
  const children =
    node.children === undefined
      ? 'null'
      : `{${[...node.children]
          .sort(([a], [b]) => (a < b ? -1 : 1))
          .map(([name, child]) => `${goString(name)}:${encodeNode(child)}`)
          .join(',')}}`;
  return (
    `{"Path":${goString(node.path)},"CreatedIndex":${node.createdIndex},` +
    `"ModifiedIndex":${node.createdIndex},"ExpireTime":"0001-01-01T00:00:00Z",` +
    `"Value":${goString(node.value)},"Children":${children}}`
  );
}

function quoteAll(texts: readonly string[]): string {
  return `[${texts.map(goString).join(',')}]`;
}
