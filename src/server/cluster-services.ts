import { layoutOf } from '../base/layout.js';
import { type AutoCompactor, createAutoCompactor } from './auto-compaction/index.js';
import {
  CorruptionChecker,
  CorruptionMonitor,
  PeerHashes,
  StateCheck,
} from './corruption/index.js';
import type { MemberCore } from './member-core.js';
import {
  ClusterSize,
  Leadership,
  MembershipChanges,
  Mover,
  PreferredLeader,
  PromotionForwarder,
  Replacements,
} from './membership/index.js';
import { requestTimeoutMs, type ServerOptions } from './options.js';
import { StateDonor } from './snapshots/state-donor.js';
import { Downgrades, VersionMonitor } from './version/index.js';
import { Witness, WitnessSwitch } from './witness/index.js';

/**
 * The member's services for the whole cluster: membership, leadership, cluster version, and checks for
 * corruption.
 */
export class ClusterServices {
  readonly membership: MembershipChanges;
  readonly replacements: Replacements;
  readonly leadership: Leadership;
  readonly versions: VersionMonitor;
  readonly downgrades: Downgrades;
  readonly corruption: CorruptionChecker;
  readonly stateCheck: StateCheck;
  readonly donor: StateDonor;
  readonly witness: Witness | undefined;
  /** Resolves when no move to new addresses is under way. */
  readonly arrived: Promise<void>;
  readonly #mover: Mover;
  #tellArrival: () => void = () => {};
  #hasArrived = false;
  readonly #witnessSwitch: WitnessSwitch;
  readonly #corruptionMonitor: CorruptionMonitor;
  readonly forwarder: PromotionForwarder;
  readonly #preferredLeader: PreferredLeader;
  readonly #autoCompactor: AutoCompactor | undefined;

  constructor(options: ServerOptions, localId: bigint, core: MemberCore) {
    const { tickMs, electionTicks, strictReconfigCheck, downgradeCheckTimeMs } = options;
    const timeoutMs = requestTimeoutMs(options);
    this.forwarder = new PromotionForwarder(core);
    const electionTimeoutMs = electionTicks * tickMs;
    this.leadership = new Leadership({ localId, tickMs, electionTimeoutMs, timeoutMs }, core);
    this.#preferredLeader = new PreferredLeader(
      { localId, priority: options.leaderPriority, electionTimeoutMs },
      { ...core, leadership: this.leadership },
    );
    this.membership = new MembershipChanges(
      { localId, strictReconfigCheck, timeoutMs },
      { ...core, forwarder: this.forwarder, leadership: this.leadership },
    );
    this.#mover = new Mover(localId, { ...core, membership: this.membership });
    this.arrived = new Promise((resolve) => {
      this.#tellArrival = resolve;
    });
    const { autoReplace: isEnabled = false, initialMembers, firstMembers } = options;
    const { sizeFile, sizeAskedFile } = layoutOf(options.dataDir);
    const size =
      firstMembers &&
      new ClusterSize(
        { localId, firstMembers, sizeFile, sizeAskedFile },
        { ...core, membership: this.membership },
      );
    // Founders are voters, even if all members share one configuration with --learner-reads.
    const staysLearner = options.learnerReads && options.initialClusterState === 'existing';
    this.replacements = new Replacements(
      { localId, isEnabled, staysLearner, initialMembers },
      { ...core, membership: this.membership, size },
    );
    const { witnessPlace: place } = core;
    this.witness = place && new Witness({ localId, tickMs }, { ...core, place });
    this.#witnessSwitch = new WitnessSwitch(localId, {
      ...core,
      ...{ membership: this.membership, witness: this.witness },
    });
    this.versions = new VersionMonitor({ localId, downgradeCheckTimeMs }, core);
    this.downgrades = new Downgrades(core);
    this.#autoCompactor = createAutoCompactor(options.autoCompaction, core);
    const peerHashes = new PeerHashes({ localId }, core);
    this.corruption = new CorruptionChecker({ memberId: localId }, { ...core, peerHashes });
    const { stateCheckIntervalMs: intervalMs = 0 } = options;
    this.stateCheck = new StateCheck({ memberId: localId, intervalMs }, { ...core, peerHashes });
    this.donor = new StateDonor(localId, { ...core, logger: core.logger.child('server/repair') });
    this.#corruptionMonitor = new CorruptionMonitor(options, { ...core, checker: this.corruption });
  }

  start(): void {
    this.#preferredLeader.start();
    this.replacements.start();
    this.#mover.run(() => {
      this.#hasArrived = true;
      this.witness?.start();
      this.#witnessSwitch.start();
      this.#tellArrival();
    });
    this.versions.start();
    this.#autoCompactor?.start();
    this.#corruptionMonitor.start();
    this.stateCheck.start();
  }

  /** This member has applied the first entry of its own term. */
  becameLeader(): void {
    this.versions.check();
    if (this.#hasArrived) this.#witnessSwitch.start();
  }
}
