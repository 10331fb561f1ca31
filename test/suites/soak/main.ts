/**
 * A long life of one member or three, in small containers and on small volumes. test/suites/README.md describes it, and run.sh starts it.
 *
 *   npm run suite soak
 *   npm run suite soak -- --minutes 5 --seed 7 --live-mib 512 --only massDeletion --bin DIR --begin-with DIR
 *   npm run suite soak -- --cluster --minutes 5 --seed 7 --live-mib 512 --bin DIR
 *
 * `--bin` has the programs under test, and `--begin-with` those of an earlier version, which write the first data.
 * `--only` takes a shape from shapes.ts. A seed repeats the order of the shapes, but not the timing.
 */
import '../../support/clear-variables.js';
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { errorText } from '../../../src/base/errors.js';
import { repositoryRoot } from '../../support/repository.js';
import { seed as defaultSeed } from '../../support/seed.js';
import { ClusterSoak } from './cluster-soak.js';
import { MIB } from './limits.js';
import { SHAPES } from './shapes.js';
import { Soak } from './soak.js';

// A wrong flag needs no stack trace.
process.setUncaughtExceptionCaptureCallback((error) => {
  const { message } = error as Error;
  console.error(`${message}\nThe first lines of test/suites/soak/main.ts list the flags.`);
  process.exit(2);
});
const { values: flags } = parseArgs({
  options: {
    cluster: { type: 'boolean' },
    minutes: { type: 'string', default: '30' },
    seed: { type: 'string', default: String(defaultSeed) },
    'live-mib': { type: 'string', default: '128' },
    bin: { type: 'string', default: join(repositoryRoot, 'bin') },
    'begin-with': { type: 'string' },
    only: { type: 'string' },
  },
});
const [minutes, seed] = [Number(flags.minutes), Number(flags.seed)];
const liveBytes = Number(flags['live-mib']) * MIB;
assert.ok(minutes > 0, '--minutes must be a positive number');
assert.ok(Number.isInteger(seed), '--seed must be an integer');
assert.ok(liveBytes >= 32 * MIB && liveBytes <= 2048 * MIB, '--live-mib must be from 32 to 2048');
const only = SHAPES.find((shape) => shape === flags.only);
assert.ok(only === flags.only, `--only must be one of ${SHAPES.join(', ')}`);
const bin = programsIn(flags.bin as string);
const earlierBin = flags['begin-with'] === undefined ? undefined : programsIn(flags['begin-with']);
assert.ok(!flags.cluster || !(only || earlierBin), '--only and --begin-with are not for --cluster');
process.setUncaughtExceptionCaptureCallback(null);

// Not in /tmp, which may be in memory: there the image would count as the member's.
const directory = mkdtempSync(join(process.env.TMPDIR ?? '/var/tmp', 'kvorum-soak-'));
const options = { directory, minutes, seed, liveBytes, bin, earlierBin, only };
const soak = flags.cluster ? new ClusterSoak(options) : new Soak(options);
const interrupted = new Promise<never>((_, reject) => {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => reject(new Error(`stopped by ${signal}`)));
  }
});
console.log(`--seed ${seed}: up to ${liveBytes / MIB} MiB of data`);
for (const machine of soak.machines) {
  const { name, memoryBytes, volumeBytes, maxWals } = machine.options;
  console.log(
    `${name}: ${memoryBytes / MIB} MiB of memory, a volume of ${Math.round(volumeBytes / MIB)} MiB, --max-wals=${maxWals}`,
  );
}
const failure = await Promise.race([soak.run(), interrupted]).then(
  () => undefined,
  (error: unknown) => `FAILED at ${soak.position}: ${errorText(error)}`,
);
await soak.remove();
console.log(`\n${soak.summary}`);
if (failure === undefined) for (const { volume } of soak.machines) rmSync(volume.imagePath);
console.log(
  failure
    ? `${failure}\nThe logs and the volumes' images are in ${directory}`
    : `The logs are in ${directory}\npassed`,
);
// After a failure, the load is still waiting for its member.
process.exit(failure === undefined ? 0 : 1);

function programsIn(path: string): string {
  assert.ok(existsSync(join(path, 'etcd')), `${path} has no program etcd`);
  return resolve(path);
}
