/** The steps of docs/emergencies*.md, and of the chart's README. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { acceptTimeline, readCatalog } from '../../../src/backup/index.js';
import { DAMAGED_MEMBER, layoutOf, UNFINISHED_MEMBER } from '../../../src/base/layout.js';
import { formatId } from '../../../src/membership/index.js';
import { Cluster } from '../../../src/proto/generated/etcdserverpb.js';
import { makeDurableDirectory } from '../../../src/storage/make-directory.js';
import { SimClient } from '../client.js';
import { DATA_DIR, type SimMachine } from '../member.js';
import { type BootstrapFlags, Restore } from '../recovery/commands.js';
import type { Books, Timeline } from './books.js';
import type { SiteBucket } from './bucket.js';
import { memberAt, type Site } from './site.js';

const { memberList, memberRemove, memberAdd, memberPromote } = Cluster.methods;
/** Between two steps. */
const TYPING_MS = [100, 600] as const;
/** Now and then, and after a reboot: mostly long enough for the supervisor to restart whatever has ended. */
const THINKING_MS = [2000, 8000] as const;
const THINKING_PERCENT = 15;
const REBOOT_PERCENT = 20;
/** How long the operator waits for a forced member, before beginning again at step 2. */
const FORCING_MS = 30_000;

export class Recipes {
  readonly #site: Site;
  readonly #books: Books;
  /** No time passes between steps. */
  isScripted = false;
  #copies = 0;
  /** What a test restore has changed. */
  readonly #settingsToUndo = new Map<SimMachine, Partial<BootstrapFlags>>();

  constructor(site: Site, books: Books) {
    this.#site = site;
    this.#books = books;
  }

