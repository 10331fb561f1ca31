import { sleep } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { formatId } from '../../membership/index.js';
import { ClusterQueries, PeerRequestError, type Standing } from '../../peer/index.js';
import type { Disk } from '../../storage/disk.js';
import type { InitialMember, ServerDependencies } from '../options.js';
import { BootstrapError } from './directory/errors.js';
import { foundingOf } from './directory/founding.js';
import type { Joining } from './join.js';
import { asideFolder, EMPTY_ORIGIN, UNKNOWN_ORIGIN, writeOrigin } from './origin.js';
import { type RejoinOptions, rejoin } from './rejoin.js';

/** Timeout of a request. Over a slow network, a TLS connection alone may take seconds. */
const ASK_TIMEOUT_MS = 10_000;
/** While the founders come to an agreement. */
const QUICK_RETRY_MS = 100;
/** For waits that can last hours. Each attempt costs a TLS handshake, or a read index. */
const SLOW_RETRY_MS = 500;
/** Each attempt may read all names of a backup. */
const OBSTACLE_RETRY_MS = 5000;
/** The others may be starting at the same time. */
const REPORT_AFTER_MS = 3000;
const REPORT_AGAIN_MS = 60_000;

export type FirstStartOptions = RejoinOptions & { readonly dataDir: string };

export type FirstStartDependencies = Pick<
  ServerDependencies,
  'clock' | 'logger' | 'network' | 'announcer' | 'restorer'
> & { readonly disk: Disk };

/** How a member without data goes on: as a founder, with or without restored data, or joining. */
export type Beginning = 'empty' | 'restored' | Joining;

type Answer = Standing & { readonly name: string };

/**
 * Decides what a member without data does (`--auto-replace`, `--initial-restore-url`). It takes no
 * part in Raft meanwhile, and asks the other members for their standing until one of these holds:
 *
 * - One knows that the cluster has had a leader. Then this member joins it ({@link rejoin}).
 * - All have the same origin. A majority is not enough: it may be those that lost their disks.
 *
 * The origin is agreed in three steps:
 *
 * 1. The first member by name chooses it, unless a member has founded the cluster already.
 * 2. Each member restores that state aside, and then announces that it is prepared.
 * 3. A member takes its data when it has asked all others after that and found the same origin.
 *
 * Of two members that take their data, one has announced its origin before the other asked, so
 * their origins are equal. A crash before the third step leaves a member without data.
 */
export class FirstStart {
  readonly #options: FirstStartOptions;
  readonly #dependencies: FirstStartDependencies;
  readonly #queries: ClusterQueries;
  readonly #clusterId: bigint;
  readonly #others: readonly InitialMember[];
  readonly #reportFromMs: number;
  /** The last reason to wait for each member, and when it was logged. */
  readonly #reported = new Map<string, { readonly reason: string; readonly atMs: number }>();
  /** The origin that this member has announced; '' if none. */
  #prepared = '';
  #hasSeenFounding = false;
  #isDone = false;

  constructor(options: FirstStartOptions, dependencies: FirstStartDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#queries = new ClusterQueries({ timeoutMs: ASK_TIMEOUT_MS }, dependencies);
    this.#clusterId = foundingOf(options).clusterId;
    this.#others = options.initialMembers.filter(({ name }) => name !== options.name);
    this.#reportFromMs = dependencies.clock.nowMs() + REPORT_AFTER_MS;
  }

  /**
   * Waits without a time limit.
   * @throws BootstrapError, or the error of the disk or the backup's location
   */
  async decide(): Promise<Beginning> {
    try {
      await this.#discard();
      for (;;) {
        const beginning = await this.#attempt();
        if (beginning !== undefined) return beginning;
      }
    } finally {
      this.#isDone = true;
      this.#queries.close();
    }
  }

