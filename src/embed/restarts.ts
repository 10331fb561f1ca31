/**
 * A member that finds damage in its store closes everything, so that clients and the leadership go
 * elsewhere, and starts again in the same process. That start repairs the store (`server/repair/`).
 */
import { sleep, systemClock } from '../base/clock.js';
import type { Config } from '../config/index.js';
import { damageBehind } from '../storage/backend/index.js';
import {
  type MemberRun,
  type RunningServer,
  type StartDependencies,
  startMember,
} from './start-server.js';
import { openWitness } from './witness.js';

/** A disk that keeps damaging what it gets must not keep the other members busy. */
const FIRST_PAUSE_MS = 250;
const LONGEST_PAUSE_MS = 60_000;
/** After so long without damage, the next start is made at once again. */
const CALM_MS = 10 * 60_000;

/**
 * Starts a member: opens the sockets and the data, and resolves when it serves clients. If an address or the
 * data directory cannot be used, it rejects and leaves nothing open.
 */
export async function startServer(
  config: Config,
  dependencies: Partial<StartDependencies> = {},
): Promise<RunningServer> {
  const { clock = systemClock } = dependencies;
  const stopping = new AbortController();
  const { signal } = stopping;
  const witness = await openWitness(config);
  const run: MemberRun = { repairs: { isUnderWay: false, completed: 0, signal }, witness };
  let pauseMs = 0;
  let damagedMs = Number.NEGATIVE_INFINITY;

  /** Throws the failure unless a new start can mend it. */
  async function prepareRestart(failure: unknown): Promise<void> {
    if (damageBehind(failure) === undefined) throw failure;
    run.repairs.isUnderWay = true;
    const isCalm = clock.nowMs() - damagedMs > CALM_MS;
    pauseMs = isCalm ? 0 : Math.min(Math.max(2 * pauseMs, FIRST_PAUSE_MS), LONGEST_PAUSE_MS);
    damagedMs = clock.nowMs();
    for (let left = pauseMs; left > 0 && !signal.aborted; left -= FIRST_PAUSE_MS) {
      await sleep(clock, FIRST_PAUSE_MS);
    }
    signal.throwIfAborted();
  }

  async function start(): Promise<RunningServer> {
    for (;;) {
      try {
        return await startMember(config, dependencies, run);
      } catch (error) {
        await prepareRestart(error);
      }
    }
  }

  let member = await start().catch((error: unknown) => {
    witness?.close?.();
    throw error;
  });
  let restarting: Promise<unknown> | undefined;

  async function keepRunning(): Promise<void> {
    for (;;) {
      try {
        return await member.stopped;
      } catch (error) {
        restarting = prepareRestart(error).then(async () => {
          member = await start();
          restarting = undefined;
        });
        // A stop ends the start with some error. The note on the disk keeps the damage known.
        const isStopped = await restarting.then(
          () => false,
          (failure) => (signal.aborted && damageBehind(error) ? true : Promise.reject(failure)),
        );
        if (isStopped) return;
      }
    }
  }

  const stopped = keepRunning().finally(() => witness?.close?.());
  // Only some callers wait for this promise, so an error must not count as unhandled.
  stopped.catch(() => {});
  return {
    clientUrls: member.clientUrls,
    pageUrls: member.pageUrls,
    get leadership() {
      return member.leadership;
    },
    empty: () => member.empty(),
    async stop() {
      stopping.abort();
      await restarting?.catch(() => {});
      // A start that has failed leaves nothing open.
      if (restarting === undefined) await member.stop();
    },
    stopped,
  };
}
