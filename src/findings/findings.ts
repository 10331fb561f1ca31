import type { Logger } from '../base/logger.js';
import type { SharedSettings } from '../peer/index.js';
import type {
  ListedMember,
  OtherMember,
  Position,
  SeenMember,
} from '../proto/generated/kvorumpb.js';
import type { GuardedServer } from '../start/index.js';
import type { CertificateEnd, CertificateEnds } from '../transport/index.js';
import {
  type Finding,
  type FindingName,
  type Found,
  isNotice,
  listOf,
  withCauses,
} from './catalog.js';
import { ofClocks } from './clocks.js';
import { ClosedMembers } from './closed-members.js';
import { FreeSpace } from './free-space.js';
import { History } from './history.js';
import { Links } from './links.js';
import { OwnAddress } from './own-address.js';
import { CATCHING_UP, inServiceFor, judgeQuorum, positionOf, serviceCauseOf } from './quorum.js';
import { Releases } from './releases.js';
import {
  type BackupState,
  backupText,
  ofBackup,
  ofCertificates,
  ofFlags,
  ofLateCall,
  ofQuotas,
  ofStore,
} from './rules.js';
import { Settings } from './settings.js';
import { SAMPLE_INTERVAL_MS, Trends } from './trends.js';
import { UnusedRestores } from './unused-restores.js';

/**
 * The findings that are also logged. They cause harm only later, and nothing else in the member
 * would log them in time.
 */
const LOGGED: ReadonlySet<string> = new Set<FindingName>([
  'listed_elsewhere',
  'restore_unused',
  'peer_url_unknown',
  'certificate_expiring',
  'certificate_expired',
  'disk_low',
  'disk_full',
  'installation_changed',
]);

/**
 * The findings whose details anybody may see while the member starts. These details contain only
 * names, peer URLs and network errors.
 */
const OF_THE_START: ReadonlySet<string> = new Set<FindingName>([
  'starting',
  'waiting_for_members',
  'no_quorum',
  'members_down',
  'other_history',
]);

/** Measures something every few seconds. */
export interface Sampler {
  sample(): void | Promise<void>;
  readonly found: Found;
}

export interface Report {
  /** Such as "2 of 3 members; one more loss stops writes". */
  readonly verdict: string;
  readonly findings: Finding[];
  readonly notices: Finding[];
  readonly members: SeenMember[];
  /** Such as "up to date". */
  readonly backup: string;
  readonly position: Position;
}

export interface FindingsDependencies {
  readonly server: GuardedServer;
  readonly logger: Logger;
  readonly backup?: BackupState | undefined;
  readonly certificates?: readonly Pick<CertificateEnds, 'ends' | 'refresh'>[];
  /** The findings about ports that are not protected, with or without authentication. */
  readonly exposure?: (hasUsers: boolean) => Found;
  readonly installation?: Sampler;
  /** Where this member's web UI listens. */
  readonly uiUrls?: readonly string[];
  /** This member's, to compare with those of the others. */
  readonly settings?: SharedSettings;
}

/**
 * The list of all problems that this member sees. A report waits for nothing, so it also works
 * without a quorum or while the disk hangs. Checks that need a quorum or the disk run in the
 * background.
 */
export class Findings {
  readonly #dependencies: FindingsDependencies;
  readonly #openedMs: number;
  readonly #releases: Releases;
  readonly #closed: ClosedMembers;
  readonly #samplers: readonly Sampler[];
  #isReady = false;
  #logged: readonly string[] = [];

