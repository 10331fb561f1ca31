import { errorText } from '../../../base/errors.js';
import type { Logger } from '../../../base/logger.js';
import type { Random } from '../../../base/random.js';
import type { Scope } from '../../../base/scope.js';
import { type Cluster, formatId, type Member, newLineage } from '../../../membership/index.js';
import type { ClusterQueries, WitnessReport } from '../../../peer/index.js';
import type { NodeId, RaftView } from '../../../raft/index.js';
import type { MembershipChanges } from '../../membership/index.js';
import type { Witness } from './witness.js';

const CHECK_INTERVAL_MS = 1000;

export interface WitnessSwitchDependencies {
  readonly scope: Scope;
  readonly random: Random;
  readonly logger: Logger;
  readonly cluster: Pick<Cluster, 'witness' | 'votingMembers' | 'membersExcept'>;
  readonly node: Pick<RaftView, 'isLeader' | 'committedIndex' | 'matchIndex' | 'isReplicating'>;
  readonly queries: Pick<ClusterQueries, 'fact'>;
  readonly membership: Pick<MembershipChanges, 'setWitness'>;
  /** Undefined without `--witness-url`. */
  readonly witness:
    | Pick<Witness, 'obstacle' | 'partner' | 'needsEpoch' | 'began' | 'lineage'>
    | undefined;
}

/**
 * Why the cluster cannot have a witness, or else what the other voter reports about its witness.
 */
interface Survey {
  readonly obstacle?: string;
  readonly partner?: WitnessReport;
}

/**
 * The leader switches the witness on when both voters have one, and off when one has none. Each
 * switch is an entry in the Raft log. A switch stops a member from going on alone, so the leader
 * proposes it only while both are healthy.
 */
export class WitnessSwitch {
  readonly #localId: NodeId;
  readonly #dependencies: WitnessSwitchDependencies;
  #isStarted = false;

  constructor(localId: NodeId, dependencies: WitnessSwitchDependencies) {
    this.#localId = localId;
    this.#dependencies = dependencies;
  }

  /** Call it again when this member becomes the leader: without a witness it has no other work. */
  start(): void {
    const { scope, witness } = this.#dependencies;
    if (this.#isStarted || (witness === undefined && !this.#isOn)) return;
    this.#isStarted = true;
    const logger = this.#dependencies.logger.child('server/witness');
    scope.every(CHECK_INTERVAL_MS, () =>
      this.#check().catch((error: unknown) =>
        logger.debug('the witness is not switched now', { error: errorText(error) }),
      ),
    );
  }

  get #isOn(): boolean {
    return (this.#dependencies.cluster.witness?.epoch ?? 0) !== 0;
  }

  async #check(): Promise<void> {
    const { cluster, node, membership, random, witness } = this.#dependencies;
    if (witness === undefined && !(this.#isOn && node.isLeader)) return;
    const { committedIndex } = node;
    const { obstacle, partner } = await this.#survey();
    if (witness !== undefined) {
      witness.obstacle = obstacle;
      witness.partner = partner;
    }
    if (this.#dependencies.scope.isClosed || !this.#isOnBoth(committedIndex)) return;
    if (obstacle !== undefined) {
      if (this.#isOn) await membership.setWitness(cluster.witness?.lineage ?? '', false);
    } else if (witness?.needsEpoch === true) {
      const lineage = witness.lineage || newLineage(random);
      witness.began(await membership.setWitness(lineage, true));
    }
  }

  /** Whether this member leads, and the other voter has the log up to `index`. */
  #isOnBoth(index: number): boolean {
    const { cluster, node } = this.#dependencies;
    const has = ({ id }: Member): boolean =>
      node.isReplicating(id) && (node.matchIndex(id) ?? 0) >= index;
    return cluster.votingMembers().every(has);
  }

  /** @throws if a voter does not answer */
  async #survey(): Promise<Survey> {
    const { cluster, witness } = this.#dependencies;
    if (witness === undefined) return { obstacle: 'this member runs without --witness-url' };
    const { length } = cluster.votingMembers();
    if (length !== 2) {
      return { obstacle: `a witness is for two voters, and this cluster has ${length}` };
    }
    const all = await Promise.all(
      cluster.membersExcept(this.#localId).map((each) => this.#ask(each)),
    );
    return all.find(({ obstacle }) => obstacle) ?? all.find(({ partner }) => partner) ?? {};
  }

  async #ask({ id, name, peerUrls, isLearner }: Member): Promise<Survey> {
    const { queries } = this.#dependencies;
    const answer = queries.fact(peerUrls, 'witness');
    // A learner that is down is asked when it is back.
    const report = await (isLearner ? answer.catch(() => null) : answer);
    const member = `the member ${name === '' ? formatId(id) : name}`;
    if (report === undefined) {
      return { obstacle: `${member} is an etcd, or a kvorum that knows no witness` };
    }
    if (isLearner) return {};
    if (report === null) return { obstacle: `${member} runs without --witness-url` };
    return { partner: report };
  }
}
