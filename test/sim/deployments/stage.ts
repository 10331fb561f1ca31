import type { SimDisk } from '../disk.js';
import { type Books, hasKey } from './books.js';
import type { Disaster } from './cases.js';
import type { Clients, Judges } from './clients.js';
import type { Recipes } from './recipes.js';
import type { Site } from './site.js';

/** Until the operator comes, and how long a machine that has booted is left to its supervisor. */
const UNATTENDED_MS = [11_000, 15_000] as const;

/** All that takes part in a case. */
export interface Stage {
  readonly site: Site;
  readonly books: Books;
  readonly judges: Judges;
  readonly clients: Clients;
  readonly recipes: Recipes;
  /** A copy of the first machine's disk from before the others were added, if the case needs one. */
  loneDisk?: SimDisk;
}

export async function leaveAlone({ site, judges }: Stage): Promise<void> {
  await site.scheduler.sleep(site.dice.between(...UNATTENDED_MS));
  await site.insist('the second judge', () => judges.service.isSatisfied);
}

/** The timelines that have begun so far are the old ones. */
export function limitWrites({ writes }: Disaster, { books, clients }: Stage): void {
  const old = new Set(books.timelines);
  clients.writesOn = (timeline) => ['both', old.has(timeline) ? 'old' : 'new'].includes(writes);
}

/** All machines are members of the wanted cluster, serve and are ready. They and the backup have its last write, which a restore would give. */
export async function untilHealthy({ site, books, clients, recipes }: Stage): Promise<void> {
  const { machines, bucket } = site;
  for (const machine of machines) {
    await site.insist(`${machine.name} is not healthy`, async () => {
      const { cluster, witness } = machine.server ?? {};
      const hasAll = machines.every((each) => {
        const member = cluster?.member(each.server?.memberId ?? 0n);
        return member !== undefined && (!member.isLearner || each === site.learner);
      });
      if (!hasAll || cluster?.memberCount !== machines.length) return false;
      if (books.timelineOf(machine) !== books.wanted) return false;
      if (witness !== undefined && witness.status.state !== 'ready') return false;
      if (!(await clients.visit(machine))) return false;
      return machine.server?.isLearner || (await machine.askReady()) !== undefined;
    });
  }
  const { key = '' } = books.wanted?.owed.at(-1) ?? {};
  await site.insist('the last write does not get everywhere', async () => {
    const conflict = machines.map(({ backup }) => backup?.conflict).find(Boolean);
    if (conflict !== undefined) {
      await recipes.followAdvice(conflict);
      throw new Error(conflict);
    }
    return (
      machines.every((each) => hasKey(each, key)) &&
      (!bucket || (bucket.hasKey(key) && bucket.hasFullBackup))
    );
  });
}
