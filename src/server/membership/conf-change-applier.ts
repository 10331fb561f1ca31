import { EtcdError, errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import {
  type Cluster,
  formatId,
  type Member,
  type MembershipChange,
} from '../../membership/index.js';
import { ConfChangeType as WireType } from '../../proto/generated/raftpb.js';
import {
  type ConfChange,
  ConfChangeType,
  type ConfState,
  decodeConfChange,
  EMPTY_BYTES,
  type Entry,
  EntryType,
  NO_NODE,
  type NodeId,
  type RawNode,
} from '../../raft/index.js';
import { isForcedRemoval } from '../state/log-membership.js';
import { MalformedConfChangeError, toMembershipChange } from './conf-changes.js';
import { learnerLimit } from './learner-limit.js';

/** Manages the connections with other members, like PeerTransport. */
export interface MemberConnections {
  addPeer(id: NodeId, urls: readonly string[]): void;
  updatePeer(id: NodeId, urls: readonly string[]): void;
  removePeer(id: NodeId): void;
}

export interface ConfChangeApplierOptions {
  readonly localId: NodeId;
}

export interface ConfChangeApplierDependencies {
  readonly node: Pick<RawNode, 'applyConfChange'>;
  readonly cluster: Cluster;
  readonly connections: MemberConnections;
  readonly logger: Logger;
  /** Writes the configuration in the same backend batch as the entry's index. */
  readonly saveConfState: (confState: ConfState) => void;
}

/** The result of a configuration change. */
export interface ConfChangeOutcome {
  /** The id for which the proposer waits; 0: none. */
  readonly changeId: bigint;
  /** The applied change; undefined if it was refused. */
  readonly change: MembershipChange | undefined;
  /** The error for the proposer if the change was refused; otherwise null. */
  readonly error: Error | null;
  readonly confState: ConfState;
  /** This member was removed and must stop soon. */
  readonly removedSelf: boolean;
  /** All members after the change, ordered by id. */
  readonly members: readonly Member[];
}

/**
 * Applies the configuration changes in the log. Each change is first checked against the membership at its
 * position in the log, with the same result on every member. Only then it is passed to Raft, the membership
 * and the connections. For a refused change, Raft receives a change without a node.
 */
export class ConfChangeApplier {
  readonly #options: ConfChangeApplierOptions;
  readonly #dependencies: ConfChangeApplierDependencies;
  #confState: ConfState;

  /** `start` is the configuration with which Raft was started. */
  constructor(
    options: ConfChangeApplierOptions,
    dependencies: ConfChangeApplierDependencies,
    start: ConfState,
  ) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#confState = start;
  }

  get confState(): ConfState {
    return this.#confState;
  }

  /** A snapshot has replaced the state. `confState` is its configuration, which Raft already uses. */
  restored(confState: ConfState): void {
    this.#confState = confState;
  }

  /**
   * Applies an entry of type `confChange` or `confChangeV2`. Each entry may be applied only once, because
   * Raft starts with the configuration stored in the backend. If this throws, the member must stop.
   * @throws ConfChangeDecodeError for an entry that no leader accepts, or ConfChangeError
   */
  apply(entry: Entry): ConfChangeOutcome {
    if (entry.type !== EntryType.confChange) {
      // No member proposes such changes, and etcd crashes on them. They do not describe the members, so the
      // only way to treat them equally everywhere is to ignore them.
      return this.#refuse(entry, 0n, new MalformedConfChangeError('a change of several members'));
    }
    const confChange = decodeConfChange(entry.data);
    let change: MembershipChange;
    try {
      change = this.#completed(toMembershipChange(confChange), entry);
      this.#dependencies.cluster.validate(change);
    } catch (error) {
      if (error instanceof EtcdError || error instanceof MalformedConfChangeError) {
        return this.#refuse(entry, confChange.id, error);
      }
      throw error;
    }
    this.#applyToRaft(confChange);
    this.#carryOut(change);
    this.#dependencies.logger.info('applied a configuration change through raft', {
      'local-member-id': formatId(this.#options.localId),
      'raft-conf-change': Object.entries(WireType).find(
        ([, type]) => type === confChange.type,
      )?.[0],
      'raft-conf-change-node-id': formatId(confChange.nodeId),
    });
    return this.#outcome(confChange.id, null, change);
  }

  #completed(change: MembershipChange, entry: Entry): MembershipChange {
    const { index, term } = entry;
    if (change.kind === 'remove' && isForcedRemoval(entry))
      return { ...change, forcedIndex: index };
    if (change.kind === 'move' || (change.kind === 'update' && change.clusterSize !== undefined))
      return { ...change, entry: { index, term } };
    if (change.kind === 'witness' && change.witness.epoch !== 0) {
      return { ...change, witness: { ...change.witness, epoch: index } };
    }
    // Only this server's entries contain the limit of learners.
    if (change.kind !== 'add' || change.maxLearners !== undefined) return change;
    return { ...change, maxLearners: learnerLimit(this.#dependencies.cluster) };
  }

  #applyToRaft(confChange: ConfChange): void {
    this.#confState = this.#dependencies.node.applyConfChange(confChange);
  }

  #refuse(entry: Entry, changeId: bigint, error: Error): ConfChangeOutcome {
    this.#dependencies.logger.error('Validation on configuration change failed', {
      index: entry.index,
      error: error.message,
    });
    const type = ConfChangeType.addNode;
    this.#applyToRaft({ id: changeId, type, nodeId: NO_NODE, context: EMPTY_BYTES });
    return this.#outcome(changeId, error, undefined);
  }

  #carryOut(change: MembershipChange): void {
    const { cluster, saveConfState } = this.#dependencies;
    saveConfState(this.#confState);
    cluster.apply(change);
  }

  /** Updates the connections after a change of the membership. */
  connect({ change }: ConfChangeOutcome): void {
    if (change === undefined) return;
    try {
      this.#connect(change);
    } catch (error) {
      // Other members accept this URL, but this member cannot use it. Continue without the
      // connection.
      this.#dependencies.logger.error('a member cannot be reached', { error: errorText(error) });
    }
  }

  #connect(change: MembershipChange): void {
    const { connections, cluster } = this.#dependencies;
    const { localId } = this.#options;
    // During a move, the address in the entry may be an old one.
    const urlsOf = (id: NodeId): readonly string[] => cluster.member(id)?.peerUrls ?? [];
    if (change.kind === 'add') {
      const { id } = change.member;
      if (id !== localId) connections.addPeer(id, urlsOf(id));
    } else if (change.kind === 'move') {
      for (const { id, peerUrls } of cluster.membersExcept(localId))
        connections.updatePeer(id, peerUrls);
    } else if (change.id !== localId) {
      if (change.kind === 'remove') connections.removePeer(change.id);
      else if (change.kind === 'update') connections.updatePeer(change.id, urlsOf(change.id));
    }
  }

  #removesSelf(change: MembershipChange): boolean {
    const { localId } = this.#options;
    if (change.kind !== 'remove' || change.id !== localId) return false;
    this.#dependencies.logger.warn(
      'the local member has been permanently removed from the cluster',
      { 'local-member-id': formatId(localId) },
    );
    return true;
  }

  #outcome(
    changeId: bigint,
    error: Error | null,
    change: MembershipChange | undefined,
  ): ConfChangeOutcome {
    const members = this.#dependencies.cluster.members();
    const removedSelf = change !== undefined && this.#removesSelf(change);
    return { changeId, change, error, confState: this.#confState, removedSelf, members };
  }
}
