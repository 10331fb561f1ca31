import assert from 'node:assert/strict';
import { cpSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { backendDirectory } from '../../../src/base/layout.js';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { Dice } from '../../support/dice.js';
import { removeDirectory } from '../../support/directories.js';
import type { FileSystem } from '../../support/loop-disk.js';
import { freePlace, initialClusterFlag } from '../../support/machine.js';
import { oracleServer, type Program } from '../../support/programs.js';
import { waitUntil } from '../../support/wait.js';
import { CachedDisk } from './cached-disk.js';
import { type Clients, MixedClients } from './clients.js';
import { PoweredMachine } from './machine.js';
import { OldDataClients } from './old-data.js';
import { PHASES, type Phase, type PhaseName } from './phases.js';
import type { Tally } from './tally.js';

/** Small, so that the WAL is truncated and LevelDB is synced many times between two failures. */
const FLAGS = ['--snapshot-count=100', '--snapshot-catchup-entries=50', '--max-wals=1'];
/** Members outlive their disks by this time: they must acknowledge nothing more, and their logs get written. */
const AFTERLIFE_MS = 500;
/** Each failure of a disk draws the chance of its cached sectors from these. */
const SURVIVING_PERCENTS = [0, 20, 50, 80, 95];
const SLOW_FLUSH_MS = 300;
/** Between failures of single members. Each write may then have to wait for the slow disk. */
const FEW_WRITES = 30;

/** How a trial differs from the usual one. */
export interface Conditions {
  /** More flags of kvorum. */
  readonly flags?: readonly string[];
  /** Of each disk, at first. */
  readonly freeBytes?: number;
  /** Once the members serve, this one's disk becomes slow. Clients write through it, and phases are aimed at it. */
  readonly slowDiskAt?: 'leader' | 'follower';
  /** After the first mount. */
  readonly mountOptions?: readonly string[];
  /** A failure takes the whole cache. */
  readonly losesWholeCache?: true;
}

export interface TrialOptions extends Conditions {
  /** An empty directory for images, mount points and logs. */
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly size: number;
  readonly seed: string;
}

/**
 * One cluster, from empty disks through some power failures. Each failure has these steps:
 *
 * 1. The members start. Unless the failure is aimed at the start, their data is verified, and clients write.
 * 2. One member enters the phase, and a random time passes.
 * 3. The power of all disks fails, each in its next flush.
 * 4. The processes are killed, and the file systems are mounted again.
 */
export class Trial {
  readonly #machines: readonly PoweredMachine[];
  readonly #conditions: Conditions;
  readonly #tally: Tally;
  /** The clients have dice of their own, because the number of their throws depends on timing. */
  readonly #dice: Dice;
  #clients: Clients;

  static async create(options: TrialOptions, tally: Tally): Promise<Trial> {
    const machines: PoweredMachine[] = [];
    for (let number = 1; number <= options.size; number++) {
      const name = `m${number}`;
      const dice = new Dice(`${options.seed},${name}`);
      const disk = new CachedDisk(join(options.directory, name), options.fileSystem, dice);
      await disk.powerOn();
      if (options.freeBytes) disk.shrinkTo(options.freeBytes);
      disk.sync();
      machines.push(new PoweredMachine(await freePlace(name, disk.dataDirectory), disk));
    }
    return new Trial(options, machines, tally);
  }

  private constructor(options: TrialOptions, machines: readonly PoweredMachine[], tally: Tally) {
    this.#machines = machines;
    this.#conditions = options;
    this.#tally = tally;
    this.#dice = new Dice(options.seed);
    this.#clients = new MixedClients(
      new Dice(this.#dice.below(2 ** 31)),
      options.slowDiskAt !== undefined,
    );
  }

  /** Leaves the data of a real etcd that was killed under load. */
  async beginWithEtcd(): Promise<void> {
    const etcd = oracleServer();
    assert.ok(etcd, 'there is no etcd');
    await this.#start(this.#machines, etcd);
    await this.#clients.write(this.#dice.oneOf(this.#machines));
    await this.#kill();
  }

  /** Leaves the data that one of these commits has written, which is that of a single member. */
  beginWithOldData(commits: readonly string[]): void {
    const dice = this.#dice;
    this.#clients = new OldDataClients(
      dice.oneOf(commits),
      dice.oneOf(this.#machines),
      new Dice(dice.below(2 ** 31)),
    );
  }

  /**
   * Lets the power fail under writes, so that only the WAL can have kept them. `--unsafe-no-fsync` does not reach the
   * store, and a member refuses to start on a store that is ahead of its WAL. So the stores of the first start are put
   * back: the members then serve, and it is up to the clients to notice a loss.
   */
  async failWithOnlyTheWal(): Promise<void> {
    await this.#start();
    await this.#kill();
    for (const { dataDirectory, disk } of this.#machines) {
      cpSync(backendDirectory(dataDirectory), `${dataDirectory}.first`, { recursive: true });
      await disk.powerOn(this.#conditions.mountOptions);
    }
    await this.failDuring('writes');
    for (const { dataDirectory } of this.#machines) {
      removeDirectory(backendDirectory(dataDirectory));
      renameSync(`${dataDirectory}.first`, backendDirectory(dataDirectory));
    }
  }

  /** With `isOneAtATime`, the members first lose their power one after the other. */
  async failDuring(name: PhaseName, isOneAtATime = false): Promise<void> {
    const phase: Phase = PHASES[name];
    let target = this.#dice.oneOf(this.#machines);
    const started = this.#start();
    if (phase.isInStart) {
      // The failure ends these starts. One that ends earlier is noticed below.
      started.catch(() => {});
    } else {
      await started;
      await this.#clients.verify(this.#machines);
      const slow = await this.#slowDown();
      await this.#clients.write(this.#dice.oneOf(this.#machines));
      if (slow) await this.#clients.write(slow);
      target = slow ?? target;
      if (isOneAtATime) await this.#failOneAtATime(target);
    }
    // A slow leader that has handed over would only repeat the scenario of the follower.
    const hasRole =
      phase.isInStart || this.#conditions.slowDiskAt !== 'leader' || (await target.isLeader());
    await phase.begin(target, this.#clients.login);
    // Aim early until the phase has been hit: a fast machine leaves it before the window ends.
    await delay(this.#dice.below(phase.windowMs) / (this.#tally.hasHit(name) ? 1 : 10));
    await this.#cutPower(this.#machines);
    this.#tally.noteFailure(name, hasRole && (await phase.wasHit(target, this.#allBut(target))));
  }

  /** Verifies what the last failure has left. */
  async finish(): Promise<void> {
    await this.#start();
    await this.#clients.verify(this.#machines);
    await this.#kill();
    for (const machine of this.#machines) this.#tally.noteRun(machine);
    this.#tally.verifiedWrites += this.#clients.acknowledged;
  }

  /** Only the logs remain. */
  async remove(): Promise<void> {
    await this.#kill();
    for (const { disk } of this.#machines) await disk.remove();
  }

  /** Returns the machine whose disk is now slow, if there is to be one. */
  async #slowDown(): Promise<PoweredMachine | undefined> {
    const role = this.#conditions.slowDiskAt;
    if (role === undefined) return undefined;
    const leader = await waitUntil('a leader', async () => {
      const leads = await Promise.all(this.#machines.map((machine) => machine.isLeader()));
      return this.#machines[leads.indexOf(true)];
    });
    const slow = role === 'leader' ? leader : this.#dice.oneOf(this.#allBut(leader));
    slow.disk.slowDown(SLOW_FLUSH_MS);
    return slow;
  }

  /**
   * The slow member fails first, while it has answered more than its disk has. While another one is down, every quorum
   * needs the slow disk. A member that is back must not serve an earlier revision than it did, even in a serializable read.
   */
  async #failOneAtATime(slow: PoweredMachine): Promise<void> {
    const request = { key: Buffer.from('any'), serializable: true };
    for (const machine of [slow, ...this.#allBut(slow)]) {
      const revision = async () =>
        (await machine.call(KV.methods.range, request)).header?.revision ?? 0;
      const before = await revision();
      await this.#cutPower([machine]);
      this.#tally.noteSingleFailure();
      await this.#clients.write(
        machine === slow ? this.#dice.oneOf(this.#allBut(slow)) : slow,
        FEW_WRITES,
      );
      await this.#start([machine]);
      assert.ok((await revision()) >= before, `${machine.name} is back before revision ${before}`);
      slow.disk.slowDown(SLOW_FLUSH_MS);
      await this.#clients.write(slow, FEW_WRITES);
    }
  }

  /** Steps 3 and 4. */
  async #cutPower(machines: readonly PoweredMachine[]): Promise<void> {
    for (const machine of this.#machines) {
      assert.ok(machine.member.isRunning, `${machine.name} ended by itself:\n${machine.readLog()}`);
    }
    const { losesWholeCache, mountOptions } = this.#conditions;
    // Until sectors have been lost, none survives: a flush often has only one or two.
    const percents = losesWholeCache || !this.#tally.hasLostSectors ? [0] : SURVIVING_PERCENTS;
    const outages = machines.map(({ disk }) => disk.cutPower(this.#dice.oneOf(percents)));
    for (const outage of await Promise.all(outages)) this.#tally.noteOutage(outage);
    await delay(AFTERLIFE_MS);
    await this.#kill(machines);
    for (const machine of machines) {
      this.#tally.noteRun(machine);
      await machine.disk.powerOn(mountOptions);
      machine.disk.giveBack();
    }
  }

  async #start(machines = this.#machines, etcd?: Program): Promise<void> {
    const flags = etcd ? ['--snapshot-count=100'] : [...FLAGS, ...(this.#conditions.flags ?? [])];
    flags.push(initialClusterFlag(this.#machines));
    await Promise.all(machines.map((machine) => machine.start(flags, etcd)));
  }

  async #kill(machines = this.#machines): Promise<void> {
    await Promise.all(machines.map((machine) => machine.kill()));
    await this.#clients.stop();
  }

  #allBut(machine: PoweredMachine): PoweredMachine[] {
    return this.#machines.filter((other) => other !== machine);
  }
}
