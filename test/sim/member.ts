import { dirname } from 'node:path';
import { createRpcService, type RpcService } from '../../src/api/index.js';
import { backendFolder } from '../../src/base/layout.js';
import type { Logger } from '../../src/base/logger.js';
import { seededRandom } from '../../src/base/random.js';
import { peerHandlerOf } from '../../src/embed/peer-handler.js';
import { BlankPeerHandler } from '../../src/http/index.js';
import type { Repairs } from '../../src/server/index.js';
import { KvorumServer, type ServerOptions } from '../../src/server/index.js';
import type { Restorer } from '../../src/server/options.js';
import { damageBehind } from '../../src/storage/backend/index.js';
import type { Dice } from '../durability/support/dice.js';
import { ProcessDisk, SimDisk } from './disk.js';
import { Life, type MachineClock } from './life.js';
import { ProcessNetwork, type SimNetwork } from './network.js';
import type { Scheduler } from './scheduler.js';
import type { SimWitness } from './witness.js';

/** 18 December 2026, when nothing particular happens. */
const UNIX_ORIGIN_MS = 1_797_552_000_000;

const DATA_DIR = '/data';

export interface World {
  readonly dice: Dice;
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
  readonly witness?: SimWitness | undefined;
  /** How long a member takes to read its keys. */
  readonly loadMs: number | undefined;
  /** Where the member on a machine logs to. */
  readonly loggerOf: (machine: SimMachine) => Logger;
}

/** What is the same in all lives of a machine. */
export interface MachineOptions {
  readonly name: string;
  /** How fast its clock goes; 1 is right. */
  readonly clockRate: number;
  readonly server: Omit<ServerOptions, 'name' | 'dataDir'>;
  /** Stands for `--initial-restore-url`. */
  readonly restorerOf?: ((disk: ProcessDisk, life: Life) => Restorer | undefined) | undefined;
}

/** A machine with a disk, on which a member runs, most of the time. */
export class SimMachine {
  readonly name: string;
  readonly clock: MachineClock;
  disk: SimDisk;
  /** An operator is at it, and nobody else starts it. */
  isInCare = false;
  /** Whether a member has served from its disk. Before that, it is of no help if another machine is lost. */
  hasServed = false;
  /** Whether its next start names the witness, if the world has one. */
  hasWitness = true;
  readonly #world: World;
  readonly #options: MachineOptions;
  #lives = 0;
  /** Options that are others than at the beginning. */
  #changes: Partial<ServerOptions> = {};
  #life: Life | undefined;
  #server: KvorumServer | undefined;
  #service: RpcService | undefined;
  /** Why the member ended that nobody had ended; undefined while it runs. */
  failure: unknown;
  /** Its store was damaged at some time. Otherwise a repair shows a defect. */
  mayRepair = false;
  /** Its store is gone, or a repair has begun. */
  lacksStore = false;
  readonly repairs: Repairs = {
    isUnderWay: false,
    completed: 0,
    signal: new AbortController().signal,
  };

  constructor(options: MachineOptions, world: World) {
    this.name = options.name;
    this.clock = { rate: options.clockRate, unixOriginMs: UNIX_ORIGIN_MS };
    this.#options = options;
    this.#world = world;
    this.disk = new SimDisk(world.dice, world.loadMs);
  }

  get peerUrl(): string {
    return `http://${this.name}:2380`;
  }

  /** Where its member has its store. */
  get backendPath(): string {
    return backendFolder(DATA_DIR);
  }

  get hasDamagedStore(): boolean {
    if (!this.mayRepair) return false;
    const hasNote = this.disk.find(`${this.backendPath}/DAMAGED`) !== undefined;
    const isLost = this.lacksStore || this.repairs.isUnderWay || hasNote;
    return isLost || this.disk.databaseOf(this.backendPath)?.isDamaged === true;
  }

  /** Snapshots of leaders that its disk has beside its store. */
  get stagedSnapshots(): readonly string[] {
    const folder = this.disk.folder(dirname(this.backendPath));
    return folder.names.filter((name) => name.startsWith('backend-'));
  }

  /** Names the life of its process. */
  get life(): string {
    return `${this.name}/${this.#lives}`;
  }

  get isAlive(): boolean {
    return this.#life?.isAlive === true;
  }

  get process(): Life | undefined {
    return this.#life;
  }

  /** The member, once it has opened its data. */
  get server(): KvorumServer | undefined {
    return this.isAlive ? this.#server : undefined;
  }

  /** What clients can call, once the member is ready. */
  get service(): RpcService | undefined {
    return this.isAlive ? this.#service : undefined;
  }

  /** Begins a life, if there is none; it goes on by itself. */
  start(): void {
    if (this.isAlive) return;
    this.failure = undefined;
    this.#lives++;
    const life = new Life(this.clock, this.#world.scheduler);
    this.#life = life;
    this.#server = undefined;
    this.#service = undefined;
    this.#run(life).catch((error: unknown) => this.#ended(life, error));
  }

  async #run(life: Life): Promise<void> {
    const { dice, network, loggerOf } = this.#world;
    const logger = loggerOf(this);
    const ways = new ProcessNetwork(this.name, network, life);
    const options = {
      ...this.#options.server,
      name: this.name,
      dataDir: DATA_DIR,
      ...this.#changes,
    };
    const disk = new ProcessDisk(this.disk, life);
    const restorer = this.#options.restorerOf?.(disk, life);
    const records = this.hasWitness ? this.#world.witness?.recordsFor(this.name, life) : undefined;
    const server = await KvorumServer.open(options, {
      witness: records && { url: 's3://bucket/witness', records },
      ...{ clock: life, logger, network: ways },
      random: seededRandom(dice.below(2 ** 32)),
      ...{ disk, ...(restorer && { restorer }) },
      repairs: this.repairs,
      announcer: new BlankPeerHandler((handler) => ways.serve(handler)),
    });
    this.#server = server;
    this.lacksStore = false;
    void server.stopped.then((error) => this.#ended(life, error));
    ways.serve(peerHandlerOf(server));
    await server.start();
    await server.ready;
    this.hasServed = true;
    this.#service = createRpcService(server, { clock: life });
  }

  #ended(life: Life, error: unknown): void {
    if (!life.isAlive) return;
    life.end();
    this.failure = error;
    // As `embed/restarts.ts` does.
    if (damageBehind(error) === undefined) return;
    this.repairs.isUnderWay = true;
    this.#world.scheduler.after(1, () => {
      if (!this.isInCare && this.#life === life) this.start();
    });
  }

  /** Ends the process at once, as by SIGKILL: what the kernel has of its writes stays. */
  kill(): void {
    this.#life?.end();
  }

  /** The machine loses power. */
  losePower(): void {
    this.kill();
    this.disk.losePower();
  }

  /** A new machine of this name, with an empty disk, is to run with these options. */
  renew(changes: Partial<ServerOptions>): void {
    this.kill();
    this.disk = new SimDisk(this.#world.dice, this.#world.loadMs);
    this.hasServed = false;
    this.lacksStore = false;
    this.repairs.isUnderWay = false;
    this.#changes = changes;
  }

  /** The process ends as it is told to. */
  async stop(): Promise<void> {
    const life = this.#life;
    await this.#server?.stop();
    life?.end();
  }
}
