import type { GuardedServer } from '../../src/start/index.js';
import { LEAVES_FREE_BYTES } from '../../src/storage/space-budget.js';
import type { Arrivals } from './arrivals.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';

/** A member measures its disk each second, and then works off what has waited for it. */
const DISK_RECOVERY_MS = 5000;
/** A member acts in the tick after a change. One more tick keeps the check's own read behind the member's. */
const NOTICING_TICKS = 2;

export interface FollowingOptions {
  /** Also check that members return. That takes reads of the check's own, which change what happens in a run. */
  readonly checksReturns: boolean;
}

/** What the check remembers of one run of a member. Times named `ran` are on its clock `ranMs`. */
interface Track {
  readonly electionTimeoutMs: number;
  readonly tickMs: number;
  /** For how long the process has not stood still. Nothing is demanded of it while it does. */
  ranMs: number;
  isHeld: boolean;
  lastIndex: number;
  /** When its log last advanced, or it last got a piece of a snapshot. */
  advancedMs: number;
  advancedRanMs: number;
  /** When a message of it last reached its leader. */
  heardMs: number;
  heardRanMs: number;
  /** When none had reached its leader for an election timeout. */
  muteRanMs: number;
  sickDiskMs: number;
  isOut: boolean;
  /** The time since which it has followed while it was out of service. */
  following: { readonly sinceRanMs: number; isReading: boolean; hasRead: boolean } | undefined;
}

/**
 * A member that follows is in service, unless its disk is the cause. It follows if its log has advanced within an election
 * timeout, or a piece of a snapshot has arrived. The check reads logs, disks and the network, and no health report.
 *
 * 1. A member that follows does not leave service.
 * 2. One that is out returns with a linearizable read. So once it has followed for an election timeout, the check
 *    makes such a read there. The member must be back when that succeeds, which is after a snapshot's end.
 *
 * A member whose own messages have not reached its leader for an election timeout does not follow, whatever its log does:
 * it can serve no write and no linearizable read. It has one more election timeout to learn that it is heard again.
 */
export class FollowingCheck {
  readonly #scheduler: Scheduler;
  readonly #arrivals: Arrivals;
  readonly #options: FollowingOptions;
  readonly #tracks = new WeakMap<GuardedServer, Track>();
  #checkedMs: number;

  constructor(scheduler: Scheduler, arrivals: Arrivals, options: FollowingOptions) {
    this.#scheduler = scheduler;
    this.#arrivals = arrivals;
    this.#options = options;
    this.#checkedMs = scheduler.nowMs;
  }

  /** Call it after every event. Calls back for each member that is wrongly out of service. */
  check(
    machines: readonly SimMachine[],
    complain: (machine: SimMachine, text: string) => void,
  ): void {
    for (const machine of machines) {
      const { server } = machine;
      if (server === undefined) continue;
      const track = this.#tracks.get(server) ?? this.#newTrack(machine, server);
      this.#observe(track, machine, server);
      const complaint = this.#judge(track, server);
      if (complaint !== undefined) complain(machine, complaint);
    }
    this.#checkedMs = this.#scheduler.nowMs;
  }

  #newTrack({ options: { tickMs, electionTicks } }: SimMachine, server: GuardedServer): Track {
    const track = {
      electionTimeoutMs: electionTicks * tickMs,
      tickMs,
      ranMs: 0,
      isHeld: false,
      lastIndex: server.raft.driver.lastIndex,
      advancedMs: -Infinity,
      advancedRanMs: -Infinity,
      heardMs: -Infinity,
      heardRanMs: -Infinity,
      muteRanMs: -Infinity,
      sickDiskMs: -Infinity,
      isOut: server.isOutOfService,
      following: undefined,
    };
    this.#tracks.set(server, track);
    return track;
  }

  #observe(track: Track, { process, disk }: SimMachine, server: GuardedServer): void {
    const { nowMs } = this.#scheduler;
    const { memberId, leaderId, isLeader } = server;
    if (!track.isHeld) track.ranMs += nowMs - this.#checkedMs;
    track.isHeld = process?.isHeld === true;

    const { lastIndex } = server.raft.driver;
    const pieceMs = this.#arrivals.lastSnapshotPieceMs(memberId);
    const advancedMs = lastIndex > track.lastIndex ? nowMs : pieceMs;
    track.lastIndex = lastIndex;
    if (advancedMs > track.advancedMs) {
      track.advancedMs = advancedMs;
      track.advancedRanMs = track.ranMs;
    }

    const heardMs = isLeader ? nowMs : this.#arrivals.lastMessageMs(memberId, leaderId);
    if (heardMs > track.heardMs) {
      track.heardMs = heardMs;
      track.heardRanMs = track.ranMs;
    }
    if (track.ranMs - track.heardRanMs >= track.electionTimeoutMs) track.muteRanMs = track.ranMs;

    const hasSpace = disk.freeBytes > LEAVES_FREE_BYTES.besideReader && disk.sizeBytes === Infinity;
    // A process that stands still has not seen its disk recover.
    const isUnnoticed = track.isHeld && nowMs - track.sickDiskMs <= DISK_RECOVERY_MS;
    if (!disk.isHealthy || !hasSpace || isUnnoticed) track.sickDiskMs = nowMs;
  }

  #judge(track: Track, server: GuardedServer): string | undefined {
    const { electionTimeoutMs, tickMs, ranMs, isOut: wasOut } = track;
    track.isOut = server.isOutOfService;
    const isFed = ranMs - track.advancedRanMs < electionTimeoutMs;
    if (!track.isOut || !isFed || this.#isExcused(track, server)) {
      track.following = undefined;
      return undefined;
    }
    const agoMs = this.#scheduler.nowMs - track.advancedMs;
    if (!wasOut && agoMs < electionTimeoutMs)
      return `leaves service, although it got entries or a piece of a snapshot ${agoMs.toFixed(0)} ms ago`;
    if (!this.#options.checksReturns) return undefined;

    track.following ??= { sinceRanMs: ranMs, isReading: false, hasRead: false };
    const { following } = track;
    const followedMs = ranMs - following.sinceRanMs;
    if (following.hasRead)
      return `stays out of service, although it has followed for ${followedMs.toFixed(0)} ms and can read`;
    const isDue = followedMs >= electionTimeoutMs + NOTICING_TICKS * tickMs;
    if (!isDue || following.isReading || track.isHeld) return undefined;
    following.isReading = true;
    server.raft.reads.wait((error) => {
      following.isReading = false;
      following.hasRead = error === null;
    });
    return undefined;
  }

  #isExcused(track: Track, server: GuardedServer): boolean {
    if (track.ranMs - track.muteRanMs < track.electionTimeoutMs) return true;
    // A slow disk is no excuse for a member that blames its link.
    const blamesDisk = server.raft.service.cause !== 'link';
    return blamesDisk && this.#scheduler.nowMs - track.sickDiskMs <= DISK_RECOVERY_MS;
  }
}
