import type { ConditionalRecords } from '../../backup/index.js';
import type { Random } from '../../base/random.js';

/**
 * Tries on a record of this member's own whether a service refuses the writes that it must refuse.
 * Some accept the conditions and ignore them; then both members could go on alone.
 * @throws if the service is away, or refuses a write that it should take
 */
export async function keepsConditions(
  records: ConditionalRecords,
  name: string,
  random: Random,
): Promise<boolean> {
  const write = (version: string | undefined): ReturnType<ConditionalRecords['replace']> =>
    records.replace(name, Buffer.from(`${random.bytes(16).toString('hex')}\n`), version);
  const mustWrite = async (version: string | undefined): Promise<string> => {
    const result = await write(version);
    if (result.outcome === 'conflict') throw new Error(`somebody else has changed ${name}`);
    return result.version;
  };
  const old = (await records.read(name))?.version ?? (await mustWrite(undefined));
  await mustWrite(old);
  return (
    (await write(old)).outcome === 'conflict' && (await write(undefined)).outcome === 'conflict'
  );
}
