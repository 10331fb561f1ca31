import assert from 'node:assert/strict';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import { snapshotWith } from '../recovery/first-files.js';
import type { Timeline } from './books.js';
import type { Disaster, Occupant } from './cases.js';
import { restoreOn, saveSnapshot } from './snapshots.js';
import { leaveAlone, limitWrites, type Stage, untilHealthy } from './stage.js';

const FOREIGN_SNAPSHOT = await snapshotWith('foreign');

/** Routine work on a healthy cluster, which etcd gets through without an emergency. */
export class Mishaps {
  readonly #disaster: Disaster;
  readonly #stage: Stage;
  readonly #first: SimMachine;

  constructor(disaster: Disaster, stage: Stage) {
    this.#disaster = disaster;
    this.#stage = stage;
    this.#first = stage.site.machines[0] as SimMachine;
  }

  /** The last machine leaves the cluster and gets an occupant, which still runs at `member add`. */
  async addOccupied(occupant: Occupant, isLearner: boolean): Promise<void> {
    const { site, books, recipes } = this.#stage;
    const spare = site.machines.at(-1) as SimMachine;
    const { wanted } = books;
    await recipes.stop(spare);
    await recipes.remove(spare, this.#first);
    limitWrites(this.#disaster, this.#stage);
    site.note(`${spare.name} gets a ${occupant}`);
    if (occupant.endsWith('clone')) await this.#cloneTo(spare, occupant === 'forced clone');
    else if (occupant === 'trial restore') await this.#restore([spare]);
    else {
      await restoreOn(spare, FOREIGN_SNAPSHOT, [spare]);
      books.noteRestored(spare, books.beginForeign(spare.options.initialClusterToken));
    }
    site.boot(spare);
    await leaveAlone(this.#stage);
    books.wanted = wanted;
    site.note(`the operator adds ${spare.name}`);
    await recipes.addMember(spare, this.#first, isLearner);
    await leaveAlone(this.#stage);
    await recipes.emptyAndJoin(spare, this.#first);
  }

  /** A clone is forced in a network of its own, because a quorum beside it would prevent that. */
  async #cloneTo(spare: SimMachine, isForced: boolean): Promise<void> {
    const { site, books, recipes } = this.#stage;
    spare.disk = books.copyDisk(site.dice.oneOf(site.voters), { isClone: true });
    if (!isForced) return;
    site.takeAway(spare, 'cut off');
    spare.enable();
    await site.insist('the clone does not start', () => spare.server !== undefined);
    await recipes.force(spare);
    await site.insist('the clone is not forced', () => spare.service !== undefined);
    books.forced = undefined;
  }

  /** All are restored from a snapshot, and serve. Then a playbook runs the same restore on one of them. */
  async restoreTwice(isLeader: boolean): Promise<void> {
    const { site, books, recipes } = this.#stage;
    limitWrites(this.#disaster, this.#stage);
    const { snapshot, timeline } = await this.#restore(site.machines);
    const olderKeys = new Set(timeline.owed.map(({ key }) => key));
    books.wanted = timeline;
    for (const machine of site.machines) site.boot(machine);
    await untilHealthy(this.#stage);
    const machine = site.machines.find(({ server }) => server?.isLeader === isLeader);
    assert.ok(machine);
    await recipes.stop(machine);
    site.note(`${machine.name} is restored again`);
    await restoreOn(machine, snapshot, site.machines);
    books.noteRestored(machine, timeline, { olderKeys, isRestoredAgain: true });
    site.hasOlderCopy ||= !isLeader;
    site.boot(machine);
    await leaveAlone(this.#stage);
    // As with etcd, a follower exits while its leader counts on the entries that it has lost.
    if (!isLeader && machine.service === undefined) await recipes.moveLeader();
  }

  async #restore(
    machines: readonly SimMachine[],
  ): Promise<{ snapshot: Buffer; timeline: Timeline }> {
    const { site, books } = this.#stage;
    const keys = books.keysAt(this.#first);
    const snapshot = await saveSnapshot(new SimClient(this.#first, site.scheduler));
    const timeline = books.beginRestore(this.#first.options.initialClusterToken, keys);
    site.note(`the operator restores a snapshot on ${machines.map(({ name }) => name)}`);
    for (const machine of machines) machine.disable();
    for (const machine of machines) {
      await restoreOn(machine, snapshot, machines);
      books.noteRestored(machine, timeline);
    }
    return { snapshot, timeline };
  }
}