  async #attempt(): Promise<Beginning | undefined> {
    const isFounder = this.#options.initialClusterState === 'new';
    const answers = isFounder ? await this.#survey() : [];
    if (!isFounder || answers.some(({ stage }) => stage === 'running')) {
      if (this.#prepared !== '') await this.#discard();
      return await this.#join(answers);
    }
    const areAllThere = answers.length === this.#others.length;
    if (areAllThere) {
      this.#hasSeenFounding = true;
      const prepared = this.#prepared;
      if (prepared !== '' && answers.every(({ origin }) => origin === prepared)) {
        return prepared === EMPTY_ORIGIN ? 'empty' : 'restored';
      }
      await this.#follow(answers);
      if (this.#prepared !== prepared) return undefined;
    }
    const { clock } = this.#dependencies;
    const isSoon = areAllThere || clock.nowMs() < this.#reportFromMs;
    await sleep(clock, isSoon ? QUICK_RETRY_MS : SLOW_RETRY_MS);
    return undefined;
  }

  /** The answers of the others. One that runs ends the wait for the rest. */
  #survey(): Promise<readonly Answer[]> {
    return new Promise((resolve) => {
      const answers: Answer[] = [];
      const asked = this.#others.map(async (member) => {
        const answer = await this.#ask(member);
        if (answer?.stage === 'running') resolve([answer]);
        else if (answer !== undefined) answers.push(answer);
      });
      void Promise.all(asked).then(() => resolve(answers));
    });
  }

  async #ask({ name, peerUrls }: InitialMember): Promise<Answer | undefined> {
    const clusterId = this.#clusterId;
    for (const url of peerUrls) {
      try {
        // One that does not tell, such as an etcd, is asked for a quorum's word instead.
        const running = { clusterId, stage: 'running', origin: '' } as const;
        const standing = (await this.#queries.standing(url)) ?? running;
        if (standing.clusterId === clusterId) return { ...standing, name };
        const other = formatId(standing.clusterId);
        this.#report(name, `its cluster, ${other}, has another --initial-cluster or token`);
      } catch (error) {
        this.#report(name, `a cluster is founded only when all answer: ${errorText(error)}`);
      }
    }
    return undefined;
  }

  async #join(running: readonly Answer[]): Promise<Joining | undefined> {
    const { clock, logger } = this.#dependencies;
    const options = { ...this.#options, hasSeenFounding: this.#hasSeenFounding };
    const isFirst = ({ name }: InitialMember): number => Number(name === running[0]?.name);
    for (const { name, peerUrls } of [...this.#others].sort((a, b) => isFirst(b) - isFirst(a))) {
      for (const url of peerUrls) {
        try {
          return await rejoin(url, options, { queries: this.#queries, logger });
        } catch (error) {
          if (error instanceof BootstrapError) throw error;
          const isRefusal = error instanceof PeerRequestError && error.body !== '';
          this.#report(name, isRefusal ? error.body : errorText(error), JOIN_TEXT);
        }
      }
    }
    await sleep(clock, SLOW_RETRY_MS);
    return undefined;
  }

  /** Prepares the origin that counts, if there is one yet. */
  async #follow(answers: readonly Answer[]): Promise<void> {
    const [first] = this.#options.initialMembers.map((member) => member.name).sort();
    const lead =
      answers.find(({ stage }) => stage === 'founded') ??
      answers.find((answer) => answer.name === first);
    if (lead === undefined) {
      if (this.#prepared === '') await this.#prepare(undefined);
    } else if (lead.origin !== '' && lead.origin !== this.#prepared) {
      const obstacle = await this.#obstacleTo(lead.origin);
      if (obstacle === undefined) return await this.#prepare(lead.origin);
      this.#report(lead.name, `it ${obstacle}`);
      return await sleep(this.#dependencies.clock, OBSTACLE_RETRY_MS);
    }
    for (const answer of answers) {
      if (answer.origin === '') this.#report(answer.name, 'it has not prepared its data yet');
    }
  }

  async #obstacleTo(origin: string): Promise<string | undefined> {
    const { restorer } = this.#dependencies;
    if (origin === UNKNOWN_ORIGIN) return 'was restored with etcdutl: restore this member, too';
    if (origin !== EMPTY_ORIGIN) {
      return restorer ? undefined : 'restores a backup: set --initial-restore-url here, too';
    }
    if (restorer === undefined || (await restorer.allowsEmpty())) return undefined;
    return 'begins without data, but this member is to restore a backup';
  }

  /** Without an origin, this member chooses. */
  async #prepare(wanted: string | undefined): Promise<void> {
    const { restorer, disk } = this.#dependencies;
    await this.#discard();
    if (restorer === undefined || wanted === EMPTY_ORIGIN) this.#announce(EMPTY_ORIGIN);
    else if (wanted === undefined && (await restorer.allowsEmpty())) this.#announce(EMPTY_ORIGIN);
    else {
      const aside = asideFolder(this.#options.dataDir);
      const origin = await restorer.restore(aside, wanted);
      await writeOrigin(aside, origin, disk);
      this.#announce(origin);
    }
  }

  async #discard(): Promise<void> {
    this.#announce('');
    await this.#dependencies.disk.removeTree(asideFolder(this.#options.dataDir));
  }

  #announce(origin: string): void {
    this.#prepared = origin;
    const stage = origin === '' ? 'blank' : 'prepared';
    this.#dependencies.announcer?.announce({ clusterId: this.#clusterId, stage, origin });
  }

  #report(member: string, reason: string, message = FOUNDING_TEXT): void {
    const { clock, logger } = this.#dependencies;
    const atMs = clock.nowMs();
    const last = this.#reported.get(member + message);
    const isKnown = last?.reason === reason && atMs - last.atMs < REPORT_AGAIN_MS;
    if (this.#isDone || atMs < this.#reportFromMs || isKnown) return;
    this.#reported.set(member + message, { reason, atMs });
    logger.warn(message, { member, reason });
  }
}

const FOUNDING_TEXT = 'this member has no data, and waits for another one';
const JOIN_TEXT =
  'this member has no data, and cannot join its cluster yet; if the quorum is lost for good, ' +
  'start a member that has data with --force-new-cluster';
