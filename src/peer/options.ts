import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { TimelineLabel } from '../base/timeline.js';
import { SERVER_VERSION } from '../base/version.js';
import type { Message, NodeId } from '../raft/index.js';
import type { PeerConnector, PeerTls } from './connector.js';
import { DEFAULT_MAX_FRAME_BYTES } from './stream-codec.js';

export interface PeerTransportOptions {
  readonly memberId: NodeId;
  readonly clusterId: bigint;
  /** This member's peer URLs, which it sends to the others. */
  readonly peerUrls: readonly string[];
  /** Connecting may take this long plus one second. */
  readonly electionTimeoutMs: number;
  readonly tls?: PeerTls;
  /** The version that this member reports; default: the server's version. */
  readonly version?: string;
  /** Idle connections are closed after this time: 5 s, the same for all members. */
  readonly ioTimeoutMs?: number;
  /** Minimum interval between attempts to open the same stream: 100 ms. */
  readonly redialIntervalMs?: number;
  /** Interval between two probes of a peer: 4 s. */
  readonly probeIntervalMs?: number;
  /** A snapshot without progress is aborted after this time, by its sender only if the member is silent: 30 s. */
  readonly snapshotIdleTimeoutMs?: number;
  /** While a member stores a received snapshot, this is how often it is checked that it can be reached: 2 min. */
  readonly snapshotCheckIntervalMs?: number;
  /** Limit of messages that wait for a stream: 4096. */
  readonly streamQueueLength?: number;
  /** Limit of messages that wait to be posted: 64. */
  readonly pipelineQueueLength?: number;
  /** Size limit of a stream's frame and of a posted message: 512 MiB. */
  readonly maxFrameBytes?: number;
}

/** {@link PeerTransportOptions} with all defaults filled in. */
export type PeerSettings = Required<Omit<PeerTransportOptions, 'tls'>> & {
  readonly dialTimeoutMs: number;
};

export function toSettings(options: PeerTransportOptions): PeerSettings {
  return {
    memberId: options.memberId,
    clusterId: options.clusterId,
    peerUrls: options.peerUrls,
    electionTimeoutMs: options.electionTimeoutMs,
    dialTimeoutMs: 1000 + options.electionTimeoutMs,
    version: options.version ?? SERVER_VERSION,
    ioTimeoutMs: options.ioTimeoutMs ?? 5000,
    redialIntervalMs: options.redialIntervalMs ?? 100,
    probeIntervalMs: options.probeIntervalMs ?? 4000,
    snapshotIdleTimeoutMs: options.snapshotIdleTimeoutMs ?? 30_000,
    snapshotCheckIntervalMs: options.snapshotCheckIntervalMs ?? 120_000,
    streamQueueLength: options.streamQueueLength ?? 4096,
    pipelineQueueLength: options.pipelineQueueLength ?? 64,
    maxFrameBytes: options.maxFrameBytes ?? DEFAULT_MAX_FRAME_BYTES,
  };
}

/** Callbacks to the owner of the transport. They are never called during one of the owner's own calls. */
export interface PeerHandlers {
  /**
   * Receives the messages that have arrived since the last turn of the event loop. Appends are sorted by
   * index, because etcd 3.7.1 sends each batch in reverse order. Messages are well-formed and addressed to
   * this member, but their sender ids are not verified.
   */
  receive(messages: readonly Message[]): void;

  /**
   * Stores the database of a snapshot. Read `database` to its end; it throws if the sender aborts. If this
   * method rejects, it must have changed nothing; otherwise the message is passed to {@link receive}.
   */
  saveSnapshot(message: Message, database: AsyncIterable<Buffer>): Promise<void>;

  /** Whether the member with this id was removed from the cluster. Its requests are then refused, and it stops. */
  isRemoved(id: NodeId): boolean;

  /** What this member says about its timeline in each request, and in its response to a stream. */
  label?(): TimelineLabel | undefined;

  /**
   * What another member has said about its timeline, before its messages are received; undefined if
   * it is an etcd. `peerUrls` is empty if this member has dialed it.
   */
  introduced?(id: NodeId, label: TimelineLabel | undefined, peerUrls: readonly string[]): void;

  /** A request with another cluster id was refused. */
  calledByOther?(call: Call): void;

  /** A stream of this member is open again. It may come from another process, with another disk. */
  streamReopened?(id: NodeId): void;

  /** Messages to this member were lost. */
  reportUnreachable(id: NodeId): void;

  /** The machine of this member refuses connections, so no process is listening there. */
  connectionRefused?(id: NodeId): void;

  /** Reports whether this member has stored a snapshot. */
  reportSnapshot(id: NodeId, succeeded: boolean): void;

  /** The member with this id reports that this one was removed from the cluster. */
  removedFromCluster(id: NodeId): void;
}

export interface PeerTransportDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly handlers: PeerHandlers;
  /** Opens the connections; default: Node's own HTTP client. */
  readonly connector?: PeerConnector;
}

/** A snapshot to be sent. */
export interface OutgoingSnapshot {
  /** A message of type snapshot, with its metadata. */
  readonly message: Message;
  /** The database file. The pieces must be less than five seconds apart; each may overwrite the one before. */
  readonly database: AsyncIterable<Uint8Array>;
  /** It is a store's own files, not a bbolt file. They go to a path that only a kvorum has. */
  readonly areFiles?: boolean;
  /** Used in the log; undefined if unknown. */
  readonly sizeBytes?: number | undefined;
  /** Ends the transfer at once, with its reason as the error. */
  readonly signal?: AbortSignal | undefined;
  /** Called once when the database is no longer being read, with the error if it was not sent. */
  closed(error: Error | undefined): void;
}

/** A request in which a member of a cluster introduces itself. */
export interface Call {
  readonly clusterId: bigint;
  readonly from: NodeId;
  /** The caller's own; empty if it has just joined. */
  readonly peerUrls: readonly string[];
  /** The member of which it wants a stream. */
  readonly to: NodeId | undefined;
  /** The host and port that it has dialed. */
  readonly host: string;
  /** Undefined if it is an etcd. */
  readonly timeline?: TimelineLabel | undefined;
}
