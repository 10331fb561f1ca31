import {
  type ConditionalRecords,
  type Replacement,
  ThrottledError,
} from '../../../backup/index.js';
import type { Random } from '../../../base/random.js';
import type { Scope } from '../../../base/scope.js';

/** Cloudflare R2 takes one write a second for each object. */
const THROTTLED_PAUSE_MS = 1100;
/** A start waits for the trial, so a service that stays busy is tried later. */
const MAX_ATTEMPTS = 3;

interface TrialDependencies {
  readonly random: Random;
  readonly scope: Pick<Scope, 'sleep'>;
}

/**
 * Tries on a record of this member's own whether a service refuses the writes that it must refuse.
 * Returns the records in the spelling with which it does. Undefined if it accepts the conditions and
 * ignores them; then both members could go on alone.
 * @throws if the service is away, or refuses a write that it should take
 */
export async function trustedRecords(
  records: ConditionalRecords,
  name: string,
  dependencies: TrialDependencies,
): Promise<ConditionalRecords | undefined> {
  const verdict = await tryConditions(records, name, dependencies);
  if (verdict !== 'refuses') return verdict === 'keeps' ? records : undefined;
  // A late write may have caused the refusal, so a bad second spelling does not condemn the service.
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
  // Only the writes of a trial are repeated: the real record must be read again first.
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
