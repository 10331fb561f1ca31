/** Where the named members run, whether they create a cluster or join one, and the files of their settings. */
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { unquoted } from '../../base/unquoted.js';
import { hasCode } from '../../storage/disk.js';
import {
  FIRST_SETTINGS,
  isLoopback,
  ownVariables,
  pathsInPlace,
  readSettings,
  SERVICE_PATHS,
  SETTINGS_FILE,
  settingsText,
  tlsVariables,
} from './settings.js';
import type { Subject } from './subjects.js';
import type { FileWrite } from './writes.js';

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
/** The distance between the ports of members that share an address. */
const PORT_STEP = 10;

/** Where a member is reached. Its client port is the one below its peer port. */
export interface Place {
  readonly name: string;
  readonly host: string;
  readonly peerPort: number;
}

const urlOf = (host: string, port: number): string =>
  `https://${isIPv6(host) ? `[${host}]` : host}:${port}`;
export const peerUrlOf = ({ host, peerPort }: Place): string => urlOf(host, peerPort);
export const clientUrlOf = ({ host, peerPort }: Place): string => urlOf(host, peerPort - 1);

export const settingsFileOf = (directory: string, name: string): string =>
  join(directory, name, SETTINGS_FILE);

const hasOwnMachine = (place: Place, all: readonly Place[]): boolean =>
  !isLoopback(place.host) && all.every((other) => other === place || other.host !== place.host);

/** Another member's file may have got secrets, and with them another owner. It then tells nothing. */
function linesOf(directory: string, name: string): readonly string[] {
  try {
    return readSettings(settingsFileOf(directory, name))?.lines ?? [];
  } catch (error) {
    if (hasCode(error, 'EACCES')) return [];
    throw error;
  }
}

/** Whether the settings of an earlier member have another peer port on the host of `place`. */
function hasNeighbour(directory: string, place: Place, earlier: readonly string[]): boolean {
  const own = `ETCD_INITIAL_ADVERTISE_PEER_URLS=${peerUrlOf(place)}`;
  const onHost = own.replace(/\d+$/, '');
  return earlier
    .flatMap((name) => linesOf(directory, name))
    .some((line) => line.startsWith(onHost) && line !== own);
}

/** What the directory had before this run. */
export interface Before {
  /** The members that had a certificate. Whether they have ever run is not known here. */
  readonly earlier: readonly string[];
  /** The members whose certificate this run has replaced. */
  readonly renewed: readonly string[];
}

export interface Members {
  /** All members of a new cluster, or none. */
  readonly initial: readonly Place[];
  readonly joining: readonly Place[];
  /** Those that get the service's paths, because no other member is known on their machine. */
  readonly alone: readonly Place[];
  readonly renewed: readonly Place[];
  /**
   * Set if the command line names all members that have a certificate, so that it may mean a new cluster or an
   * existing one. The value is the meaning that was not chosen.
   */
  readonly doubt: 'may-have-run' | 'may-be-new' | undefined;
}

/**
 * Decides which members create a cluster, join one, or only get a new certificate. If the directory has
 * members already, a cluster is created only if none is added or changed: a second cluster would split the
 * data.
 */
export function sortMembers(
  directory: string,
  subjects: readonly Subject[],
  { earlier, renewed }: Before,
): Members {
  const places = placesOf(subjects);
  const alone = places.filter((place) => hasOwnMachine(place, places));
  const asNew = { initial: places, joining: [], alone, renewed: [] };
  if (earlier.length === 0) return { ...asNew, doubt: undefined };
  const added = places.filter(({ name }) => !earlier.includes(name));
  const changed = places.filter(({ name }) => renewed.includes(name));
  const isRepeated = added.length + changed.length === 0;
  const hasJoined = (name: string): boolean =>
    readSettings(settingsFileOf(directory, name))?.lines.includes(JOINS) === true;
  const mayBeNew = earlier.every(
    (old) => places.some(({ name }) => name === old) && !hasJoined(old),
  );
  if (isRepeated && mayBeNew) return { ...asNew, doubt: 'may-have-run' };
  const joining = isRepeated ? places : added;
  return {
    initial: [],
    joining,
    alone: joining.filter(
      (place) => hasOwnMachine(place, joining) && !hasNeighbour(directory, place, earlier),
    ),
    renewed: changed,
    doubt: mayBeNew ? 'may-be-new' : undefined,
  };
}

