/** Starts and restores that are refused for the data's sake, and an operator who knows only what they print. */
import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { parseFileName } from '../../../src/backup/index.js';
import { silentLogger } from '../../../src/base/logger.js';
import { formatId } from '../../../src/membership/index.js';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../client.js';
import { DATA_DIR, SimMachine } from '../member.js';
import { SimNetwork } from '../network.js';
import { Restore } from '../recovery/commands.js';
import { hasKey } from './books.js';
import type { SiteBucket } from './bucket.js';
import type { Disaster, Refusal } from './cases.js';
import { memberAt } from './site.js';
import { leaveAlone, limitWrites, type Stage, untilHealthy } from './stage.js';

const DRILL_KEY = 'drill';
/** The copy asks several times meanwhile. */
const REHEARSAL_MS = 70_000;

/** Each ends with a member that serves the wanted data. The other machines may still have to join it. */
export class Refusals {
  readonly #disaster: Disaster;
  readonly #stage: Stage;
  readonly #bucket: SiteBucket;

  constructor(disaster: Disaster, stage: Stage) {
    this.#disaster = disaster;
    this.#stage = stage;
    this.#bucket = stage.site.bucket ?? assert.fail('these cases need a backup');
  }

  play(refusal: Refusal): Promise<void> {
    limitWrites(this.#disaster, this.#stage);
    const plays: Record<Refusal, () => Promise<void>> = {
      'begin anew beside the backup': () => this.#beginAnew(),
      'lose all while the backup is away': () => this.#loseAllWithoutBackup(),
      'restore into the wrong directory': () => this.#misplaceRestore(),
      'leave the time of a restore in place': () => this.#leaveTime(),
      rehearse: () => this.#rehearse(false),
      'rehearse while the cluster is down': () => this.#rehearse(true),
    };
    return plays[refusal]();
  }

  /** The machines are off, and have empty disks. */
  #loseAll(): void {
    const { site } = this.#stage;
    site.note('all disks are lost');
    for (const machine of site.machines) site.takeAway(machine, 'off');
    for (const machine of site.machines) machine.loseDisk();
  }

  async #boot(machines: readonly SimMachine[]): Promise<void> {
    for (const machine of machines) this.#stage.site.boot(machine);
    await leaveAlone(this.#stage);
  }

