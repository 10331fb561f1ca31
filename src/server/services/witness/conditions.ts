import {
  type ConditionalRecords,
  type Replacement,
  ThrottledError,
} from '../../../backup/index.js';
import type { Random } from '../../../base/random.js';
import type { Scope } from '../../../base/scope.js';

/** Cloudflare R2 takes one write a second for each object. */
const THROTTLED_PAUSE_MS = 1100;
/** A start waits for this test, so a service that stays busy is tested later. */
const MAX_ATTEMPTS = 3;

interface TrialDependencies {
  readonly random: Random;
  readonly scope: Pick<Scope, 'sleep'>;
}

/**
 * Tests whether the service enforces conditional writes, using a record that only this member
 * writes. Returns the records with the form of conditions that the service enforces. Returns
 * undefined if it accepts conditions but ignores them: both members could then go on alone.
 * @throws if the service is unreachable, or refuses a write that it should accept
 */
export async function trustedRecords(
  records: ConditionalRecords,
  name: string,
  dependencies: TrialDependencies,
): Promise<ConditionalRecords | undefined> {
  const verdict = await tryConditions(records, name, dependencies);
  if (verdict !== 'refuses') return verdict === 'keeps' ? records : undefined;
  // A delayed write may have caused the refusal. So a failure with the second form of conditions
  // does not prove that the service is unsafe.
  const { respelled } = records;
  if (respelled && (await tryConditions(respelled, name, dependencies)) === 'keeps')
    return respelled;
  throw new Error(`somebody else has changed ${name}, or the service refuses conditions that hold`);
}

async function tryConditions(
  records: ConditionalRecords,
  name: string,
  { random, scope }: TrialDependencies,
): Promise<'keeps' | 'ignores' | 'refuses'> {
  // Only these test writes are retried. A write of the real record needs a new read first.
  const write = async (version: string | undefined): Promise<Replacement> => {
    const bytes = Buffer.from(`${random.bytes(16).toString('hex')}\n`);
    for (let attempt = 1; ; attempt++) {
      try {
        return await records.replace(name, bytes, version);
      } catch (error) {
        if (!(error instanceof ThrottledError) || attempt === MAX_ATTEMPTS) throw error;
      }
      await scope.sleep(THROTTLED_PAUSE_MS);
    }
  };
  const isTaken = async (version: string | undefined): Promise<boolean> =>
    (await write(version)).outcome === 'replaced';
  const old = (await records.read(name)) ?? (await write(undefined));
  if (!('version' in old && (await isTaken(old.version)))) return 'refuses';
  return (await isTaken(old.version)) || (await isTaken(undefined)) ? 'ignores' : 'keeps';
}
