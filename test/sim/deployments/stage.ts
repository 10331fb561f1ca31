import type { Books } from './books.js';
import type { Clients, Judges } from './clients.js';
import { hasKey } from './data-judge.js';
import type { Recipes } from './recipes.js';
import type { Site } from './site.js';

/** All that takes part in a case. */
export interface Stage {
  readonly site: Site;
  readonly books: Books;
  readonly judges: Judges;
  readonly clients: Clients;
  readonly recipes: Recipes;
}

/** All machines are members of the wanted cluster, serve and are ready. They and the backup have its last write. */
export async function untilHealthy({ site, books, clients }: Stage): Promise<void> {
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
  await site.insist('the last write does not get everywhere', () => {
    return (
      machines.every((each) => hasKey(each, key)) &&
      (!bucket || (bucket.hasKey(key) && bucket.hasFullBackup))
    );
  });
}
