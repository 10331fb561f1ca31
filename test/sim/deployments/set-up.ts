/** The past of a cluster, up to its first disaster. */
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import type { Case } from './cases.js';
import { memberAt, type Site } from './site.js';
import { type Stage, untilHealthy } from './stage.js';

/** More terms and entries than a new cluster reaches during an emergency. */
const AGED_TERM = 8;
const AGED_WRITES = 100;

export async function setUp(played: Case, stage: Stage): Promise<void> {
  const { site, books, recipes } = stage;
  const { machines, founders } = site;
  const first = machines[0] as SimMachine;
  recipes.isScripted = true;
  for (const machine of machines) {
    if (founders.includes(machine)) machine.start();
    else machine.disable();
  }
  for (const machine of founders) books.mayBootstrap.add(machine);
  await site.insist('the first start', () => first.service !== undefined);
  books.mayBootstrap.clear();
  books.wanted = books.timelineOf(first);
  if (played.disasters.some(({ twist }) => twist === 'copied before it grew')) {
    await site.insist('the first write', () => stage.clients.visit(first));
    stage.loneDisk = books.copyDisk(first);
  }
  for (const machine of machines)
    if (!founders.includes(machine)) await recipes.add(machine, first);
  if (played.replaced !== 'none') await replaceFounders(played, stage);
  if (played.deployment === 'kubeadm upgrade') await upgrade(site);
  if (played.isAged) await age(stage);
  recipes.isScripted = false;
}

async function replaceFounders({ replaced }: Case, stage: Stage): Promise<void> {
  const { site, recipes } = stage;
  for (const machine of replaced === 'all' ? site.voters : site.voters.slice(0, 1)) {
    await untilHealthy(stage);
    const other = site.voters.find((each) => each !== machine) as SimMachine;
    if (site.deployment === 'chart') await recipes.deleteClaims([machine]);
    else if (replaced === 'first') await recipes.add(machine, other);
    else {
      machine.loseDisk();
      await recipes.replace(machine, other);
    }
  }
}

async function upgrade(site: Site): Promise<void> {
  for (const machine of site.voters) {
    machine.configure({ initialClusterState: 'new', initialMembers: [memberAt(machine)] });
    await restart(site, machine);
  }
}

async function restart(site: Site, machine: SimMachine): Promise<void> {
  await machine.stop();
  machine.start();
  await site.insist(`the restart of ${machine.name}`, () => machine.service !== undefined);
}

/** The members' limits are small, so these writes truncate the WAL. */
async function age(stage: Stage): Promise<void> {
  const { site } = stage;
  const first = site.machines[0] as SimMachine;
  await untilHealthy(stage);
  await site.insist('the elections', async () => {
    const leader = site.voters.find(({ server }) => server?.isLeader);
    const next = site.voters.find((each) => each !== leader)?.server;
    if (leader?.server === undefined) return false;
    if (leader.server.term >= AGED_TERM) return true;
    if (next === undefined) await restart(site, leader);
    else await leader.server.leadership.moveTo(next.memberId);
    return false;
  });
  const client = new SimClient(first, site.scheduler);
  const put = () => client.call(KV.methods.put, { key: Buffer.from('filler') });
  for (let count = 0; count < AGED_WRITES; count += 20) {
    await site.insist(
      'the writes',
      async () => !!(await Promise.all(Array.from({ length: 20 }, put))),
    );
  }
}
