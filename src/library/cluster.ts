import { join } from 'node:path';
import { backgroundClock, sleep } from '../base/clock.js';
import type { FlagSettings } from '../config/index.js';
import type { RunningServer } from '../embed/index.js';
import { stayAwake } from './awake.js';
import { type ClusterMember, ThreadedMember } from './member/member.js';
import { checkOptions, type WithSizes } from './options.js';
import { clusterOf, type FlagValues, FREE_URL, type LogLevel } from './settings.js';
import { makeTemporaryDirectory, removeTemporaryDirectory } from './temporary-directory.js';

/** Flags that differ between members. */
type OwnFlag = 'name' | 'data-dir' | 'wal-dir' | 'initial-cluster' | 'initial-cluster-state';

export interface ClusterOptions {
  /** Number of members. Default: 3, which tolerates the failure of one. */
  readonly members?: number | undefined;
  /** Log lines of at least this level go to standard error. Default: no log. */
  readonly log?: LogLevel | undefined;
  /** Flags of the `etcd` command by name, for every member: `{ 'election-timeout': 1000 }`. */
  readonly flags?: Omit<FlagSettings, OwnFlag> | undefined;
}

/**
 * A cluster whose members run in threads of this process. With `await using`, it stops at the end of the
 * block.
 */
export interface Cluster {
  readonly members: readonly ClusterMember[];
  /** URLs of the members for clients: `new Etcd3({ hosts: cluster.urls })`. */
  readonly urls: string[];
  /**
   * The current leader. Waits for an election if necessary; rejects if too few members are running to elect
   * one.
   */
  leader(): Promise<ClusterMember>;
  /**
   * Prepares the cluster for the next test: restarts all members that are down, and empties the store like
   * {@link Server.reset}.
   */
  reset(): Promise<void>;
  /** Stops all members and deletes their data. Repeated calls have no effect. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** A shorter election timeout than usual, because tests wait for elections. */
const TEST_FLAGS = {
  'heartbeat-interval': 50,
  'election-timeout': 500,
  'unsafe-no-fsync': true,
  'listen-client-urls': FREE_URL,
  'listen-peer-urls': FREE_URL,
};

const OPTION_NAMES: readonly (keyof ClusterOptions)[] = ['members', 'log', 'flags'];

/** Starts a cluster with `flags` whose sizes have units: `{ 'quota-backend-bytes': '8Gi' }`. */
export function startCluster(options: WithSizes<ClusterOptions>): Promise<Cluster>;
/**
 * Starts a cluster for tests. Each member runs in its own thread, on free ports, with its data in a temporary
 * directory. Resolves when all members serve clients. The cluster never keeps the process alive.
 *
 * ```ts
 * const cluster = await startCluster({ members: 3 });
 * const leader = await cluster.leader();
 * await leader.pause();
 * ```
 */
export function startCluster(options?: ClusterOptions): Promise<Cluster>;
export function startCluster(options: WithSizes<ClusterOptions> = {}): Promise<Cluster> {
  return startThreadedCluster(options);
}

/** {@link startCluster} with what is not promised to other programs, for `kvorum demo`. */
export function startThreadedCluster(options: WithSizes<ClusterOptions>): Promise<ThreadedCluster> {
  return stayAwake(async () => {
    refuseDataDir(options);
    checkOptions('startCluster', options, OPTION_NAMES);
    const { members: count = 3, flags, log } = options;
    if (!Number.isInteger(count) || count < 1) {
      throw new RangeError(`a cluster cannot have ${count} members`);
    }
    const dir = makeTemporaryDirectory();
    const members = Array.from({ length: count }, (_, index) => {
      const name = `member${index + 1}`;
      const own = { ...TEST_FLAGS, ...flags, name, 'data-dir': join(dir, name) };
      return new ThreadedMember({ name, flags: own, log });
    });
    const cluster = new ThreadedCluster(members, dir);
    try {
      const bound = await Promise.all(members.map((member) => member.bind()));
      const names = bound.map(({ peerUrls }, index) => ({ name: `member${index + 1}`, peerUrls }));
      const initialCluster = clusterOf(names);
      await Promise.all(members.map((member) => member.join(initialCluster)));
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  });
}

/** The types have no directory, but JavaScript may give one, and expect its data there. */
function refuseDataDir(options: {
  readonly dataDir?: unknown;
  readonly flags?: FlagValues | undefined;
}): void {
  if ((options?.dataDir ?? options?.flags?.['data-dir']) === undefined) return;
  throw new TypeError('startCluster keeps no data: use startServer({ dataDir }) for each member');
}

/** If most members run, an election takes one or two election timeouts. */
const LEADER_TIMEOUT_MS = 10_000;
const LEADER_POLL_MS = 10;

/** A member that ends before it answers is not the leader. */
const leadershipOf = (member: ThreadedMember): Promise<RunningServer['leadership']> =>
  member.leadership().catch((error: unknown) => {
    if (member.isServing) throw error;
    return { isLeader: false, term: 0 };
  });

export class ThreadedCluster implements Cluster {
  readonly members: readonly ThreadedMember[];
  /** Holds the data of all members. */
  readonly directory: string;
  #stopping: Promise<void> | undefined;

  constructor(members: readonly ThreadedMember[], directory: string) {
    this.members = members;
    this.directory = directory;
  }

  get urls(): string[] {
    return this.members.map(({ url }) => url);
  }

  leader(): Promise<ThreadedMember> {
    return stayAwake(async () => {
      const deadlineMs = backgroundClock.nowMs() + LEADER_TIMEOUT_MS;
      for (;;) {
        if (this.#stopping !== undefined) throw new Error('the cluster is stopped');
        const leader = await this.currentLeader();
        if (leader !== undefined) return leader;
        if (backgroundClock.nowMs() > deadlineMs) {
          throw new Error(
            `no leader: only ${this.#running.length} of ${this.members.length} members are running`,
          );
        }
        await sleep(backgroundClock, LEADER_POLL_MS);
      }
    });
  }

  /** Does not wait for an election. */
  async currentLeader(): Promise<ThreadedMember | undefined> {
    const running = this.#running;
    const views = await Promise.all(running.map(leadershipOf));
    // A leader that was paused may still consider itself the leader, but of an old term.
    const term = Math.max(...views.map((view) => view.term));
    return running.find((_, index) => {
      const view = views[index];
      return view?.isLeader === true && view.term === term;
    });
  }

  get #running(): ThreadedMember[] {
    return this.members.filter(({ isServing, isPaused }) => isServing && !isPaused);
  }

  reset(): Promise<void> {
    return stayAwake(async () => {
      await Promise.all(
        this.members.map((member) => (member.isServing ? member.resume() : member.restart())),
      );
      // Call it on each member, because one that was down may not have caught up yet.
      for (const member of this.members) await member.empty();
    });
  }

  stop(): Promise<void> {
    this.#stopping ??= stayAwake(async () => {
      await Promise.all(this.members.map((member) => member.end()));
      await removeTemporaryDirectory(this.directory);
    });
    return this.#stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
