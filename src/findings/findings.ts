import type { Logger } from '../base/logger.js';
import type { Position } from '../proto/generated/kvorumpb.js';
import type { KvorumServer } from '../server/index.js';
import type { CertificateEnd } from '../transport/index.js';
import { anyOf, type Finding, type FindingName, isNotice, listOf } from './catalog.js';
import { FreeSpace } from './free-space.js';
import { OwnAddress } from './own-address.js';
import { judgeQuorum, positionOf, reachedBy } from './quorum.js';
import { Releases } from './releases.js';
import { type BackupState, ofBackup, ofCertificates, ofFlags, ofQuotas, ofStore } from './rules.js';
import { SAMPLE_INTERVAL_MS, Trends } from './trends.js';

/** These do their harm later, and no other part of a member would log them before. */
const LOGGED: ReadonlySet<string> = new Set<FindingName>([
  'peer_url_unknown',
  'certificate_expiring',
  'certificate_expired',
  'disk_low',
  'disk_full',
]);

export interface Report {
  /** Such as "2 of 3 members; one more loss stops writes". */
  readonly verdict: string;
  readonly findings: Finding[];
  readonly notices: Finding[];
  readonly members: { id: bigint; reached: boolean; release: string }[];
  readonly position: Position;
}

export interface FindingsDependencies {
  readonly server: KvorumServer;
  readonly logger: Logger;
  readonly backup?: BackupState | undefined;
  readonly certificates?: readonly { ends(): CertificateEnd[] }[];
  /** The ways to the store that are not protected, with or without authentication. */
  readonly openWays?: (hasUsers: boolean) => readonly (string | undefined)[];
}

/**
 * The one list of what is wrong, as this member sees it. A report waits for nothing, so it also
 * comes without a quorum or while the disk hangs: what needs either is sampled in the background.
 */
export class Findings {
  readonly #dependencies: FindingsDependencies;
  readonly #openedMs: number;
  readonly #releases: Releases;
  readonly #samplers: readonly (Trends | FreeSpace | OwnAddress | Releases)[];
  #isReady = false;
  #logged: readonly string[] = [];

  constructor(dependencies: FindingsDependencies) {
    const { server } = dependencies;
    this.#dependencies = dependencies;
    this.#openedMs = server.scope.nowMs();
    this.#releases = new Releases(server);
    this.#samplers = [
      new Trends(server),
      new FreeSpace(server),
      new OwnAddress(server),
      this.#releases,
    ];
    void server.ready.then(() => {
      this.#isReady = true;
    });
  }

  start(): void {
    const { scope } = this.#dependencies.server;
    // Each by itself, so that one that hangs does not hold up the others.
    for (const sampler of this.#samplers) {
      const sample = async (): Promise<void> => await sampler.sample();
      scope.spawn(sample().then(() => scope.every(SAMPLE_INTERVAL_MS, sample)));
    }
    scope.setInterval(() => this.#log(), SAMPLE_INTERVAL_MS);
  }

  certificateEnds(): CertificateEnd[] {
    return (this.#dependencies.certificates ?? []).flatMap((files) => files.ends());
  }

  /** For the role root. */
  report(): Report {
    const { server, backup, openWays } = this.#dependencies;
    const { verdict, found } = judgeQuorum(server);
    const all = {
      ...found,
      ...ofQuotas(server),
      ...ofStore(server, server.scope.nowMs() - this.#openedMs),
      ...ofFlags(server),
      ...ofCertificates(this.certificateEnds(), server.scope.unixMs()),
      ...(backup && ofBackup(backup)),
      starting: !this.#isReady && '',
      open_access: anyOf(openWays?.(server.auth.isEnabled) ?? []),
    };
    for (const sampler of this.#samplers) Object.assign(all, sampler.found);
    const reached = reachedBy(server);
    const members = server.cluster
      .members()
      .map(({ id }) => ({ id, reached: reached.has(id), release: this.#releases.of(id) }));
    const listed = listOf(all);
    return {
      verdict,
      findings: listed.filter((finding) => !isNotice(finding)),
      notices: listed.filter(isNotice),
      members,
      position: positionOf(server, found),
    };
  }

  /** For anybody: what the metrics tell too, in sentences. */
  publicReport(): Report {
    const { verdict, findings, notices, members, position } = this.report();
    const withoutDetail = (finding: Finding): Finding => ({ ...finding, detail: '' });
    return {
      verdict,
      position,
      findings: findings.map(withoutDetail),
      notices: notices.map(withoutDetail),
      members: members.map((member) => ({ ...member, release: '' })),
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
