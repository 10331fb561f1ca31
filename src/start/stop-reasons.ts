import { EMPTY_REVISION } from '../backup/index.js';
import { invariant } from '../base/invariant.js';
import { descendsFrom } from '../base/timeline.js';
import { formatId, type Member } from '../membership/index.js';
import type { NodeId } from '../raft/index.js';
import type { ServerOptions } from '../server/options.js';
import type { RaftDriver } from '../server/replication/raft-driver.js';
import type { Identified } from './identity.js';
import type { OwnData } from './landmarks.js';
import { hasData, timelineOf } from './own-timeline.js';
import type { KnownPeer, PeerTimelines } from './peer-timelines.js';
import { hasHadLeader } from './raft-log.js';

const UNWRITTEN = 'this data directory was emptied or restored while others had data';
const OLD_COPY = 'this data directory is a copy from before the others were added';

export interface StopReasonsDependencies {
  readonly known: PeerTimelines;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'term'>;
  /** Stops the member: without a text because it was removed, with one because its data is outdated. */
  readonly stop: (outdatedBy?: string) => void;
}

/**
 * Decides whether other members make this one stop. No reason reads a clock.
 *
 * 1. It was removed, also by a forced start.
 * 2. It is a cluster of one to which no client has written, or that is restored and has not served
 *    yet, and a cluster lists it.
 * 3. It is a cluster of one on an old copy of its disk, and a leader of its own timeline calls it.
 *
 * The other reasons in docs/emergencies.md are decided elsewhere: a numbered member has lost its
 * place (`former-member.ts`), the leader counts on entries that the log lacks (`raft/log/raft-log.ts`),
 * the initial corruption check fails, or a cluster with another id lists it (`late-calls.ts`).
 *
 * Stopping is never needed to keep two logs apart; `timeline-guard.ts` does that.
 */
export class StopReasons {
  readonly #options: ServerOptions;
  readonly #data: OwnData;
  readonly #dependencies: StopReasonsDependencies;

  constructor(options: ServerOptions, data: OwnData, dependencies: StopReasonsDependencies) {
    this.#options = options;
    this.#data = data;
    this.#dependencies = dependencies;
  }

  /** A member has refused a request as that of a removed member. That may concern only its own timeline. */
  removedBy(id: NodeId): void {
    const { known, stop } = this.#dependencies;
    const peer = known.of(id);
    const member = known.member(id);
    peer.removalClaim = { by: member };
    if (this.#hasOwnId(peer) || !hasData(this.#data) || !member) stop();
    else if (member.name) void known.askAll([peer]);
  }

  /** Reason 1. An added member has no name until it starts, and until then anything may answer at its address. */
  checkRemoval(peer: KnownPeer, answer: Identified, asked: Member | undefined): void {
    const isClaimed = Boolean(peer.removalClaim?.by?.name);
    if (asked?.name && isRemovedBy(answer, this.#data, isClaimed)) this.#dependencies.stop();
  }

  /** Reasons 2 and 3: this cluster of one has got a Raft message, so the sender's cluster lists it. */
  checkCall(caller: KnownPeer, isLeader: boolean): void {
    const { driver, stop } = this.#dependencies;
    const { log, state } = this.#data;
    invariant(state.cluster.memberCount <= 1, 'only a cluster of one stops for a call');
    const stopBecause = (cause: string): void =>
      stop(
        `this member is the only one in its data, but member ${formatId(caller.id)} takes it for one of its cluster: ${cause}`,
      );
    // Old members without a leader are what a restore is meant to replace.
    if (isLeader && hasData(this.#data) && !hasHadLeader(log)) stopBecause(UNWRITTEN);
    // Before an entry of its own term, the store may lack writes, or the entry that adds the caller.
    if (!driver.isLeader || state.backend.consistentTerm < driver.term) return;
    if (isUnwritten(state, this.#options)) stopBecause(UNWRITTEN);
    else if (isLeader && this.#hasOwnId(caller)) stopBecause(OLD_COPY);
  }

  #hasOwnId({ label }: KnownPeer): boolean {
    return Boolean(label?.id) && label?.id === timelineOf(this.#data)?.id;
  }
}

/** Whether the store has never had a key, and has no leases, users or roles of clients. */
export function isUnwritten(
  { store, lessor, auth }: OwnData['state'],
  { initialRootPasswordFile }: ServerOptions,
): boolean {
  const initialCount = initialRootPasswordFile ? 1 : 0;
  const hasAccounts = Math.max(auth.users().length, auth.roles().length) > initialCount;
  return store.revision === EMPTY_REVISION && lessor.size === 0 && !hasAccounts;
}

/**
 * Whether an answer shows that this member was removed. A restore or a forced start brings ids back
 * into use, so a removal must come from this timeline or a later one. Data that has had neither
 * also obeys any working cluster with its ids, as etcd does.
 *
 * An etcd does not say it in its answer, but refuses requests: `isClaimed`.
 */
export function isRemovedBy(
  { relation, standing: { history, timeline: theirs } }: Identified,
  data: OwnData,
  isClaimed = false,
): boolean {
  if (!(history?.hasRemovedAsker ?? isClaimed)) return false;
  if (relation !== 'other-timeline') return relation === 'same';
  const { id = '', kind = 'upgrade' } = timelineOf(data) ?? {};
  if (id !== '' && (theirs?.id === id || descendsFrom(theirs ?? undefined, id))) return true;
  // A restore that made no timeline id has left only its revision.
  const isRestored = ![0, history?.restoredRevision].includes(data.state.cluster.restoredRevision);
  return ['bootstrap', 'upgrade'].includes(kind) && !isRestored && history?.leader === 'now';
}
