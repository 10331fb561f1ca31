import { systemClock } from '../base/clock.js';
import { silentLogger } from '../base/logger.js';
import type { Config } from '../config/index.js';
import { FullDisk, Restarts } from '../start/index.js';
import { nodeDisk } from '../storage/disk.js';
import {
  type MemberRun,
  type RunningServer,
  type StartDependencies,
  startMember,
} from './start-server.js';
import { openWitness } from './witness.js';

/**
 * Starts a member: opens the sockets and the data, and resolves when it serves clients. If an address or the
 * data directory cannot be used, it rejects and leaves nothing open.
 */
export async function startServer(
  config: Config,
  dependencies: Partial<StartDependencies> = {},
): Promise<RunningServer> {
  const { clock = systemClock, logger = silentLogger } = dependencies;
  const fullDisk = new FullDisk({ disk: nodeDisk, logger: logger.child('embed/restarts') });
  const repairs = new Restarts(clock, dependencies.ownsProcess ? fullDisk : undefined);
  const witness = await openWitness(config);
  const run: MemberRun = { repairs, fullDisk, witness };
  const starting = repairs.run(() => startMember(config, dependencies, run));
  const stopped = starting
    .then((member) => member.stopped)
    .finally(() => Promise.all([witness?.close?.(), run.disk?.close()]));
  // Only some callers wait for this promise, so an error must not count as unhandled.
  stopped.catch(() => {});
  const { current, stop } = await starting.catch(async (error: unknown) => {
    await run.disk?.close();
    throw error;
  });
  return {
    clientUrls: current().clientUrls,
    pageUrls: current().pageUrls,
    get leadership() {
      return current().leadership;
    },
    empty: () => current().empty(),
    async stop() {
      await stop();
      await run.disk?.close();
    },
    stopped,
  };
}
