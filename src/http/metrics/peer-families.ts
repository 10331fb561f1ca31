import type { Clock } from '../../base/clock.js';
import { exponentialBounds, Histogram } from '../../base/metrics.js';
import { formatId } from '../../membership/index.js';
import type { KvorumServer } from '../../server/index.js';
import { counters, type Family, gauges, histograms, type Sample } from './family.js';

const ROUND_TRIP_BOUNDS = exponentialBounds(0.0001, 2, 16);
/** How often etcd records the round-trip times to other members. */
const ROUND_TRIP_INTERVAL_MS = 30_000;

/** Round-trip times to the other members, recorded every 30 seconds. */
export class PeerRoundTrips {
  readonly #byMember = new Map<bigint, Histogram>();
  readonly #server: Pick<KvorumServer, 'peerStatistics'>;

  constructor(server: Pick<KvorumServer, 'peerStatistics'>, clock: Clock) {
    this.#server = server;
    clock.setInterval(() => this.#note(), ROUND_TRIP_INTERVAL_MS);
  }

  /** etcd has its first samples a few seconds after the start. */
  byMember(): ReadonlyMap<bigint, Histogram> {
    if (this.#byMember.size === 0) this.#note();
    return this.#byMember;
  }

  #note(): void {
    const peers = this.#server.peerStatistics;
    for (const id of this.#byMember.keys()) if (!peers.has(id)) this.#byMember.delete(id);
    for (const [id, { roundTripMs }] of peers) {
      if (roundTripMs === undefined) continue;
      const histogram = this.#byMember.get(id) ?? new Histogram(ROUND_TRIP_BOUNDS);
      histogram.observe(roundTripMs / 1000);
      this.#byMember.set(id, histogram);
    }
  }
}

/** Metrics of the snapshots sent to members that lag behind, and received from the leader. */
export function snapshotFamilies(server: KvorumServer): Family[] {
  return [
    ...directionFamilies('send', 'To', 'sent to', () => server.raft.peers.sentSnapshots.byMember),
    ...directionFamilies(
      'receive',
      'From',
      'received from',
      () => server.raft.peers.receivedSnapshots.byMember,
    ),
  ];
}

type Traffic = KvorumServer['raft']['peers']['sentSnapshots']['byMember'];

function directionFamilies(
  verb: 'send' | 'receive',
  label: 'To' | 'From',
  words: string,
  traffic: () => Traffic,
): Family[] {
  const name = `etcd_network_snapshot_${verb}`;
  type Counts = Traffic extends ReadonlyMap<bigint, infer Value> ? Value : never;
  const perMember = (value: (counts: Counts) => number) => (): readonly Sample[] =>
    [...traffic()].map(([id, counts]) => ({
      labels: { [label]: formatId(id) },
      value: value(counts),
    }));
  return [
    counters(
      `${name}_success`,
      `Number of snapshots ${words} other members.`,
      perMember(({ succeeded }) => succeeded),
    ),
    counters(
      `${name}_failures`,
      `Number of snapshots that could not be ${words} other members.`,
      perMember(({ failed }) => failed),
    ),
    gauges(
      `${name}_inflights_total`,
      `Number of snapshots that are being ${words} other members.`,
      perMember(({ inFlight }) => inFlight),
    ),
    histograms(
      `${name}_total_duration_seconds`,
      `Duration of snapshots ${words} other members.`,
      () =>
        [...traffic()].map(([id, { durations }]) => ({
          labels: { [label]: formatId(id) },
          histogram: durations,
        })),
    ),
  ];
}

/** Metrics of the connections to other members. */
export function peerFamilies(server: KvorumServer, roundTrips: PeerRoundTrips): Family[] {
  return [
    ...connectionFamilies(server),
    ...trafficFamilies(server),
    histograms(
      'etcd_network_peer_round_trip_time_seconds',
      'Round-trip time of probes to other members.',
      () =>
        [...roundTrips.byMember()].map(([id, histogram]) => ({
          labels: { To: formatId(id) },
          histogram,
        })),
    ),
  ];
}

/** Which members there are, and which of them are reachable and up to date. */
function connectionFamilies(server: KvorumServer): Family[] {
  const Local = formatId(server.memberId);
  return [
    gauges('etcd_network_known_peers', 'Members of the cluster, with the value 1 for each.', () =>
      server.cluster
        .members()
        .map(({ id }) => ({ labels: { Local, Remote: formatId(id) }, value: 1 })),
    ),
    gauges('etcd_network_active_peers', 'Other members; 1 if reachable.', () =>
      [...server.peerStatistics].map(([id, { activeSinceMs }]) => ({
        labels: { Local, Remote: formatId(id) },
        value: Number(activeSinceMs !== undefined),
      })),
    ),
    // etcd does not publish this value.
    gauges(
      'kvorum_network_peer_lag_entries',
      'Number of log entries that other members lack; only known to the leader.',
      () =>
        [...server.peerStatistics.keys()].flatMap((id) => {
          const value = server.lagOf(id);
          return value === undefined ? [] : [{ labels: { Local, Remote: formatId(id) }, value }];
        }),
    ),
    counters(
      'etcd_network_disconnected_peers_total',
      'Number of lost connections to other members.',
      () =>
        [...server.peerStatistics].map(([id, { disconnects }]) => ({
          labels: { Local, Remote: formatId(id) },
          value: disconnects,
        })),
    ),
  ];
}

/** What is sent to each member, and received from it. */
function trafficFamilies(server: KvorumServer): Family[] {
  type Peer = typeof server.peerStatistics extends ReadonlyMap<bigint, infer Value> ? Value : never;
  const perPeer = (label: 'To' | 'From', value: (peer: Peer) => number) => (): readonly Sample[] =>
    [...server.peerStatistics].map(([id, peer]) => ({
      labels: { [label]: formatId(id) },
      value: value(peer),
    }));
  return [
    counters(
      'etcd_network_peer_sent_bytes_total',
      'Bytes sent to other members.',
      perPeer('To', (peer) => peer.sentBytes),
    ),
    counters(
      'etcd_network_peer_received_bytes_total',
      'Bytes received from other members.',
      perPeer('From', (peer) => peer.receivedBytes),
    ),
    counters(
      'etcd_network_peer_sent_failures_total',
      'Number of messages to other members that could not be sent.',
      perPeer('To', (peer) => peer.sentFailures),
    ),
    counters(
      'etcd_network_peer_received_failures_total',
      'Number of messages from other members that were refused.',
      perPeer('From', (peer) => peer.receivedFailures),
    ),
  ];
}
