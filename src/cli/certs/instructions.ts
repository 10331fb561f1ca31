/** The commands that use new certificates. */
import { isIP, isIPv6 } from 'node:net';
import { join, resolve, sep } from 'node:path';
import { shellLine } from '../../base/shell-line.js';
import { filesOf } from './files.js';
import { type Holder, MEMBER_COMMON_NAME } from './holders.js';

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
/** Between the ports of members that share an address. */
const PORT_STEP = 10;

/** Where a member is reached. Its client port is the one below its peer port. */
interface Place {
  readonly name: string;
  readonly host: string;
  readonly peerPort: number;
}

export interface Setting {
  /** Of the certificates. */
  readonly directory: string;
  /** What starts kvorum, quoted for a shell. */
  readonly program: string;
}

const urlOf = (host: string, port: number): string =>
  `https://${isIPv6(host) ? `[${host}]` : host}:${port}`;
const peerUrlOf = ({ host, peerPort }: Place): string => urlOf(host, peerPort);
const clientUrlOf = ({ host, peerPort }: Place): string => urlOf(host, peerPort - 1);

/** What the directory had before this run. Whether those members have ever run is not known here. */
export interface Before {
  /** The members that had a certificate. */
  readonly earlier: readonly string[];
  /** The paths of the certificates that have been replaced. */
  readonly renewed: readonly string[];
}

/** Paragraphs with the next steps. A cluster is created only if no member is added or changed: a second one would split the data. */
export function instructions(
  setting: Setting,
  holders: readonly Holder[],
  { earlier, renewed }: Before,
): string[] {
  const { directory } = setting;
  const places = placesOf(holders);
  const added = places.filter(({ name }) => !earlier.includes(name));
  const changed = places.filter(({ name }) => renewed.includes(filesOf(directory, name).certFile));
  const namesAll = earlier.every((old) => places.some(({ name }) => name === old));
  const isRepeated = added.length + changed.length === 0;
  const cluster = earlier.length === 0 || (isRepeated && namesAll) ? places : [];
  const caveats = earlier.length === 0 || !namesAll ? [] : [isRepeated ? IF_IT_RUNS : IF_NONE_RAN];
  return [
    ...changed.map(({ name }) => forRenewed(filesOf(directory, name).certFile)),
    ...caveats,
    ...(isRepeated ? places : added).map((place) => forMember(setting, place, cluster)),
    ...holders
      .filter(({ kind }) => kind !== 'member')
      .map(({ name }) => forClient(directory, name, cluster)),
  ];
}

const IF_IT_RUNS =
  'The commands below create a new cluster. If one of these members has run already, name only the members to add.\n';
const IF_NONE_RAN =
  'If no member has run yet, run this command again: it then prints how to create the cluster.\n';

/** Windows takes slashes too, and the member that gets these paths may run on Linux. */
const portableLine = (...words: readonly string[]): string =>
  shellLine(...words.map((word) => word.replaceAll(sep, '/')));

const forRenewed = (certFile: string): string =>
  `Copy ${portableLine(certFile)} to its member, which needs no restart. To move members, see "New addresses" in docs/cluster.md.\n`;

const isLoopback = (host: string): boolean => /^(?:localhost|::1|127\.[\d.]+)$/.test(host);

/** Whether members at these hosts need different ports. */
function shareSockets(one: string, other: string): boolean {
  if (one === other) return true;
  // Only members on the same machine can dial one on loopback.
  if (!isLoopback(one) && !isLoopback(other)) return false;
  const loopbackOf = (host: string): string[] => {
    if (host === 'localhost') return ['127.0.0.1', '::1'];
    return isLoopback(host) ? [host] : ['127.0.0.1'];
  };
  return loopbackOf(one).some((address) => loopbackOf(other).includes(address));
}

function placesOf(holders: readonly Holder[]): Place[] {
  const places: Place[] = [];
  for (const { name, hosts, port = PEER_PORT } of holders) {
    const [host] = hosts;
    if (host === undefined) continue;
    // A pasted URL may also be one for clients: 2379, 12379, 22379.
    let peerPort = port % 10_000 === CLIENT_PORT ? port + 1 : port;
    const isTaken = (other: Place): boolean =>
      shareSockets(other.host, host) && Math.abs(other.peerPort - peerPort) < 2;
    while (places.some(isTaken)) peerPort += PORT_STEP;
    places.push({ name, host, peerPort });
  }
  return places;
}

function forMember(
  { directory, program }: Setting,
  place: Place,
  cluster: readonly Place[],
): string {
  const { name, host, peerPort } = place;
  const { caFile, certFile, keyFile } = filesOf(directory, name);
  // A member cannot listen on a DNS name.
  const own = host === 'localhost' || isIP(host) !== 0 ? host : '0.0.0.0';
  const coversLoopback = /^(?:localhost|::1|0\.0\.0\.0|127\..*)$/.test(own);
  const forClients = coversLoopback ? [own] : [own, '127.0.0.1'];
  const flags = [
    [`--listen-client-urls=${forClients.map((address) => urlOf(address, peerPort - 1))}`],
    [`--advertise-client-urls=${clientUrlOf(place)}`, `--listen-peer-urls=${urlOf(own, peerPort)}`],
    [`--cert-file=${certFile}`, `--key-file=${keyFile}`],
    [`--trusted-ca-file=${caFile}`, '--client-cert-auth'],
    [`--peer-cert-file=${certFile}`, `--peer-key-file=${keyFile}`],
    [`--peer-trusted-ca-file=${caFile}`, '--peer-client-cert-auth'],
    [`--peer-cert-allowed-cn=${MEMBER_COMMON_NAME}`, '--auto-compaction-retention=24h'],
  ];
  const copy = `Copy ${portableLine(join(directory, name))} to the same path on ${host}`;
  const start = (lines: readonly string[][]): string =>
    `  ${program} ${lines.map((words) => portableLine(...words)).join(' \\\n    ')}\n`;
  if (cluster.length > 0) {
    const identity = [
      [`--name=${name}`, `--initial-advertise-peer-urls=${peerUrlOf(place)}`],
      [`--initial-cluster=${cluster.map((member) => `${member.name}=${peerUrlOf(member)}`)}`],
    ];
    return `${copy}, and run there:\n${start([...identity, ...flags])}`;
  }
  // `member add` prints the identity as variables, which no flag may repeat.
  return [
    `To add ${name} to the cluster, run:`,
    `  ${program} ${shellLine('member', 'add', name, '--learner', `--peer-urls=${peerUrlOf(place)}`)}`,
    `${copy}, export the variables that \`member add\` has printed, and run there:`,
    `${start(flags)}Add the other flags that the members have, such as --backup-url; theirs count where these differ.`,
    `Then give it a vote with \`${program} member promote <id> --wait\`.\n`,
  ].join('\n');
}

function forClient(directory: string, name: string, cluster: readonly Place[]): string {
  // Variables outlast a change of the working directory.
  const { caFile, certFile, keyFile } = filesOf(resolve(directory), name);
  const endpoints = cluster.length === 0 ? [] : [`ETCDCTL_ENDPOINTS=${cluster.map(clientUrlOf)}`];
  const variables = [
    ...endpoints,
    `ETCDCTL_CACERT=${caFile}`,
    `ETCDCTL_CERT=${certFile}`,
    `ETCDCTL_KEY=${keyFile}`,
  ];
  const lines = variables.map((variable) => `  export ${shellLine(variable)}\n`);
  return `To connect as ${name}:\n${lines.join('')}`;
}
