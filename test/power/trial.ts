import assert from 'node:assert/strict';
import { cpSync, renameSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { backendDirectory } from '../../src/base/layout.js';
import { Dice } from '../support/dice.js';
import { removeDirectory } from '../support/directories.js';
import { oracleServer, type Program } from '../support/programs.js';
import { type Clients, MixedClients } from './clients.js';
import type { FileSystem } from './loop-disk.js';
import { Machine } from './machine.js';
import { OldDataClients } from './old-data.js';
import { PHASES, type Phase, type PhaseName } from './phases.js';
import type { Tally } from './tally.js';

/** Small, so that the WAL is truncated and LevelDB is synced many times between two failures. */
const FLAGS = ['--snapshot-count=100', '--snapshot-catchup-entries=50', '--max-wals=1'];
/** Members outlive their disks by this time: they must acknowledge nothing more, and their logs get written. */
const AFTERLIFE_MS = 500;

export interface TrialOptions {
  /** An empty directory for images, mount points and logs. */
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly size: number;
  readonly seed: string;
  /** More flags of kvorum. */
  readonly flags: readonly string[];
}

/**
 * One cluster, from empty disks through some power failures. Each failure has these steps:
 *
 * 1. The members start. Unless the failure is aimed at the start, their data is verified, and clients write.
 * 2. One member enters the phase, and a random time passes.
 * 3. All file systems are shut down.
 * 4. The processes are killed, and the file systems are mounted again.
 */
export class Trial {
  readonly #machines: readonly Machine[];
  readonly #flags: readonly string[];
  readonly #tally: Tally;
  /** The clients have dice of their own, because the number of their throws depends on timing. */
  readonly #dice: Dice;
  #clients: Clients;

  static async create(options: TrialOptions, tally: Tally): Promise<Trial> {
    const machines: Machine[] = [];
    for (let number = 1; number <= options.size; number++) {
      machines.push(await Machine.create(options.directory, `m${number}`, options.fileSystem));
    }
    return new Trial(options, machines, tally);
  }

  private constructor({ seed, flags }: TrialOptions, machines: readonly Machine[], tally: Tally) {
    this.#machines = machines;
    this.#flags = [...FLAGS, ...flags];
    this.#tally = tally;
    this.#dice = new Dice(seed);
    this.#clients = new MixedClients(new Dice(this.#dice.below(2 ** 31)));
  }

  /** Leaves the data of a real etcd that was killed under load. */
  async beginWithEtcd(): Promise<void> {
    const etcd = oracleServer();
    assert.ok(etcd, 'there is no etcd');
    await this.#start(['--snapshot-count=100'], etcd);
    await this.#clients.write(this.#dice.oneOf(this.#machines));
    await this.#kill();
  }

  /** Leaves the data that one of these commits has written, which is that of a single member. */
  beginWithOldData(commits: readonly string[]): void {
    this.#clients = new OldDataClients(this.#dice.oneOf(commits), this.#dice.oneOf(this.#machines));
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
      disk.sync();
    }
    await this.failDuring('writes');
    for (const { dataDirectory } of this.#machines) {
      removeDirectory(backendDirectory(dataDirectory));
      renameSync(`${dataDirectory}.first`, backendDirectory(dataDirectory));
    }
  }

  async failDuring(name: PhaseName): Promise<void> {
    const phase: Phase = PHASES[name];
    const target = this.#dice.oneOf(this.#machines);
    const started = this.#start();
    if (phase.isInStart) {
      // The failure ends these starts. One that ends earlier is noticed below.
      started.catch(() => {});
    } else {
      await started;
      await this.#clients.verify(this.#machines);
      await this.#clients.write(this.#dice.oneOf(this.#machines));
    }
    await phase.begin(target, this.#clients.login);
    // Aim early until the phase has been hit: a fast machine leaves it before the window ends.
    await delay(this.#dice.below(phase.windowMs) / (this.#tally.hasHit(name) ? 1 : 10));
    this.#assertRunning();
    await Promise.all(this.#machines.map(({ disk }) => disk.shutDown()));
    await delay(AFTERLIFE_MS);
    await this.#kill();
    for (const machine of this.#machines) {
      this.#tally.noteRun(machine);
      await machine.disk.remount();
    }
    this.#tally.noteFailure(name, await phase.wasHit(target));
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

  async #start(flags = this.#flags, etcd?: Program): Promise<void> {
    const cluster = this.#machines.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
    const allFlags = [...flags, `--initial-cluster=${cluster}`];
    await Promise.all(this.#machines.map((machine) => machine.start(allFlags, etcd)));
  }

  async #kill(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.kill()));
    await this.#clients.stop();
  }

  #assertRunning(): void {
    for (const machine of this.#machines) {
      assert.ok(machine.isRunning, `${machine.name} ended by itself:\n${machine.readLog()}`);
    }
  }
}
