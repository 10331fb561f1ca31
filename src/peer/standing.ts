import type { IncomingHttpHeaders } from 'node:http';
import { stringList } from '../base/go/json.js';
import { parseTimeline, type Timeline } from '../base/timeline.js';
import { PeerRequestError } from './errors.js';
import { callOf, headerText, labelHeader, parseId } from './headers.js';
import { integerField, objectFields } from './json.js';
import type { Call } from './options.js';

const STAGES = ['blank', 'prepared', 'founded', 'running'] as const;
const LEADER_STATES = ['now', 'earlier', 'never'] as const;

/** A member's answer to `/kvorum/standing`: the cluster and the timeline that it belongs to. */
export interface Standing {
  readonly clusterId: bigint;
  /**
   * - `blank`: it has no data.
   * - `prepared`: it has no data, and is ready to bootstrap from the initial state `origin`.
   * - `founded`: its data begins with `origin`, and it knows of no leader yet.
   * - `running`: it knows that the cluster has had a leader, or has joined it.
   */
  readonly stage: (typeof STAGES)[number];
  /** Identifies the initial state of the cluster; '' if `blank`, or if `running` with entries. */
  readonly origin: string;
  /** Its `--cluster-size`, if that differs from its `--initial-cluster`. */
  readonly size?: number | undefined;
  /** Its `--new-addresses`. `isUnderWay` is false if its data already has its new address. */
  readonly move?: {
    readonly list: string;
    readonly memberId: bigint;
    readonly isUnderWay: boolean;
  };
  /** A random value, by which a starting member notices that it has dialed itself. */
  readonly caller?: string;
  /** Some of its committed entries, in their order. */
  readonly landmarks?: readonly CommittedEntry[];
  /** The timeline record that this member has committed; null if it has none. Undefined if it has no data. */
  readonly timeline?: Timeline | null;
  /** The ids of the timelines in this member's log entries that may not be committed yet. */
  readonly loggedTimelines?: readonly string[];
  /** It has no data, and its flags would bootstrap the cluster `clusterId`. */
  readonly founds?: boolean;
  /** Undefined while it starts. The name is fixed by the JSON; it does not mean the history of keys. */
  readonly history?: RunningReport;
}

export interface CommittedEntry {
  readonly index: number;
  readonly term: number;
  /** The CRC-32C of the entry's data. Set only for the last request and for the entry that was asked for. */
  readonly checksum?: number;
}

/** What only a running member can say about itself and the asker. */
export interface RunningReport {
  /** The revision at which a restore began this timeline; 0 if it began empty. */
  readonly restoredRevision: number;
  /** The URLs that it advertises. A cached DNS answer may have led to another member. */
  readonly peerUrls: readonly string[];
  /** Whether it has a leader, or has had one. */
  readonly leader: (typeof LEADER_STATES)[number];
  /** If it is the leader itself: its term, and the index of its last entry. */
  readonly leads?: CommittedEntry;
  readonly hasRemovedAsker: boolean;
  /** Its applied index, if the asking member has not served up to that index; otherwise 0. */
  readonly askerUnusedIndex: number;
  /** It does not campaign, because another member has committed entries that it lacks. */
  readonly isHeldBack: boolean;
  /** `kvorum resize` has asked for more members than it was started with. */
  readonly isGrown?: boolean;
}

/** What a member with data adds to the question. It is sent in headers, which an etcd ignores. */
export interface StandingQuestion {
  /** Identifies the asking member. A member without data treats this like any other {@link Call}. */
  readonly asker?: Pick<Call, 'clusterId' | 'from' | 'peerUrls' | 'timeline'> | undefined;
  /** The asker's last committed request, whose checksum it wants to compare. */
  readonly index?: number | undefined;
}

export function questionHeaders({ asker, index }: StandingQuestion): Record<string, string> {
  return {
    ...(asker && {
      'X-Etcd-Cluster-ID': asker.clusterId.toString(16),
      'X-Server-From': asker.from.toString(16),
      'X-PeerURLs': asker.peerUrls.join(),
      ...labelHeader(asker.timeline),
    }),
    ...(index !== undefined && { 'X-Kvorum-Entry': String(index) }),
  };
}

export function questionOf(headers: IncomingHttpHeaders): StandingQuestion {
  const digits = headerText(headers, 'x-kvorum-entry');
  return {
    asker: callOf(headers),
    index: /^[1-9]\d{0,14}$/.test(digits) ? Number(digits) : undefined,
  };
}

export function encodeStanding({ clusterId, move, ...rest }: Standing): string {
  const told = move && { ...move, memberId: move.memberId.toString(16) };
  return JSON.stringify({ cluster: clusterId.toString(16), ...rest, move: told });
}

/** @throws PeerRequestError */
export function decodeStanding(fields: ReadonlyMap<string, unknown>): Standing {
  const clusterId = parseId(String(fields.get('cluster')));
  const stage = STAGES.find((known) => known === fields.get('stage'));
  const origin = fields.get('origin');
  if (clusterId === undefined || stage === undefined || typeof origin !== 'string') {
    throw new PeerRequestError('the response is not the standing of a member');
  }
  const caller = fields.get('caller');
  const size = fields.get('size');
  const landmarks = fields.get('landmarks');
  return {
    clusterId,
    stage,
    origin,
    ...(typeof size === 'number' && { size }),
    ...(typeof caller === 'string' && { caller }),
    ...decodeMove(objectFields(fields.get('move') ?? {})),
    ...(Array.isArray(landmarks) && { landmarks: landmarks.map(decodeEntry) }),
    ...(fields.has('timeline') && {
      timeline: parseTimeline(fields.get('timeline')) ?? null,
      loggedTimelines: stringList(fields.get('loggedTimelines')),
    }),
    ...(fields.get('founds') === true && { founds: true }),
    ...(fields.has('history') && {
      history: decodeRunningReport(objectFields(fields.get('history'))),
    }),
  };
}

function decodeEntry(json: unknown): CommittedEntry {
  const fields = objectFields(json);
  return {
    index: integerField(fields, 'index'),
    term: integerField(fields, 'term'),
    ...(fields.has('checksum') && { checksum: integerField(fields, 'checksum') }),
  };
}

function decodeRunningReport(fields: ReadonlyMap<string, unknown>): RunningReport {
  return {
    restoredRevision: integerField(fields, 'restoredRevision'),
    peerUrls: stringList(fields.get('peerUrls')),
    leader: LEADER_STATES.find((state) => state === fields.get('leader')) ?? 'never',
    ...(fields.has('leads') && { leads: decodeEntry(fields.get('leads')) }),
    askerUnusedIndex: integerField(fields, 'askerUnusedIndex'),
    hasRemovedAsker: fields.get('hasRemovedAsker') === true,
    isHeldBack: fields.get('isHeldBack') === true,
    isGrown: fields.get('isGrown') === true,
  };
}

function decodeMove(fields: ReadonlyMap<string, unknown>): Pick<Standing, 'move'> {
  const list = fields.get('list');
  const memberId = parseId(String(fields.get('memberId')));
  if (typeof list !== 'string' || memberId === undefined) return {};
  return { move: { list, memberId, isUnderWay: fields.get('isUnderWay') === true } };
}
