import { ClusterServices } from './cluster-services.js';
import { Scrub } from './corruption/index.js';
import { MemberLeases } from './leases/index.js';
import { Logins } from './logins.js';
import type { MemberCore } from './member-core.js';
import { Publisher } from './membership/publisher.js';
import { requestTimeoutMs, type ServerOptions } from './options.js';
import type { Replica } from './replica.js';
import { RevisionTimes } from './revision-times.js';
import { settleRootPassword } from './root-password/initial.js';
import { answerResets } from './root-password/reset.js';
import { SpaceAlarm } from './space-alarm.js';
import { TenantQuotas } from './tenant-quotas/index.js';

interface Identity {
  readonly memberId: bigint;
  readonly clusterId: bigint;
}

/** Everything of a member that works on top of its replica, and the order in which it starts. */
export class MemberServices {
  readonly leases: MemberLeases;
  readonly space: SpaceAlarm;
  readonly cluster: ClusterServices;
  readonly publisher: Publisher;
  readonly logins: Logins;
  readonly revisionTimes: RevisionTimes;
  readonly tenantQuotas: TenantQuotas;
  readonly scrub: Scrub;
  /** See `KvorumServer.ready`. */
  readonly ready: Promise<void>;
  readonly #options: ServerOptions;
  readonly #core: MemberCore;

  constructor(options: ServerOptions, { memberId, clusterId }: Identity, core: MemberCore) {
    const { name, advertiseClientUrls: clientUrls } = options;
    this.#options = options;
    this.#core = core;
    this.leases = new MemberLeases(
      {
        electionTimeoutMs: options.electionTicks * options.tickMs,
        requestTimeoutMs: requestTimeoutMs(options),
        checkpoints: options.leaseCheckpoints,
      },
      core,
    );
    this.space = new SpaceAlarm(memberId, core);
    this.cluster = new ClusterServices(options, memberId, core);
    this.publisher = new Publisher({ memberId, clusterId, name, clientUrls }, core);
    this.logins = new Logins(options, core);
    this.revisionTimes = new RevisionTimes(core);
    this.tenantQuotas = new TenantQuotas(core);
    this.scrub = new Scrub(options.scrubIntervalMs ?? 0, core);
    this.ready = new Promise((resolve) => void this.#tellWhenReady(resolve));
  }

  start(replica: Pick<Replica, 'start'>): void {
    // 1. Those who must not miss an applied entry or a change of the leader.
    this.leases.start();
    this.cluster.start();
    this.space.update();
    // 2. Raft, and those who propose to it.
    replica.start();
    this.publisher.start();
    this.revisionTimes.start();
    this.scrub.start();
    void answerResets(this.#options.dataDir, this.#core);
    // 3. Once the member has caught up, so that old entries do not count as new alarms or writes.
    void this.ready.then(() => {
      this.space.caughtUp();
      if (!this.#core.scope.isClosed) this.tenantQuotas.start();
    });
  }

  async #tellWhenReady(tell: () => void): Promise<void> {
    await this.cluster.arrived;
    await this.publisher.published;
    await this.cluster.versions.decidedIfAlone();
    await settleRootPassword(this.#options, this.#core);
    // A stop ends the check, too.
    if (!this.#core.scope.isClosed) tell();
  }
}
