/** `kvorum/embed`: a member with its whole configuration and its dependencies. */

import { type Clock, systemClock } from '../base/clock.js';
import { type AnyConfig, type Config, completeConfig, type ParsedConfig } from '../config/index.js';
import { startServer as startRepairing } from './restarts.js';
import type * as member from './start-server.js';

export { completeConfig as defaultConfig, type ParsedConfig as Config } from '../config/index.js';
export type { BoundUrls, RunningServer } from './start-server.js';

/** Completes the configuration once the sockets are open and their ports known. */
type Settle<From, To> = (config: From, bound: member.BoundUrls) => To | Promise<To>;

export interface StartDependencies extends Omit<member.StartDependencies, 'settle'> {
  readonly settle: Settle<ParsedConfig, ParsedConfig>;
}

/** A program's own clock need not know how long the event loop was idle. */
export interface GivenClock extends Omit<Clock, 'idleMs'>, Partial<Pick<Clock, 'idleMs'>> {}

/** The dependencies in every form that a program may give them. */
export interface GivenDependencies extends Partial<Omit<StartDependencies, 'clock' | 'settle'>> {
  readonly clock?: GivenClock;
  readonly settle?: Settle<Config, AnyConfig>;
}

/**
 * Starts a member, and resolves when it serves clients. If an address or the data directory cannot
 * be used, it rejects and leaves nothing open.
 */
export async function startServer(
  config: AnyConfig,
  { clock = systemClock, settle = (same) => same, ...others }: GivenDependencies = {},
): Promise<member.RunningServer> {
  return await startRepairing(completeConfig(config), {
    ...others,
    clock: completeClock(clock),
    settle: async (given, bound) => completeConfig(await settle(given, bound)),
  });
}

const isComplete = (clock: GivenClock): clock is Clock => clock.idleMs !== undefined;

function completeClock(clock: GivenClock): Clock {
  if (isComplete(clock)) return clock;
  return {
    nowMs: () => clock.nowMs(),
    unixMs: () => clock.unixMs(),
    idleMs: systemClock.idleMs,
    setTimeout: (callback, delayMs) => clock.setTimeout(callback, delayMs),
    setInterval: (callback, periodMs) => clock.setInterval(callback, periodMs),
    setImmediate: (callback) => clock.setImmediate(callback),
  };
}
