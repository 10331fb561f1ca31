/** etcd 3.4 and 3.5 keep the keys of their v2 API in the `.snap` file and the WAL, where kvorum would drop them. */
import type { Clock } from '../../base/clock.js';
import { shellLine } from '../../base/shell-line.js';
import type { ClusterQueries, ListedCluster } from '../../peer/index.js';
import { decodeLegacyRequest, type LegacyRequest } from '../../proto/legacy-request.js';
import { EntryType } from '../../raft/index.js';
import { BootstrapError } from '../../server/errors.js';
import { decodeMetadata } from '../../server/replication/log-metadata.js';
import { supports } from '../../server/state/releases.js';
import { decodeV2Members, decodeV2Nodes, type V2Node } from '../../storage/snap/index.js';
import { newestSnapshotEntry, readLog, walExists } from '../../storage/wal/index.js';
import { MigrationRefusedError } from './errors.js';
import { readDatabaseFacts } from './etcd-database.js';
import type { DataOfEtcd, SourceDependencies } from './source.js';

/** The directory of the store that clients see as `/`. */
const CLIENTS = '/1';
/** The message stays one readable line. */
const NAMED_KEYS = 5;
/** A client URL may be out of a peer's reach. */
const ASK = { timeoutMs: 3000, maxAnswerBytes: 64 << 20 };

/** @throws MigrationRefusedError if that etcd has v2 keys; the errors of reading its files */
export async function refuseV2Keys(
  { etcdDatabase, walDirectory }: DataOfEtcd,
  { disk, snapshotter, clock }: SourceDependencies & { readonly clock: Clock },
): Promise<void> {
  const { clusterVersion, members } = await readDatabaseFacts(disk, etcdDatabase);
  if (supports(clusterVersion, 'onlyV3Keys') || !(await walExists(disk, walDirectory))) return;
  const start = await newestSnapshotEntry(disk, walDirectory);
  const file = start.index === 0 ? undefined : await snapshotter.loadNewest([start]);
  const stored = file?.data ?? Buffer.alloc(0);
  const nodes = decodeV2Nodes(stored);
  const { entries, metadata } = await readLog(disk, walDirectory, start);
  const { memberId } = decodeMetadata(metadata);
  for (const { type, index, data } of entries) {
    const request = type === EntryType.normal ? decodeLegacyRequest(data) : undefined;
    if (request === undefined || !`${request.path}/`.startsWith(`${CLIENTS}/`)) continue;
    // etcd numbers such a key by a counter of its store.
    const path = request.method === 'POST' ? `${request.path}/${index}` : request.path;
    apply({ ...request, path }, nodes);
  }
  for (const [path, { expiresUnixMs }] of nodes) {
    if (expiresUnixMs > 0 && expiresUnixMs <= clock.unixMs()) remove(path, nodes);
  }
  const keys = [...nodes].flatMap(([path, { value }]) =>
    value === undefined ? [] : [path.slice(CLIENTS.length)],
  );
  if (keys.length === 0) return;
  const own = [...decodeV2Members(stored), ...members].filter(({ id }) => id === memberId);
  const url = own.flatMap(({ clientUrls }) => clientUrls).at(-1) ?? 'http://localhost:2379';
  const first = 'Nothing was changed: start that etcd again, with --enable-v2.';
  throw new MigrationRefusedError(refusalOf(keys, url, first));
}

/**
 * A member that joins never stores these keys, and as the leader it would send snapshots without them.
 * @throws BootstrapError if a member of the cluster shows some
 */
export async function refuseServedV2Keys(
  cluster: ListedCluster & { readonly clusterVersion?: string | undefined },
  queries: Pick<ClusterQueries, 'exchange'>,
): Promise<void> {
  if (supports(cluster.clusterVersion, 'onlyV3Keys') !== false) return;
  const ask = async (url: string): Promise<{ url: string; keys: string[] }> => {
    const request = { ...ASK, method: 'GET', path: '/v2/keys/?recursive=true' } as const;
    const { headers, body } = await queries.exchange(url, request);
    const isOwn = headers['x-etcd-cluster-id'] === cluster.clusterId.toString(16);
    return { url, keys: isOwn ? keysBelow(JSON.parse(body.toString()).node) : [] };
  };
  const urls = cluster.members.flatMap(({ clientUrls }) => clientUrls);
  for (const answer of await Promise.allSettled(urls.map(ask))) {
    if (answer.status === 'rejected' || answer.value.keys.length === 0) continue;
    const { keys, url } = answer.value;
    throw new BootstrapError(refusalOf(keys, url, 'Start etcd in place of this member.'));
  }
}

/** As the v2 API answers. */
interface ServedNode {
  readonly key: string;
  readonly dir?: boolean;
  readonly nodes?: readonly ServedNode[];
}

const keysBelow = ({ key, dir, nodes = [] }: ServedNode): string[] =>
  dir ? nodes.flatMap(keysBelow) : [key];

/** A condition on an index cannot be checked here, so such a request never counts as a deletion. */
function apply(request: LegacyRequest, nodes: Map<string, V2Node>): void {
  const { method, path, value, isDirectory, previousValue, needsIndex, expiresUnixMs } = request;
  const node = nodes.get(path);
  if (previousValue !== '' && node?.value !== previousValue) return;
  if (method === 'DELETE' && !needsIndex) {
    if (request.isRecursive) remove(path, nodes);
    else if (node?.value !== undefined) nodes.delete(path);
  } else if (method === 'PUT' || method === 'POST') {
    if (node === undefined ? request.needsKey || needsIndex : request.needsKey === false) return;
    const kept = request.isRefresh ? node?.value : value;
    nodes.set(path, { value: isDirectory ? undefined : kept, expiresUnixMs });
  }
}

function remove(path: string, nodes: Map<string, V2Node>): void {
  const isKey = nodes.get(path)?.value !== undefined;
  nodes.delete(path);
  if (isKey) return;
  for (const other of nodes.keys()) if (other.startsWith(`${path}/`)) nodes.delete(other);
}

/** The advice uses curl, because the `etcdctl` on the machine may be kvorum's already. */
function refusalOf(keys: readonly string[], clientUrl: string, firstStep: string): string {
  const named = keys.toSorted().slice(0, NAMED_KEYS).join(', ');
  const more = keys.length > NAMED_KEYS ? ` and ${keys.length - NAMED_KEYS} more` : '';
  const tops = [...new Set(keys.map((key) => key.split('/')[1] ?? ''))].sort();
  const urls = tops.map((top) => `${clientUrl}/v2/keys/${encodeURIComponent(top)}`);
  // The log hides the query of a URL, so it is an option.
  const words = ['-G', '-d', 'recursive=true', ...urls];
  return (
    `etcd has keys of the v2 API, which kvorum would lose: ${named}${more}. ${firstStep} ` +
    `To keep them, move their clients to the v3 API (to read them, run: ${shellLine('curl', ...words)}). ` +
    `After that, or to give them up, run: ${shellLine('curl', '-X', 'DELETE', ...words)}`
  );
}
