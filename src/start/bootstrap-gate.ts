import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import { eventFields } from '../base/log-events.js';
import type { Logger } from '../base/logger.js';
import { Scope } from '../base/scope.js';
import { formatId } from '../membership/index.js';
import { ClusterQueries, type PeerNetwork, PeerRequestError } from '../peer/index.js';
import { BOOTSTRAP_TERM } from '../recovery/directory/initial-wal.js';
import { BootstrapError } from '../server/errors.js';
import type { InitialMember } from '../server/options.js';
import type { Identity } from '../server/state/initial-cluster.js';
import { EMPTY_ORIGIN } from './facts.js';
import { identify, isTokenOf, mayHaveToken } from './identity.js';
import { findByUrls, type JoinOptions } from './join.js';
import { hasPublished, notListedError, refuseIfUsed, usedIdError } from './used-id.js';

/**
 * Timeout of a request to another initial member. Over a slow network, a TLS handshake alone may
 * take seconds.
 */
const ASK_TIMEOUT_MS = 10_000;
const RETRY_MS = 100;
/** Once a majority has answered, wait this long for the rest. */
const STRAGGLERS_MS = 1000;
/** The others may be starting at the same time, so shorter waits are not logged. */
const REPORT_AFTER_MS = 3000;

/**
 * - `empty`, `restored`: it has bootstrapped from that state, and has had no leader.
 * - `has served`: it has data that an empty cluster must not replace.
 * - `admits`: a quorum confirms that this member has never served.
 */
type MemberAnswer = 'empty' | 'restored' | 'has served' | 'admits';

export interface BootstrapGateDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly network: Pick<PeerNetwork, 'createRequests' | 'addressOf'>;
  /** Stores that the cluster exists, for the next start. */
  readonly remember: () => Promise<void>;
}

/**
 * Decides when an initial member without data may take part in its cluster. Its disk may have been
 * replaced, and then its vote could elect a leader that lacks acknowledged writes. So it waits for
 * one of two things: a running cluster confirms that it has never served, or most initial members
 * answer and none knows of a leader.
 */
export class BootstrapGate {
  readonly #options: JoinOptions;
  readonly #identity: Identity;
  readonly #scope: Scope;
  readonly #logger: Logger;
  readonly #queries: ClusterQueries;
  readonly #reportAtMs: number;
  readonly #reported = new Set<string>();
  readonly #remember: () => Promise<void>;
  #remembered: Promise<void> | undefined;
  /**
   * The last answer of each initial member, by name. It stays valid if that member stops answering.
   */
  readonly #answers = new Map<string, MemberAnswer>();
  readonly #failures = new Map<string, string>();

  constructor(options: JoinOptions, identity: Identity, dependencies: BootstrapGateDependencies) {
    const { clock, logger, network } = dependencies;
    this.#options = options;
    this.#identity = identity;
    this.#scope = new Scope(clock);
    this.#logger = logger;
    this.#queries = new ClusterQueries({ timeoutMs: ASK_TIMEOUT_MS }, { clock, network });
    this.#scope.onClose(() => this.#queries.close());
    this.#reportAtMs = clock.nowMs() + REPORT_AFTER_MS;
    this.#remember = dependencies.remember;
  }