  async #read(machine: SimMachine, advice: RegExp): Promise<RegExpExecArray> {
    const { site } = this.#stage;
    await site.insist(`${machine.name} does not advise ${advice}`, () =>
      advice.test(site.adviceAt(machine)),
    );
    return advice.exec(site.adviceAt(machine)) as RegExpExecArray;
  }

  async #beginAnew(): Promise<void> {
    const { site, recipes } = this.#stage;
    this.#loseAll();
    await this.#boot(site.machines);
    await this.#read(site.founders[0] as SimMachine, /a new --initial-cluster-token/);
    await recipes.beginEmpty(site.machines);
  }

  async #loseAllWithoutBackup(): Promise<void> {
    const { site, books, recipes } = this.#stage;
    const before = books.wanted;
    this.#loseAll();
    this.#bucket.isAway = true;
    await this.#boot(site.machines);
    await this.#read(site.founders[0] as SimMachine, /which may have its data/);
    site.note('the backup is back');
    this.#bucket.heal();
    if (site.deployment === 'chart')
      return await site.insist('the pods do not restore', () => books.wanted !== before);
    await this.#read(site.founders[0] as SimMachine, /etcdutl backup restore/);
    await recipes.restore(this.#bucket);
  }

  /** The members have no backup from then on, so only the restore can keep them from beginning empty. */
  async #misplaceRestore(): Promise<void> {
    const { site, books } = this.#stage;
    const { founders } = site;
    this.#loseAll();
    this.#bucket.chosenCluster = formatId(books.wanted?.clusterId ?? 0n);
    const restore = new Restore(this.#bucket, `${DATA_DIR}/default`);
    const timeline = books.beginRestore(founders[0]?.options.initialClusterToken ?? '');
    for (const machine of founders)
      await site.insist('the restore', () => restore.run(machine).then(() => true));
    this.#bucket.empty();
    for (const machine of founders) machine.hasWitness = false;
    await this.#boot(founders);
    for (const machine of founders) {
      const [, line = ''] = await this.#read(machine, /was restored for it.* or run: ([^;]*)/);
      machine.disable();
      machine.hasWitness = true;
      site.note(`the operator runs on ${machine.name}: ${line}`);
      for (const command of line.split(' && ')) await move(machine, command);
      books.noteRestored(machine, timeline);
      site.boot(machine);
    }
    books.wanted = timeline;
  }

  /** The chart's `restore.at`. An operator whose clocks are wrong has no time to give. */
  async #leaveTime(): Promise<void> {
    const { site, books } = this.#stage;
    const restoreAt = async (unixMs: number | undefined): Promise<void> => {
      const before = books.wanted;
      for (const machine of site.machines) machine.restoreUnixMs = unixMs;
      for (const machine of site.machines) machine.kill();
      for (const machine of site.machines) site.boot(machine);
      await site.insist('the pods do not restore', () => books.wanted !== before);
    };
    this.#loseAll();
    // A write that was under way arrives.
    await site.scheduler.sleep(1000);
    const times = this.#bucket.names.map((name) => parseFileName(name)?.unixMs ?? 0);
    await restoreAt(site.hasRandomClocks ? undefined : Math.max(...times));
    this.#stage.clients.writesOn = () => true;
    await untilHealthy(this.#stage);
    this.#loseAll();
    if (!site.hasRandomClocks) {
      await this.#boot(site.machines);
      await this.#read(site.machines[0] as SimMachine, /without --initial-restore-at/);
    }
    await restoreAt(undefined);
  }

  /** A copy with the cluster's settings runs in a network of its own, and is left running. Then all is lost. */
  async #rehearse(isDown: boolean): Promise<void> {
    const { site, books, recipes } = this.#stage;
    const { scheduler, dice } = site;
    const bucket = this.#bucket;
    if (isDown) for (const machine of site.machines) site.takeAway(machine, 'off');
    const network = new SimNetwork(dice, scheduler);
    const world = { dice, scheduler, network, bucket, loadMs: 0, loggerOf: () => silentLogger };
    const initialMembers = site.founders.map(memberAt);
    const copies = site.founders.map(
      ({ name, options }) =>
        new SimMachine({ name, clockRate: 1, server: { ...options, initialMembers } }, world),
    );
    site.note('the operator rehearses a restore');
    const restore = new Restore(bucket);
    for (const copy of copies)
      await site.insist('the rehearsal', () => restore.run(copy).then(() => true));
    for (const copy of copies) copy.start();
    const client = new SimClient(copies[0] as SimMachine, scheduler);
    await site.insist(
      'a write to the copy',
      async () => !!(await client.call(KV.methods.put, { key: Buffer.from(DRILL_KEY) })),
    );
    await scheduler.sleep(REHEARSAL_MS);
    assert.equal(bucket.hasKey(DRILL_KEY), isDown, 'whether the copy has saved');
    if (isDown) for (const machine of site.machines) site.boot(machine);
    this.#stage.clients.writesOn = () => true;
    await untilHealthy(this.#stage);
    for (const copy of copies) copy.losePower();
    const before = books.wanted;
    this.#loseAll();
    await this.#boot(site.machines);
    if (site.deployment === 'chart')
      await site.insist('the pods do not restore', () => books.wanted !== before);
    else await recipes.restore(bucket);
    await site.insist('nobody serves', () => site.machines.some(({ service }) => service));
    assert.ok(
      !site.machines.some((each) => hasKey(each, DRILL_KEY)),
      "the restore has the copy's key",
    );
  }
}

/** `mv FROM TO`, where `TO` may be a directory. */
function move(machine: SimMachine, command: string): Promise<void> {
  const [, from = '', to = ''] = /^mv (\S+) (\S+)$/.exec(command) ?? assert.fail(command);
  return machine.runCommand('backup restore', async ({ disk }) => {
    const target = (await disk.exists(to)) ? `${to}/${from.split('/').at(-1)}` : to;
    await disk.rename(from, target);
    for (const path of [from, target]) await disk.syncDirectory(dirname(path));
  });
}
