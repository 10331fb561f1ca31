import type { IncomingHttpHeaders } from 'node:http';
import { formatLabel, parseLabel, type TimelineLabel } from '../base/timeline.js';
import { formatNodeId, type NodeId } from '../raft/index.js';
import type { Call, PeerSettings } from './options.js';
import { parsePeerUrl } from './peer-url.js';
import { compareMinor, parseVersion, type SemanticVersion } from './semantic-version.js';

/** The lowest version that is compatible with this member. */
const MIN_CLUSTER_VERSION = '3.0.0';
const LOWEST_VERSION: SemanticVersion = { major: 3, minor: 0 };
/** The assumed version of a member that does not report one. */
const FALLBACK_VERSION = '2.0.0';

/** The bodies of responses with status 412. */
const INCOMPATIBLE_VERSION = 'incompatible version';
const CLUSTER_ID_MISMATCH = 'cluster ID mismatch';

/**
 * A stream's reader sets this header to ask for feedback. etcd does not, so it gets no message that it
 * does not know.
 */
export const FEEDBACK_HEADER = 'x-kvorum-feedback';
/** The number by which feedback names a request. */
export const REQUEST_NUMBER_HEADER = 'x-kvorum-request';

/** The headers with which this member identifies itself to others. */
export function introduction(
  settings: PeerSettings,
  label?: TimelineLabel,
): Record<string, string> {
  return {
    ...labelHeader(label),
    'X-Server-From': formatNodeId(settings.memberId),
    'X-Server-Version': settings.version,
    'X-Min-Cluster-Version': MIN_CLUSTER_VERSION,
    'X-Etcd-Cluster-ID': formatNodeId(settings.clusterId),
    'X-PeerURLs': settings.peerUrls.join(','),
  };
}

export const labelHeader = (label: TimelineLabel | undefined): Record<string, string> =>
  label ? { 'X-Kvorum-Timeline': formatLabel(label) } : {};

/** Undefined if an etcd has sent the headers. */
export const timelineHeaderOf = (headers: IncomingHttpHeaders): TimelineLabel | undefined =>
  parseLabel(headerText(headers, 'x-kvorum-timeline'));

/** The value of a header; empty if it is missing. `name` must be in lower case. */
export function headerText(headers: IncomingHttpHeaders, name: string): string {
  const value = headers[name];
  return (Array.isArray(value) ? value[0] : value) ?? '';
}

/** Parses a hexadecimal id in a path or header; undefined if it is invalid. */
export function parseId(text: string): NodeId | undefined {
  if (!/^[0-9a-fA-F]{1,32}$/.test(text)) return undefined;
  const id = BigInt(`0x${text}`);
  return id >> 64n === 0n ? id : undefined;
}

/**
 * Returns why a request with these headers is refused; undefined if it is accepted. An invalid version is
 * treated like one that is too low.
 */
export function incompatibility(
  headers: IncomingHttpHeaders,
  settings: PeerSettings,
): typeof INCOMPATIBLE_VERSION | typeof CLUSTER_ID_MISMATCH | undefined {
  const server = parseVersion(headerText(headers, 'x-server-version') || FALLBACK_VERSION);
  const minimum = parseVersion(headerText(headers, 'x-min-cluster-version') || FALLBACK_VERSION);
  const own = parseVersion(settings.version);
  if (server === undefined || minimum === undefined || own === undefined) {
    return INCOMPATIBLE_VERSION;
  }
  if (compareMinor(server, LOWEST_VERSION) < 0 || compareMinor(minimum, own) > 0) {
    return INCOMPATIBLE_VERSION;
  }
  const clusterId = headerText(headers, 'x-etcd-cluster-id');
  return clusterId === formatNodeId(settings.clusterId) ? undefined : CLUSTER_ID_MISMATCH;
}

/**
 * Whether the member that sent these response headers supports streams. For minor versions lower than this
 * member's, the version must be a known release; higher ones are assumed to be compatible.
 */
export function supportsStreams(headers: IncomingHttpHeaders, settings: PeerSettings): boolean {
  const remote = parseVersion(headerText(headers, 'x-server-version') || FALLBACK_VERSION);
  const own = parseVersion(settings.version);
  if (remote === undefined || own === undefined) return false;
  if (compareMinor(remote, own) >= 0 || remote.major === 3) return true;
  return remote.major === 2 && remote.minor >= 1 && remote.minor <= 3;
}

/** Reads the headers of {@link introduction}; undefined if they are missing. */
export function callOf(headers: IncomingHttpHeaders): Call | undefined {
  const [clusterId, from, to] = ['x-etcd-cluster-id', 'x-server-from', 'x-raft-to'].map((name) =>
    parseId(headerText(headers, name)),
  );
  if (clusterId === undefined || from === undefined) return undefined;
  const peerUrls = headerText(headers, 'x-peerurls').split(',').filter(isPeerUrl);
  const timeline = timelineHeaderOf(headers);
  const host = headerText(headers, 'host');
  return { clusterId, from, peerUrls, to, host, ...(timeline && { timeline }) };
}

function isPeerUrl(text: string): boolean {
  try {
    parsePeerUrl(text);
    return true;
  } catch {
    return false;
  }
}