  /**
   * Resolves when this member may take part. The result is true if another initial member has
   * restored data, and so has to be the first leader. If the clock is a `Scope`, closing it ends
   * the wait.
   * @throws BootstrapError if the member has already served in this cluster, or was removed from it
   */
  async opened(): Promise<boolean> {
    using _scope = this.#scope;
    const { initialMembers, name } = this.#options;
    const others = initialMembers.filter((member) => member.name !== name);
    // Ask each member in a loop of its own, so that a silent one delays no other.
    await Promise.race(others.map((other) => this.#askUntilOpen(other, others)));
    return this.#count('restored') > 0 && this.#count('admits') === 0;
  }

  /** Why this member's last question to another one has failed; undefined if it was answered. */
  failureOf(name: string): string | undefined {
    return this.#failures.get(name) ?? (this.#answers.has(name) ? undefined : 'no answer yet');
  }

  /** Whether a member has answered that has data of this cluster. */
  get hasFoundData(): boolean {
    return this.#count('has served') > 0;
  }

  #count(answer: MemberAnswer): number {
    return [...this.#answers.values()].filter((each) => each === answer).length;
  }

  get #mayBootstrap(): boolean {
    const withoutLeader = 1 + this.#count('empty') + this.#count('restored');
    return (
      this.#count('has served') === 0 && 2 * withoutLeader > this.#options.initialMembers.length
    );
  }

  async #askUntilOpen(initialMember: InitialMember, all: readonly InitialMember[]): Promise<void> {
    for (;;) {
      await this.#ask(initialMember);
      if (this.#mayBootstrap && this.#count('admits') === 0) {
        // The majority may have lost their disks, and only answered sooner than the member that has
        // the data. Give that one a moment.
        const asked = Promise.all(all.map((other) => this.#ask(other)));
        await Promise.race([asked, this.#scope.sleep(STRAGGLERS_MS)]);
      }
      if (this.#mayBootstrap || this.#count('admits') > 0) return;
      await this.#scope.sleep(RETRY_MS);
    }
  }

  async #ask({ name, peerUrls }: InitialMember): Promise<void> {
    for (const url of peerUrls) {
      try {
        await this.#askAt(url, (answer) => {
          if (this.#answers.get(name) !== 'admits') this.#answers.set(name, answer);
        });
        this.#failures.delete(name);
        return;
      } catch (error) {
        if (error instanceof BootstrapError) throw error;
        this.#failures.set(name, errorText(error));
        this.#report(url, errorText(error));
      }
    }
  }

  async #askAt(url: string, note: (answer: MemberAnswer) => void): Promise<void> {
    const queries = this.#queries;
    const { memberId, clusterId } = this.#identity;
    const { relation, standing } = await identify(url, clusterId, queries);
    const { stage, origin, history, landmarks } = standing;
    if (relation === 'other-cluster') {
      // A survivor that was restored as a cluster of one has another id.
      const token = this.#options.initialClusterToken;
      const isStored = isTokenOf(standing.timeline, token);
      if (history?.restoredRevision && mayHaveToken(token, isStored, standing.clusterId, [history]))
        note('has served');
      throw new PeerRequestError(`it belongs to another cluster, ${formatId(standing.clusterId)}`);
    }
    if (stage === 'blank' || stage === 'prepared') throw new PeerRequestError('it has no data yet');
    if (stage === 'founded') return note(origin === EMPTY_ORIGIN ? 'empty' : 'restored');
    // Record this now. The requests below may take longer than the majority waits.
    if ((landmarks?.at(-1)?.term ?? 0) > BOOTSTRAP_TERM) note('has served');
    const { members } = await queries.members(url);
    if (!((await queries.hasHadLeader(url)) ?? members.some(hasPublished))) return note('empty');
    note('has served');
    this.#remembered ??= this.#remember();
    await this.#remembered;
    const own = members.find(({ id }) => id === memberId);
    if (own !== undefined && hasPublished(own)) throw usedIdError(own);
    // It may have been down for a while. After this request, it knows everything that was decided before.
    await confirmWithQuorum(url, queries);
    if (!(await refuseIfUsed(url, this.#identity, queries))) throw await this.#explainRemoval(url);
    note('admits');
  }

  async #explainRemoval(url: string): Promise<BootstrapError> {
    const { name, initialMembers } = this.#options;
    const own = initialMembers.find((each) => each.name === name) as InitialMember;
    const { members } = await this.#queries.members(url);
    const added = await findByUrls(members, own.peerUrls, this.#queries);
    if (added === undefined) return notListedError(own);
    if (hasPublished(added)) return usedIdError(added);
    return new BootstrapError(`${name} has been added with a new id: start it again, and it joins`);
  }

  #report(url: string, error: string): void {
    const isEarly = this.#scope.nowMs() < this.#reportAtMs;
    if (this.#scope.isClosed || isEarly || this.#reported.has(url + error)) return;
    this.#reported.add(url + error);
    // Without a sign of an earlier cluster, this is a normal first start.
    const advice = this.hasFoundData
      ? 'if they are lost for good, force one that has data as "kvorum status --cluster" there advises, and add this one'
      : 'start them with the same --initial-cluster';
    this.#logger.warn(
      `waiting for other members: this one has no data, and most of them must confirm that it has never served; ${advice}`,
      eventFields('waiting-for-members', { address: url, error }),
    );
  }
}

/** Sends a request that a member answers only after it has asked a quorum. Before 3.5, etcd has none. */
export async function confirmWithQuorum(url: string, queries: ClusterQueries): Promise<void> {
  try {
    await queries.isDowngradeEnabled(url);
  } catch (error) {
    if (!(error instanceof PeerRequestError) || error.status !== 404) throw error;
  }
}