const JOINS = 'ETCD_INITIAL_CLUSTER_STATE=existing';

/** Whether members at these hosts need different ports. */
function shareSockets(one: string, other: string): boolean {
  if (one === other) return true;
  // If either host is loopback, both members run on one machine, or they could not dial each other.
  if (!isLoopback(one) && !isLoopback(other)) return false;
  const loopbackOf = (host: string): string[] => {
    if (host === 'localhost') return ['127.0.0.1', '::1'];
    return isLoopback(host) ? [host] : ['127.0.0.1'];
  };
  return loopbackOf(one).some((address) => loopbackOf(other).includes(address));
}

function placesOf(subjects: readonly Subject[]): Place[] {
  const places: Place[] = [];
  for (const { name, hosts, port = PEER_PORT } of subjects) {
    const [host] = hosts;
    if (host === undefined) continue;
    // The operator may have pasted a client URL (port 2379, 12379, 22379). The peer port is then the next one.
    let peerPort = port % 10_000 === CLIENT_PORT ? port + 1 : port;
    const isTaken = (other: Place): boolean =>
      shareSockets(other.host, host) && Math.abs(other.peerPort - peerPort) < 2;
    while (places.some(isTaken)) peerPort += PORT_STEP;
    places.push({ name, host, peerPort });
  }
  return places;
}

/** What happens to the files of settings. */
export interface SettingsPlan {
  readonly writes: FileWrite[];
  /** One line for each file. */
  readonly outcomes: string[];
  readonly warnings: string[];
}

/** Plans the settings files of a new cluster's members. A file that was edited stays as it is. */
export function planSettings(directory: string, initial: readonly Place[]): SettingsPlan {
  const plan: SettingsPlan = { writes: [], outcomes: [], warnings: [] };
  const cluster = initial.map((place) => `${place.name}=${peerUrlOf(place)}`);
  for (const place of initial) {
    const path = settingsFileOf(directory, place.name);
    const old = readSettings(path);
    if (old?.isEdited) {
      plan.outcomes.push(`Kept ${path}, which has been edited`);
      if (!listsCluster(old.lines, cluster)) {
        plan.warnings.push(
          `${path} lists other members. A new cluster needs ${CLUSTER}${cluster} in every file`,
        );
      }
      continue;
    }
    const { name } = place;
    const paths = hasOwnMachine(place, initial)
      ? SERVICE_PATHS
      : pathsInPlace(name, join(directory, name), join(directory, '..'));
    const urls = { peerUrls: [peerUrlOf(place)], clientUrl: clientUrlOf(place) };
    const text = settingsText({
      ...ownVariables({ name, ...urls, cluster }, paths.dataDirectory),
      ...tlsVariables('ETCD_', paths.tlsDirectory),
      ...tlsVariables('ETCD_PEER_', paths.tlsDirectory),
      ...FIRST_SETTINGS,
    });
    const isSame = old?.lines.join('\n') === text;
    if (!isSame || old?.isOpen) plan.writes.push({ path, text, isKey: false, isPrivate: true });
    plan.outcomes.push(`${old === undefined ? 'Created' : isSame ? 'Kept' : 'Rewrote'} ${path}`);
  }
  return plan;
}

const CLUSTER = 'ETCD_INITIAL_CLUSTER=';

function listsCluster(lines: readonly string[], cluster: readonly string[]): boolean {
  const listed = lines.findLast((line) => line.startsWith(CLUSTER))?.slice(CLUSTER.length) ?? '';
  return unquoted(listed).split(',').sort().join() === cluster.toSorted().join();
}
