import { type AuthState, ROOT } from '../auth/index.js';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import {
  AlarmRequest,
  AlarmRequest_AlarmAction,
  AuthUserChangePasswordRequest,
  CompactionRequest,
  type LeaseCheckpoint,
  LeaseCheckpointRequest,
  LeaseRevokeRequest,
} from '../proto/generated/etcdserverpb.js';
import {
  ClusterVersionSetRequest,
  DowngradeInfoSetRequest,
} from '../proto/generated/membershippb.js';
import { RequestKind } from '../proto/internal-request.js';
import { promised } from '../storage/disk.js';
import type { Proposals } from './replication/proposals.js';
import { supports } from './state/releases.js';

export interface OwnRequestsDependencies {
  readonly proposals: Pick<Proposals, 'submit' | 'submitInBothForms' | 'proposeAsLeader'>;
  readonly auth: Pick<AuthState, 'ownRequester'>;
  readonly logger: Logger;
}

/**
 * Requests that a member itself sends to its cluster. Methods that return a promise resolve when the request
 * is applied. The others propose it only while this member is the leader, and report no result.
 */
export class OwnRequests {
  readonly #dependencies: OwnRequestsDependencies;
  readonly #logger: Logger;

  constructor(dependencies: OwnRequestsDependencies) {
    this.#dependencies = dependencies;
    this.#logger = dependencies.logger.child('server/own-requests');
  }

  compact(revision: number): Promise<void> {
    const body = CompactionRequest.encode({ revision, physical: false });
    return this.#submit(RequestKind.compaction, body);
  }

  setClusterVersion(ver: string): Promise<void> {
    const { proposals, auth } = this.#dependencies;
    const kind = RequestKind.clusterVersionSet;
    const body = ClusterVersionSetRequest.encode({ ver });
    if (supports(ver, 'clusterRequests') === true) return this.#submit(kind, body);
    return promised((settle) => proposals.submitInBothForms(kind, body, auth.ownRequester, settle));
  }

  /** Starts a downgrade of the cluster to a version, or cancels it. */
  setDowngrade(enabled: boolean, ver: string): Promise<void> {
    const body = DowngradeInfoSetRequest.encode({ enabled, ver });
    return this.#submit(RequestKind.downgradeInfoSet, body);
  }

  /**
   * Raises an alarm for a member; 0 means the whole cluster. Never rejects, because callers could not react
   * to an error.
   */
  async raiseAlarm(memberId: bigint, alarm: AlarmRequest['alarm']): Promise<void> {
    const action = AlarmRequest_AlarmAction.ACTIVATE;
    try {
      await this.#submit(RequestKind.alarm, AlarmRequest.encode({ action, memberId, alarm }));
    } catch (error) {
      this.#logger.warn('failed to raise an alarm', { alarm, error: errorText(error) });
    }
  }

  endAlarm(memberId: bigint, alarm: AlarmRequest['alarm']): Promise<void> {
    const action = AlarmRequest_AlarmAction.DEACTIVATE;
    return this.#submit(RequestKind.alarm, AlarmRequest.encode({ action, memberId, alarm }));
  }

  /** Revokes expired leases. */
  revokeLeases(ids: readonly bigint[]): void {
    const { proposals, auth } = this.#dependencies;
    const bodies = ids.map((id) => LeaseRevokeRequest.encode({ id }));
    proposals.proposeAsLeader(RequestKind.leaseRevoke, bodies, auth.ownRequester);
  }

  /** Writes the remaining time of leases to the log. */
  checkpointLeases(checkpoints: readonly LeaseCheckpoint[]): void {
    const { proposals, auth } = this.#dependencies;
    const body = LeaseCheckpointRequest.encode({ checkpoints: [...checkpoints] });
    proposals.proposeAsLeader(RequestKind.leaseCheckpoint, [body], auth.ownRequester);
  }

  /** Removes the checkpoint of a lease, so that the next leader gives it the full time. */
  clearLeaseCheckpoint(id: bigint): Promise<void> {
    const body = LeaseCheckpointRequest.encode({ checkpoints: [{ id, remainingTtl: 0 }] });
    return this.#submit(RequestKind.leaseCheckpoint, body);
  }

  setFirstRootPassword(hash: string): void {
    const { proposals, auth } = this.#dependencies;
    const body = rootPasswordChange(hash, '');
    proposals.proposeAsLeader(RequestKind.authUserChangePassword, [body], auth.ownRequester);
  }

  /** An etcd 3.4 ignores the hash, and without a `decoy` would set the empty password. */
  setRootPassword(hash: string, decoy: string): Promise<void> {
    return this.#submit(RequestKind.authUserChangePassword, rootPasswordChange(hash, decoy));
  }

  #submit(kind: RequestKind, body: Buffer): Promise<void> {
    const { proposals, auth } = this.#dependencies;
    return promised((settle) => proposals.submit(kind, body, auth.ownRequester, settle));
  }
}

function rootPasswordChange(hash: string, password: string): Buffer {
  const hashedPassword = Buffer.from(hash).toString('base64');
  return AuthUserChangePasswordRequest.encode({ name: ROOT, password, hashedPassword });
}
