import type { Scope } from '../../base/scope.js';
import type { Member } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';
import { WalSpeed } from '../../proto/generated/healthpb.js';
import { NO_NODE, type RaftView } from '../../raft/index.js';
import type { DiskMonitor } from '../replication/disk-monitor.js';
import type { SpaceMonitor } from '../space/space-monitor.js';

/**
 * In election timeouts: the pause between two tests of a link, and how late the next result may be. Together they are
 * shorter than the time for which a reason must last, so one passed test moves nothing.
 */
const LINK_PAUSE = 1 / 2;
const LINK_GRACE = 1 / 4;
const UNTESTED = { dueMs: 0, passedUntilMs: 0, canStore: false, hasFailed: false };

export interface MemberTestsDependencies {
  readonly scope: Scope;
  readonly node: Pick<RaftView, 'leader'>;
  readonly queries: Pick<ClusterQueries, 'testLink'>;
  readonly disk: Pick<DiskMonitor, 'health' | 'testWal'>;
  readonly space: Pick<SpaceMonitor, 'spaceState'>;
}

/**
 * Tests what Raft's traffic does not show: an idle WAL, and whether large messages pass to another member and back. The
 * results only allow or forbid a transfer. They take no member out of service.
 */
export class MemberTests {
  readonly #electionTicks: number;
  readonly #electionTimeoutMs: number;
  readonly #dependencies: MemberTestsDependencies;
  readonly #links = new Map<bigint, typeof UNTESTED>();
  /** For how many more ticks all links, and the WAL, are tested. */
  #askedTicks = 0;
  #walTicks = 0;

  constructor(
    { tickMs, electionTicks }: { readonly tickMs: number; readonly electionTicks: number },
    dependencies: MemberTestsDependencies,
  ) {
    this.#electionTicks = electionTicks;
    this.#electionTimeoutMs = electionTicks * tickMs;
    this.#dependencies = dependencies;
  }

  get areAsked(): boolean {
    return this.#askedTicks > 0;
  }

  get areIdle(): boolean {
    return this.#walTicks <= 0 && this.#links.size === 0;
  }

  get results(): { reached: bigint[]; storing: bigint[] } {
    const nowMs = this.#dependencies.scope.nowMs();
    const passed = [...this.#links].filter(([, link]) => nowMs < link.passedUntilMs);
    const storing = passed.flatMap(([id, link]) => (link.canStore ? id : []));
    return { reached: passed.map(([id]) => id), storing };
  }

  hasFailed(id: bigint): boolean {
    return this.#links.get(id)?.hasFailed === true;
  }

  /** Whether the link has not been proven for an election timeout. */
  isOverdue(id: bigint): boolean {
    const { passedUntilMs } = this.#links.get(id) ?? UNTESTED;
    return this.#dependencies.scope.nowMs() > passedUntilMs + this.#electionTimeoutMs;
  }

  /** Tests the WAL and all links for one election timeout. A leader's reports ask the others to do so too. */
  ask(): void {
    // A test that is under way may have begun before its link has healed.
    if (!this.areAsked) for (const link of this.#links.values()) link.dueMs = 0;
    this.#askedTicks = this.#electionTicks;
    this.#walTicks = Math.max(this.#walTicks, this.#electionTicks);
    this.#testWal();
  }

  /** Answers another member's test of its link: whether this one could store entries. */
  linkTested(): boolean {
    const { disk, space } = this.#dependencies;
    this.#walTicks = 2 * this.#electionTicks;
    return disk.health.wal === WalSpeed.QUICK && space.spaceState !== 'full';
  }

  /** Call it when a term begins: a test of the WAL would delay the sync of a vote. */
  end(): void {
    this.#askedTicks = 0;
    this.#walTicks = 0;
  }

  /** Starts the tests that are due, and forgets the links to all but `members`. */
  tick(members: readonly Member[]): void {
    this.#askedTicks--;
    this.#walTicks--;
    this.#testWal();
    for (const id of this.#links.keys())
      if (!members.some((member) => member.id === id)) this.#links.delete(id);
    for (const { id, peerUrls } of members) {
      const link = this.#links.getOrInsert(id, { ...UNTESTED });
      if (this.#dependencies.scope.nowMs() >= link.dueMs) void this.#testLink(link, peerUrls);
    }
  }

  /**
   * A WAL that was too slow is tested again unasked, but only while there is a leader. A full disk is never tested, so
   * that its reserve stays free for a vote.
   */
  #testWal(): void {
    const { node, disk, space } = this.#dependencies;
    const mayHaveRecovered = disk.health.wal === WalSpeed.TOO_SLOW && node.leader !== NO_NODE;
    if ((this.#walTicks > 0 || mayHaveRecovered) && space.spaceState !== 'full') disk.testWal();
  }

  async #testLink(link: typeof UNTESTED, peerUrls: readonly string[]): Promise<void> {
    const { scope, queries } = this.#dependencies;
    const startMs = scope.nowMs();
    link.dueMs = Infinity;
    const answer = await queries.testLink(peerUrls).catch(() => undefined);
    const tookMs = scope.nowMs() - startMs;
    link.dueMs = scope.nowMs() + LINK_PAUSE * this.#electionTimeoutMs;
    link.hasFailed = answer === undefined;
    if (answer === undefined) return;
    link.canStore = answer.canStore;
    // On a slow link, the next test takes about as long as this one.
    link.passedUntilMs = link.dueMs + LINK_GRACE * this.#electionTimeoutMs + 2 * tookMs;
  }
}
