import type { Clock } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import type { Scope } from '../../base/scope.js';
import type { Lessor } from '../../lease/index.js';
import type { Cluster } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';
import type { RaftView } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { OwnRequests } from '../own-requests.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import { AppliedWait } from './applied-wait.js';
import { LeadershipCheck } from './leadership-check.js';
import { LeaseCheckpoints } from './lease-checkpoints.js';
import { LeaseForwarding } from './lease-forwarding.js';
import { LeaseRequests } from './lease-requests.js';
import { PeerLeaseAnswers } from './peer-lease-answers.js';
import { PendingRevocations } from './pending-revocations.js';
import { PrimaryLeases } from './primary-leases.js';

export interface MemberLeasesOptions {
  readonly electionTimeoutMs: number;
  /** Time limit of a request: 5 s plus two election timeouts. */
  readonly requestTimeoutMs: number;
  /** The feature gate LeaseCheckpoint. */
  readonly checkpoints: boolean;
}

/** The parts of a member that this service uses. */
export interface MemberLeasesDependencies {
  readonly clock: Clock;
  readonly scope: Scope;
  readonly lessor: Lessor;
  readonly node: Pick<
    RaftView,
    'isLeader' | 'leader' | 'term' | 'committedIndex' | 'visibleIndex' | 'lastIndex' | 'entries'
  >;
  readonly backend: Pick<Backend, 'consistentIndex' | 'isEntryOpen'>;
  readonly cluster: Pick<Cluster, 'member'>;
  readonly reads: Pick<LinearizableReads, 'confirmedAtMs' | 'confirm' | 'wait'>;
  readonly queries: Pick<ClusterQueries, 'exchange'>;
  readonly requests: Pick<
    OwnRequests,
    'revokeLeases' | 'checkpointLeases' | 'clearLeaseCheckpoint'
  >;
}

/** All work on leases, except applying log entries. */
export class MemberLeases {
  /** Handles requests of clients. */
  readonly requests: LeaseRequests;
  /** Handles requests of other members. */
  readonly peerAnswers: PeerLeaseAnswers;
  readonly #appliedWait: AppliedWait;
  readonly #forwarding: LeaseForwarding;
  readonly #expiry: LeaseExpiry;
  readonly #checkpoints: LeaseCheckpoints | undefined;

  constructor(options: MemberLeasesOptions, dependencies: MemberLeasesDependencies) {
    const appliedWait = new AppliedWait(dependencies);
    const leadership = new LeadershipCheck(options, dependencies);
    const revocations = new PendingRevocations(dependencies);
    const primary = new PrimaryLeases({ ...dependencies, appliedWait, revocations, leadership });
    const forwarding = new LeaseForwarding(dependencies);
    this.#appliedWait = appliedWait;
    this.#forwarding = forwarding;
    this.requests = new LeaseRequests(
      { timeoutMs: options.requestTimeoutMs },
      { ...dependencies, primary, forwarding, leadership },
    );
    this.peerAnswers = new PeerLeaseAnswers({ primary });
    this.#expiry = new LeaseExpiry({ ...dependencies, leadership, revocations });
    this.#checkpoints = options.checkpoints
      ? new LeaseCheckpoints({ ...dependencies, leadership, revocations })
      : undefined;
  }

  start(): void {
    this.#expiry.start();
    this.#checkpoints?.start();
  }

  leaderChanged(): void {
    this.#forwarding.leaderChanged();
  }

  /** See {@link AppliedWait.applied}. */
  applied(): void {
    this.#appliedWait.applied();
  }
}

/** How often the leader checks for expired leases. */
const CHECK_INTERVAL_MS = knob('member-leases.CHECK_INTERVAL_MS', 500, [20, 100]);
/** Limit of leases revoked per check, so that a mass expiry does not block clients: 1,000 per second. */
const MAX_REVOKES_PER_CHECK = knob('member-leases.MAX_REVOKES_PER_CHECK', 500, [1, 2, 5]);
/** When to propose a revocation again that was lost, for example because the leader changed. */
const RETRY_MS = knob('member-leases.RETRY_MS', 3000, [1, 100]);

interface LeaseExpiryDependencies {
  readonly lessor: Lessor;
  readonly clock: Clock;
  readonly leadership: Pick<LeadershipCheck, 'ifConfirmed'>;
  readonly revocations: Pick<PendingRevocations, 'mayBeReplaced'>;
  readonly requests: Pick<OwnRequests, 'revokeLeases'>;
}

/**
 * Revokes expired leases. It runs on every member, but leases expire only on the leader. It first makes sure
 * that this member is still the leader, because clients may have renewed their leases with another one.
 */
class LeaseExpiry {
  readonly #dependencies: LeaseExpiryDependencies;

  constructor(dependencies: LeaseExpiryDependencies) {
    this.#dependencies = dependencies;
  }

  start(): void {
    const { clock, lessor, leadership } = this.#dependencies;
    clock.setInterval(() => {
      if (lessor.hasDue) leadership.ifConfirmed(() => this.#revokeExpired());
    }, CHECK_INTERVAL_MS.value);
  }

  #revokeExpired(): void {
    const { lessor, revocations, requests } = this.#dependencies;
    const expired = lessor
      .takeExpired(MAX_REVOKES_PER_CHECK.value, RETRY_MS.value)
      .filter((lease) => !revocations.mayBeReplaced(lease));
    if (expired.length > 0) requests.revokeLeases(expired.map(({ id }) => id));
  }
}
