import { descendsFrom } from '../base/timeline.js';
import { isRefusal } from '../peer/index.js';
import type { InitialMember } from '../server/options.js';
import { initialClusterOf } from '../server/state/initial-cluster.js';
import { ClusterSearch } from './cluster-search.js';
import type { Start } from './context.js';
import { NOTHING, type PeerFacts, type Surroundings } from './facts.js';
import { findClusterWithout } from './former-member.js';
import { type Identified, identify } from './identity.js';
import type { Inspected } from './inspect.js';
import { findByUrls } from './join.js';
import { lacksEntry } from './landmarks.js';
import { askAboutMove, askForOriginal, checkInPlace, finderOf } from './new-addresses.js';
import { timelineOf } from './own-timeline.js';
import { isAt } from './peer-timelines.js';
import { isAskedToForce, isBeyondSize, mayReplaceItself } from './plan.js';
import { isRemovedBy } from './stop-reasons.js';

/**
 * Asks peers, backup and witness, but only the questions that the plan for this directory needs.
 */
export class Survey {
  readonly #directory: Inspected;
  readonly #start: Start;
  readonly #search: ClusterSearch;
  #known = NOTHING;
  #reachableSurveys = 0;

  constructor(directory: Inspected, start: Start) {
    this.#directory = directory;
    this.#start = start;
    this.#search = new ClusterSearch(start);
  }