  constructor(dependencies: FindingsDependencies) {
    const { server, installation, settings, uiUrls = [] } = dependencies;
    this.#dependencies = dependencies;
    this.#openedMs = server.scope.nowMs();
    this.#releases = new Releases(server, uiUrls);
    this.#closed = new ClosedMembers(server);
    this.#samplers = [
      new Trends(server),
      new FreeSpace(server),
      new UnusedRestores(server),
      new Links(server),
      new OwnAddress(server),
      new History(server),
      this.#releases,
      this.#closed,
      ...(settings ? [new Settings(server, settings)] : []),
      ...(installation ? [installation] : []),
    ];
    void server.ready.then(() => {
      this.#isReady = true;
    });
  }

  start(): void {
    const { scope } = this.#dependencies.server;
    // Start each sampler separately, so that one that hangs does not delay the others.
    for (const sampler of this.#samplers) {
      const sample = async (): Promise<void> => await sampler.sample();
      scope.spawn(sample().then(() => scope.every(SAMPLE_INTERVAL_MS, sample)));
    }
    scope.every(SAMPLE_INTERVAL_MS, () => this.refreshCertificates());
    scope.setInterval(() => this.#log(), SAMPLE_INTERVAL_MS);
  }

  /** Looks for renewed files. It does not wait long for a disk that hangs. */
  async refreshCertificates(): Promise<void> {
    await Promise.all((this.#dependencies.certificates ?? []).map((files) => files.refresh()));
  }

  certificateEnds(): CertificateEnd[] {
    return (this.#dependencies.certificates ?? []).flatMap((files) => files.ends());
  }

  /** The full report, for users with the role root. */
  report(): Report {
    const { server, backup, exposure } = this.#dependencies;
    const { verdict, found } = judgeQuorum(server, this.#closed);
    const all = {
      ...found,
      ...ofQuotas(server),
      ...ofStore(server, server.scope.nowMs() - this.#openedMs),
      ...ofFlags(server),
      ...ofLateCall(server.lateCalls.recent),
      ...ofClocks(server),
      ...ofCertificates(this.certificateEnds(), server.scope.unixMs()),
      ...(backup && ofBackup(backup)),
      ...exposure?.(server.auth.isEnabled),
      starting:
        !this.#isReady &&
        !server.isOutOfService &&
        (found.starting ?? (server.hasRecentLeader ? CATCHING_UP : '')),
    };
    for (const sampler of this.#samplers) Object.assign(all, sampler.found);
    const reached = inServiceFor(server);
    const members = server.cluster.members().map(({ id, name }) => ({
      id,
      name,
      reached: reached.has(id),
      release: this.#releases.of(id),
      uiUrls: [...this.#releases.uiUrlsOf(id)],
      outOfService: serviceCauseOf(id, server, this.#closed) ?? '',
    }));
    const absent = members.filter(({ id, reached }) => !reached && id !== server.memberId);
    const listed = withCauses(
      listOf(all),
      server.raft.service.cause ?? '',
      absent.map(({ outOfService }) => outOfService),
    );
    return {
      verdict,
      findings: listed.filter((finding) => !isNotice(finding)),
      notices: listed.filter(isNotice),
      members,
      backup: backupText(backup),
      position: positionOf(server, found),
    };
  }

  /**
   * The report for unauthenticated callers. It omits details and names, so it reveals no more than
   * the metrics. Nobody can log in while the member starts, so the client port then also shows what
   * the member waits for. A member that is out of service refuses gRPC, so its client port then
   * shows the members, and also the details if authentication is off.
   */
  publicReport(isClientPort = false): Report {
    const { findings, notices, members, position, ...rest } = this.report();
    const { server } = this.#dependencies;
    const isStarting = isClientPort && !this.#isReady;
    const isOut = isClientPort && server.isOutOfService;
    // A member that has never been ready may not have applied the entry that enables authentication.
    const isOpen = (name: string): boolean =>
      isOut && !server.auth.isEnabled && (this.#isReady || name.startsWith('disk_'));
    // The detail of `out_of_service` is no secret, because `/readyz` shows it too.
    const isPublic = (name: string): boolean =>
      name === 'out_of_service' || (isStarting && OF_THE_START.has(name)) || isOpen(name);
    const withoutUrls = (member: ListedMember): ListedMember =>
      isOut ? member : { ...member, name: '', clientUrls: [] };
    const withoutName = (other: OtherMember): OtherMember => ({ ...other, name: '', peerUrls: [] });
    const withoutDetail = (finding: Finding): Finding =>
      isPublic(finding.name) ? finding : { ...finding, detail: '' };
    return {
      ...rest,
      position:
        position.logEnd || isStarting
          ? position
          : {
              ...position,
              members: position.members.map(withoutUrls),
              peerUrls: [],
              others: position.others.map(withoutName),
            },
      findings: findings.map(withoutDetail),
      notices: notices.map(withoutDetail),
      members: members.map((member) => ({
        ...member,
        name: isOut ? member.name : '',
        release: '',
        uiUrls: [],
      })),
    };
  }

  #log(): void {
    const { logger } = this.#dependencies;
    const findings = this.report().findings.filter(({ name }) => LOGGED.has(name));
    for (const { name, summary, detail, advice } of findings) {
      if (!this.#logged.includes(name))
        logger.warn(`${summary}: ${detail}`, { finding: name, advice });
    }
    this.#logged = findings.map(({ name }) => name);
  }
}