  /** Time passes after each step. The page disables the unit, but here it starts again if its machine reboots. */
  async #step(what: string, act: () => unknown, stopped?: SimMachine): Promise<void> {
    const site = this.#site;
    // A member may have stopped since the last look. That is judged by the data that it had, which this step may replace.
    site.judge(site.onLook);
    site.note(`the operator ${what}`);
    await act();
    if (this.isScripted) return;
    const reboots = stopped !== undefined && !site.isKubeadm && site.dice.chance(REBOOT_PERCENT);
    if (reboots) {
      site.note(`${stopped.name} reboots`);
      stopped.losePower();
      stopped.enable();
    }
    const [fromMs, toMs] = reboots || site.dice.chance(THINKING_PERCENT) ? THINKING_MS : TYPING_MS;
    await site.scheduler.sleep(site.dice.between(fromMs, toMs));
    if (reboots) stopped.disable();
  }

  stop(machine: SimMachine): Promise<void> {
    return this.#step(`stops ${machine.name}`, () => machine.disable());
  }

  /** `kvorum move-leader`, if another voter serves. */
  async moveLeader(): Promise<void> {
    const serving = this.#site.voters.flatMap(({ service, server }) => (service && server) ?? []);
    const leader = serving.find(({ isLeader }) => isLeader);
    const next = serving.find((each) => each !== leader);
    if (leader && next)
      await this.#step('moves the leader', () => leader.leadership.moveTo(next.memberId));
  }

  /** "The quorum is lost". Nothing is forced beside a leader, or while a majority has its data. */
  async regainQuorum(survivors: () => readonly SimMachine[]): Promise<void> {
    const site = this.#site;
    const hasLeader = (): boolean =>
      survivors().some(({ server, service }) => service && server?.isLeader);
    await site.insist('the quorum is lost', async () => {
      if (hasLeader()) return true;
      const survivor = survivorToForce(survivors());
      if (survivor === undefined) return false;
      await this.force(survivor);
      return await site.waitFor(hasLeader, FORCING_MS);
    });
    this.#books.forced = undefined;
  }

  /** The setting stays in place. */
  async force(survivor: SimMachine): Promise<void> {
    const site = this.#site;
    const isChart = site.deployment === 'chart';
    if (isChart) {
      await this.deleteClaims(site.machines.filter((machine) => machine !== survivor));
      await this.#restart(survivor);
      await site.insist('the new pod', () => survivor.server !== undefined);
    }
    const { logEnd } = survivor.server ?? {};
    if (logEnd === undefined) return;
    this.#books.noteForcing(survivor, logEnd);
    await this.#step(`gives ${survivor.name} the setting ${logEnd.occasion}`, () => {
      for (const machine of isChart ? site.machines : [survivor])
        machine.configure({ forceNewClusterOnce: logEnd.occasion });
    });
    await this.#restart(survivor);
  }

  #restart(machine: SimMachine): Promise<void> {
    return this.#step(`restarts ${machine.name}`, () => {
      machine.kill();
      machine.start();
    });
  }

  /** "Restore everything", on the machines that can be reached, or on new ones. */
  async restore(bucket: SiteBucket): Promise<void> {
    const site = this.#site;
    if (site.reached.length === 0) for (const machine of site.machines) site.connect(machine);
    const { reached } = site;
    const first = reached[0] as SimMachine;
    // Step 1: the list is the same everywhere, and a majority of its machines can be reached.
    const namesAt = ({ options }: SimMachine) => options.initialMembers.map(({ name }) => name);
    const isSame = reached.every((machine) => `${namesAt(machine)}` === `${namesAt(first)}`);
    const isWhole = !site.isKubeadm && isSame && 2 * reached.length > namesAt(first).length;
    for (const machine of reached) await this.stop(machine);
    const flags = isWhole ? {} : { initialMembers: [memberAt(first)] };
    this.#books.wanted = await this.#restoreOn(isWhole ? reached : [first], bucket, flags);
  }

  /** "Restore on one machine", while the others run. A copy gets a token of its own. */
  async restoreForTest(machine: SimMachine, isCopy: boolean): Promise<void> {
    const { bucket } = this.#site;
    assert.ok(bucket);
    const { initialClusterToken } = machine.options;
    await this.stop(machine);
    const token = isCopy ? { initialClusterToken: 'test' } : {};
    machine.configure(token);
    await this.#restoreOn([machine], bucket, { initialMembers: [memberAt(machine)] });
    this.#settingsToUndo.set(machine, { initialClusterToken });
  }

  async #restoreOn(
    machines: readonly SimMachine[],
    bucket: SiteBucket,
    flags: Partial<BootstrapFlags>,
  ): Promise<Timeline> {
    const guard = join(DATA_DIR, UNFINISHED_MEMBER);
    for (const machine of machines) {
      const addGuard = () =>
        machine.runCommand('backup restore', ({ disk }) => makeDurableDirectory(guard, disk));
      await this.#step(`creates ${guard} on ${machine.name}`, addGuard, machine);
    }
    for (const machine of machines) await this.#moveAside(machine, machine);
    bucket.chosenCluster = formatId(this.#books.wanted?.clusterId ?? 0n);
    const restore = new Restore(bucket);
    const timeline = this.#books.beginRestore(machines[0]?.options.initialClusterToken ?? '');
    for (const machine of machines) {
      const run = async (): Promise<void> => {
        await this.#site.insist(`the restore of ${machine.name}`, () =>
          restore.run(machine, flags).then(() => true),
        );
        this.#books.noteRestored(machine, timeline);
      };
      await this.#step(`restores ${machine.name}`, run, machine);
    }
    for (const machine of machines)
      await this.#step(`starts ${machine.name}`, () => machine.enable());
    return timeline;
  }

  /** Runs the `backup accept` that the finding `backup_conflict` prints, if it prints one. */
  async followAdvice(conflict: string): Promise<void> {
    const { bucket, machines } = this.#site;
    const [command, name] = /etcdutl backup accept \S+ --history=(\S+)$/.exec(conflict) ?? [];
    if (bucket === undefined || command === undefined) return;
    bucket.chosenCluster = formatId(this.#books.wanted?.clusterId ?? 0n);
    const accept = () =>
      machines[0]?.runCommand('backup restore', async ({ clock }) => {
        const storage = bucket.storageFor(clock);
        const timelines = await readCatalog(storage, clock);
        const named = timelines.find((each) => each.name === name) ?? assert.fail(name);
        await acceptTimeline(named, timelines, () => storage);
      });
    await this.#step(`runs ${command}`, accept);
  }

  /** The chart's pods get new volumes, on other nodes if theirs are out of reach. */
  async deleteClaims(machines: readonly SimMachine[]): Promise<void> {
    await this.#step(`deletes the claims and pods of ${machines.map(({ name }) => name)}`, () => {
      for (const machine of machines) machine.loseDisk();
      for (const machine of machines) this.#site.boot(machine);
    });
  }

  /** What a member that waits prints as the way to begin empty on these machines. */
  async beginEmpty(machines: readonly SimMachine[]): Promise<void> {
    const site = this.#site;
    const books = this.#books;
    const initial = site.isKubeadm
      ? machines.slice(0, 1)
      : site.voters.filter((each) => machines.includes(each));
    const first = initial[0] as SimMachine;
    const initialClusterToken = `${first.options.initialClusterToken}-new`;
    await this.#step(`begins empty with the token ${initialClusterToken}`, () => {
      for (const machine of machines) {
        machine.disable();
        machine.configure({ initialClusterToken });
        // One that has never opened a store keeps what it has learned.
        if (machine.hasServed) machine.loseDisk();
      }
      for (const machine of initial) {
        machine.configure({ initialClusterState: 'new', initialMembers: initial.map(memberAt) });
        // A lone member waits for those whom the witness lists, unless it starts once without it.
        machine.hasWitness = initial.length > 1;
        books.mayBootstrap.add(machine);
        site.boot(machine);
      }
    });
    await site.insist('nobody begins', () => first.service !== undefined);
    books.wanted = books.timelineOf(first);
    if (first.hasWitness) return;
    first.hasWitness = true;
    await this.#restart(first);
  }

  /** "One machine has lost its data": it joins at its next start, with the settings that it has. */
  async replace(machine: SimMachine, at: SimMachine): Promise<void> {
    await this.#step(`replaces ${machine.name}`, async () => {
      await this.remove(machine, at);
      await this.addMember(machine, at);
    });
    await this.#promote(machine, at);
  }

  /** "Add the other machines", after `member remove` if the cluster lists it. `kubeadm join` does the same. */
  async add(machine: SimMachine, at: SimMachine): Promise<void> {
    const site = this.#site;
    const stopped = site.reached.includes(machine) ? machine : undefined;
    do {
      await this.stop(machine);
      await this.#step(`adds ${machine.name}`, async () => {
        await this.remove(machine, at);
        await this.addMember(machine, at);
      });
      const listed = site.machines.filter((each) => at.server?.cluster.members().some(isAt(each)));
      const settings = {
        ...this.#settingsToUndo.get(machine),
        initialClusterState: 'existing',
        initialMembers: listed.map(memberAt),
      } as const;
      this.#settingsToUndo.delete(machine);
      await this.#step(
        `gives ${machine.name} its settings`,
        () => machine.configure(settings),
        stopped,
      );
      // The table: if the learner has started before step 4, remove it and begin again.
    } while (this.#hasStarted(machine, at));
    await this.#moveAside(machine, stopped);
    await this.#step(`starts ${machine.name}`, () => site.boot(machine));
    await this.#promote(machine, at);
  }

  /** What etcd's manual says after `member add`, for a machine that is the last to join. */
  async emptyAndJoin(machine: SimMachine, at: SimMachine): Promise<void> {
    const site = this.#site;
    await this.stop(machine);
    await this.#step(`empties and starts ${machine.name}`, () => {
      machine.loseDisk();
      machine.configure({
        initialClusterState: 'existing',
        initialMembers: site.machines.map(memberAt),
      });
      site.boot(machine);
    });
    await this.#promote(machine, at);
  }

  #hasStarted(machine: SimMachine, at: SimMachine): boolean {
    const { id } = at.server?.cluster.members().find(isAt(machine)) ?? {};
    return this.#books.dataOf(machine)?.memberId === id;
  }

  async #moveAside(machine: SimMachine, stopped: SimMachine | undefined): Promise<void> {
    const { memberDirectory } = layoutOf(DATA_DIR);
    const aside = join(DATA_DIR, `${DAMAGED_MEMBER}${++this.#copies}`);
    const move = async (): Promise<void> => {
      await machine.runCommand('backup restore', async ({ disk }) => {
        if (!(await disk.exists(memberDirectory))) return;
        await disk.rename(memberDirectory, aside);
        await disk.syncDirectory(DATA_DIR);
      });
      machine.hasServed = false;
    };
    await this.#step(`moves the data of ${machine.name} aside`, move, stopped);
  }

  async #listed(machine: SimMachine, client: SimClient) {
    return (await client.call(memberList, { linearizable: true })).members.find(isAt(machine));
  }

  async remove(machine: SimMachine, at: SimMachine): Promise<void> {
    const client = new SimClient(at, this.#site.scheduler);
    await this.#site.insist(`member remove ${machine.name}`, async () => {
      const member = await this.#listed(machine, client);
      if (member !== undefined) await client.call(memberRemove, { id: member.id });
      return true;
    });
  }

  async addMember(machine: SimMachine, at: SimMachine, isLearner = true): Promise<void> {
    const client = new SimClient(at, this.#site.scheduler);
    await this.#site.insist(`member add ${machine.name}`, async () => {
      if ((await this.#listed(machine, client)) === undefined)
        await client.call(memberAdd, { peerUrls: [machine.peerUrl], isLearner });
      return true;
    });
  }

  async #promote(machine: SimMachine, at: SimMachine): Promise<void> {
    const client = new SimClient(at, this.#site.scheduler);
    await this.#site.insist(`${machine.name} does not join`, async () => {
      const member = at.server?.cluster.members().find(isAt(machine));
      if (member?.isLearner === false) return true;
      if (machine.service === undefined) return false;
      if (machine === this.#site.learner) return true;
      await client.call(memberPromote, { id: member?.id ?? 0n });
      return false;
    });
  }
}

/** As `status --cluster` says: the member with the newest log, unless voters that have it all are a majority. */
function survivorToForce(survivors: readonly SimMachine[]): SimMachine | undefined {
  const answers = survivors.flatMap((machine) => {
    const { server } = machine;
    return server ? { machine, server, ...server.logEnd } : [];
  });
  if (answers.length < survivors.length || answers.some(({ server }) => server.isLeader))
    return undefined;
  const [newest] = answers.sort(
    (a, b) =>
      b.term - a.term || b.index - a.index || Number(b.server.isVoter) - Number(a.server.isVoter),
  );
  if (newest === undefined || !newest.server.isVoter) return newest?.machine;
  const voters = newest.server.cluster.votingMembers();
  const present = voters.filter(({ id }) => answers.some(({ server }) => server.memberId === id));
  return 2 * present.length > voters.length ? undefined : newest.machine;
}

export const isAt =
  ({ peerUrl }: SimMachine) =>
  ({ peerUrls }: { readonly peerUrls: readonly string[] }): boolean =>
    peerUrls.includes(peerUrl);
