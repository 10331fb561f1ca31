/** Runs a command in a network of its own, in which all traffic on 127.0.0.0/8 is delayed, also that of clients. */
import { spawnSync } from 'node:child_process';
import { runIsolated } from './isolation.js';
import { DelayedNetwork } from './network.js';
import { FOR_DELAY } from './requirements.js';

try {
  const [roundTripMs, separator, command, ...args] = process.argv.slice(2);
  if (!(Number(roundTripMs) > 0) || separator !== '--' || command === undefined) {
    throw new Error('usage: with-delay.js ROUND_TRIP_MS -- COMMAND [ARGUMENT ...]');
  }
  await runIsolated(FOR_DELAY, async () => {
    const network = await DelayedNetwork.start();
    network.setRoundTrip(Number(roundTripMs));
    network.carryEverything();
    const { status, error } = spawnSync(command, args, { stdio: 'inherit' });
    if (error !== undefined) throw error;
    return status ?? 1;
  });
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error));
  process.exit(2);
}