  async take(): Promise<Surroundings> {
    const directory = this.#directory;
    const { flags, progress } = this.#start;
    if (directory.kind === 'whole' && flags.isNumbered) {
      // Keep the first answer: a cluster that was behind may pass our revision with other writes.
      if (this.#known.clusterWithout === '')
        this.#learn({ clusterWithout: await this.#askIfLeft(directory) });
      if (this.#known.clusterWithout !== '') return this.#known;
    }
    if (directory.kind === 'whole' && directory.address?.flag === 'move')
      return await this.#askAboutMove(directory);
    if (directory.kind === 'whole') return await this.#askWithData(directory);
    if (flags.listProblem) return NOTHING;
    if (directory.kind === 'broken-log' && mayReplaceItself(flags)) {
      return { ...NOTHING, isReplaceable: await this.#askForQuorum() };
    }
    if (directory.kind === 'blank' && !progress.failures.rejoin && !isBeyondSize(flags))
      this.#known = await this.#search.take();
    return this.#known;
  }

  async #askWithData(directory: Inspected & { kind: 'whole' }): Promise<Surroundings> {
    const start = this.#start;
    const { address, otherVoters } = directory;
    const voters = isAskedToForce(directory, start.flags) ? otherVoters : [];
    const isElsewhere = address?.flag === 'none' && address.members.length > 1;
    const [peers, isCopy, isInPlace] = await Promise.all([
      this.#askVoters(voters, directory),
      isElsewhere && askForOriginal(directory, start),
      isElsewhere && checkInPlace(address, start),
    ]);
    const isAnyUnreachable = peers.some(({ isUnreachable }) => isUnreachable);
    this.#reachableSurveys = isAnyUnreachable ? 0 : this.#reachableSurveys + 1;
    return { ...NOTHING, peers, isCopy, isInPlace, reachableSurveys: this.#reachableSurveys };
  }

  async #askAboutMove(directory: Inspected & { kind: 'whole' }): Promise<Surroundings> {
    const move = await askAboutMove(directory, this.#start);
    const find = finderOf(move?.answers ?? [], directory);
    const peers = directory.otherVoters.map((voter): PeerFacts => {
      const { reply = 'silent', problem = '' } = find(voter) ?? {};
      return {
        ...voter,
        namedBy: 'log',
        stage: reply === 'silent' ? 'silent' : 'running',
        origin: '',
        problem,
        // It may run at its old address.
        isUnreachable: reply === 'silent',
      };
    });
    return { ...NOTHING, move, peers };
  }

  async #askIfLeft(
    directory: Inspected & { kind: 'whole' },
  ): Promise<Surroundings['clusterWithout']> {
    // A single voter may have acknowledged writes that no other member has, so its data is never
    // set aside.
    if (directory.isVoter && directory.otherVoters.length === 0) return '';
    const stage = directory.isRemoved || directory.outdatedBy ? 'excluded' : 'starting';
    const revision = await findClusterWithout(directory, stage, this.#start);
    if (revision === undefined) return '';
    return revision < directory.state.store.revision ? 'older' : 'as-new';
  }

  #learn(facts: Partial<Surroundings>): void {
    this.#known = { ...this.#known, ...facts };
  }

  /**
   * Asks the other voters. One on another timeline counts as silent, because it cannot be part of
   * this member's quorum.
   */
  async #askVoters(
    voters: readonly InitialMember[],
    data: Inspected & { kind: 'whole' },
  ): Promise<PeerFacts[]> {
    const { queries, options } = this.#start;
    const unreachable = new Set<InitialMember>();
    const answers = await Promise.all(
      voters.map((voter) =>
        Promise.any(voter.peerUrls.map((url) => identify(url, data, queries))).catch(
          ({ errors }: AggregateError) => {
            if (!errors.every(isRefusal)) unreachable.add(voter);
            return undefined;
          },
        ),
      ),
    );
    const own = timelineOf(data);
    // A restore with another token is only a copy.
    const isOurRestore = ({ relation, standing: { timeline } }: Identified): boolean =>
      timeline?.kind === 'restore' &&
      timeline.token === (own?.token || options.initialClusterToken) &&
      (relation === 'other-timeline'
        ? timeline.id !== own?.id && !descendsFrom(own, timeline.id)
        : descendsFrom(timeline, own?.id ?? ''));
    // A leader's answer has more evidence than a follower's. If the leader is on another timeline,
    // so are the members that have a leader now.
    const isLedAway = answers.some(
      (answer) => answer?.relation === 'other-timeline' && answer.standing.history?.leads,
    );
    return voters.map((voter, at): PeerFacts => {
      const answer = answers[at];
      const hasLeader = answer?.standing.history?.leader === 'now';
      const isAlive = answer?.relation === 'same' && !(isLedAway && hasLeader);
      const isRestore = hasLeader && isAt(answer, voter.peerUrls) && isOurRestore(answer);
      const request = answer?.standing.landmarks?.findLast(
        ({ checksum }) => checksum !== undefined,
      );
      return {
        ...voter,
        namedBy: 'log',
        stage: isAlive ? 'running' : 'silent',
        origin: '',
        problem: '',
        isAhead: isRestore || (isAlive && lacksEntry(data, request)),
        isUnreachable: unreachable.has(voter),
        isHeldBack: answer?.standing.history?.isHeldBack === true,
        hasTakenOver: isRestore || (hasLeader && isRemovedBy(answer, data)),
      };
    });
  }

  async #askForQuorum(): Promise<boolean> {
    const { options, flags, queries } = this.#start;
    const confirms = async (url: string): Promise<boolean> => {
      // The member answers this request only after a quorum has confirmed it, so the next answer is
      // current.
      await queries.isDowngradeEnabled(url);
      const { clusterId, members } = await queries.members(url);
      if (!flags.isExisting && clusterId !== initialClusterOf(options).clusterId) return false;
      // If this member never served in that cluster, its directory may have data that the cluster
      // lacks.
      const own = await findByUrls(members, options.advertisePeerUrls, queries);
      if (own === undefined || own.clientUrls.length === 0) return false;
      // With these flags a voter would come back as a learner, and stay one.
      return own.isLearner || !(options.learnerReads && flags.isExisting);
    };
    const others = options.initialMembers.filter(({ name }) => name !== options.name);
    for (const url of others.flatMap(({ peerUrls }) => peerUrls)) {
      if (await confirms(url).catch(() => false)) return true;
    }
    return false;
  }
}
