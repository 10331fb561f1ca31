import { dirname } from 'node:path';
import { pathToFileURL } from 'node:url';
import { createRpcService, type RpcService } from '../../src/api/index.js';
import { Backup } from '../../src/backup/index.js';
import { backendDirectory, METADATA_DIRECTORY } from '../../src/base/layout.js';
import type { Logger } from '../../src/base/logger.js';
import { silentLogger } from '../../src/base/logger.js';
import { movedLists } from '../../src/base/new-addresses.js';
import { seededRandom } from '../../src/base/random.js';
import { peerHandlerOf } from '../../src/embed/peer-handler.js';
import { HealthChecks, readinessChecks } from '../../src/http/health-checks.js';
import { BlankPeerHandler } from '../../src/http/index.js';
import type { ServerDependencies, ServerOptions } from '../../src/server/index.js';
import type { Restorer } from '../../src/server/options.js';
import { FullDisk, GuardedServer } from '../../src/start/index.js';
import { InitialRestore } from '../../src/start/initial-restore.js';
import { InitialSnapshot } from '../../src/start/initial-snapshot.js';
import { Restarts, type Stoppable } from '../../src/start/restarts.js';
import type { Dice } from '../support/dice.js';
import { ProcessDisk, SimDisk } from './disk.js';
import { askHandler } from './http-exchange.js';
import { Life, type MachineClock } from './life.js';
import type { SimNetwork } from './network.js';
import { ProcessNetwork } from './process-network.js';
import { BUCKET_URL, HIDDEN_STORAGE, type SimBucket } from './recovery/bucket.js';
import type { COMMANDS } from './recovery/coverage.js';
import { mountFiles, SNAPSHOT_FILE } from './recovery/first-files.js';
import type { Scheduler } from './scheduler.js';
import { type SimOptions, useSizes } from './server-options.js';
import type { SimWitness } from './witness.js';

/** 18 December 2026, when nothing particular happens. */
const UNIX_ORIGIN_MS = 1_797_552_000_000;

export const DATA_DIR = '/data';
const VOTE_LOOK_MS = 100;
const READYZ = { method: 'GET', path: '/readyz', headers: {}, body: undefined };

/** What a command has of its machine. */
export interface Tools {
  readonly disk: ProcessDisk;
  readonly clock: Life;
  readonly logger: Logger;
}

export interface LogEnd {
  readonly term: number;
  readonly index: number;
  /** For `--force-new-cluster-once`. */
  readonly occasion: string;
}

export interface World {
  readonly dice: Dice;
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
  readonly witness?: SimWitness | undefined;
  /** Stands for `--backup-url`. */
  readonly bucket?: SimBucket | undefined;
  /** The bucket is also the `--initial-restore-url`, which is optional. */
  readonly restoresAtFirst?: boolean;
  /** The witness always answers a lone initial member without data, which would found an empty cluster otherwise. */
  readonly sparesLoneInitialMembers?: boolean;
  /** How long a member takes to read its keys. */
  readonly loadMs: number | undefined;
  /** Where the member on a machine logs to. */
  readonly loggerOf: (machine: SimMachine) => Logger;
}

/** What is the same in all runs of a machine. */
export interface MachineOptions {
  readonly name: string;
  /** How fast its clock goes; 1 is right. */
  readonly clockRate: number;
  readonly server: SimOptions;
  /** Stands for `--initial-restore-url`. */
  readonly restorerOf?: ((disk: ProcessDisk, life: Life) => Restorer | undefined) | undefined;
}

/** A machine with a disk, on which a member runs, most of the time. */
export class SimMachine {
  readonly name: string;
  readonly clock: MachineClock;
  disk: SimDisk;
  /** Files that each start finds, by path. The snapshot among them is its `--initial-restore-url`. */
  readonly mounts = new Map<string, string | Buffer>();
  /** An operator is at it, and nobody else starts it. */
  isInCare = false;
  /** Whether a member has served from its disk. Before that, it is of no help if another machine is lost. */
  hasServed = false;
  /** Whether its next start names the witness, if the world has one. */
  hasWitness = true;
  /** The `--initial-restore-at` of its next start. */
  restoreUnixMs: number | undefined;
  /** Whether its next start has a quota of memory that is used up. */
  isShortOfMemory = false;
  /** The flags of a machine that has moved. They outlast its disk. */
  address: Partial<ServerOptions> = {};
  /** What its last start has logged. */
  logEnd: LogEnd | undefined;
  /** A start has logged that while it waited for others at their new addresses. */
  waitsToMove = false;
  /** The plan of the start, or the command, that is under way. */
  plan: string | undefined;
  /** A start has logged that it waits or refuses, and none has opened the data since. */
  asksForHelp = false;
  /** The timers that were still set after its last stop. */
  leftTimers: readonly string[] = [];
  /** That of its last start. */
  backup: Backup | undefined;
  #isDisabled = false;
  #isReplacingItself = false;
  readonly #world: World;
  readonly #options: MachineOptions;
  #lives = 0;
  /** Options that are others than at the beginning. */
  #changes: Partial<ServerOptions> = {};
  /** The member's process, with its starts. */
  #process: { readonly life: Life; readonly restarts: Restarts; running?: Stoppable } | undefined;
  /** One start within that process. Its connections end with it. */
  #life: Life | undefined;
  /** The last process that was told to stop. */
  #toldToStop: Life | undefined;
  readonly #commands = new Set<Life>();
  #readiness: HealthChecks | undefined;
  #server: GuardedServer | undefined;
  #service: RpcService | undefined;
  /** Why the member ended that nobody had ended; undefined while it runs. */
  failure: unknown;
  /** Its store was damaged at some time. Otherwise a repair shows a defect. */
  mayRepair = false;
  /** Its store is gone, or a repair has begun. */
  lacksStore = false;

  constructor(options: MachineOptions, world: World) {
    this.name = options.name;
    this.clock = { rate: options.clockRate, unixOriginMs: UNIX_ORIGIN_MS };
    this.#options = options;
    this.#world = world;
    this.disk = new SimDisk(world.dice, world.loadMs);
  }

  get peerUrl(): string {
    return this.address.advertisePeerUrls?.[0] ?? this.firstPeerUrl;
  }

  get firstPeerUrl(): string {
    return `http://${this.name}:2380`;
  }

  /** Where its member has its store. */
  get backendPath(): string {
    return backendDirectory(DATA_DIR);
  }

  /** The flags of its next process. */
  get options(): ServerOptions & SimOptions {
    const given = {
      ...this.#options.server,
      name: this.name,
      dataDir: DATA_DIR,
      ...(this.#world.bucket && { backupUrl: BUCKET_URL }),
      ...(this.isShortOfMemory && { quotaMemoryBytes: 1 }),
      ...this.#changes,
      ...this.address,
    };
    return { ...given, ...movedLists(given) };
  }

  get isRepairing(): boolean {
    return this.lacksStore || this.#process?.restarts.isUnderWay === true;
  }

  get isReplacingItself(): boolean {
    return this.#isReplacingItself;
  }

  get isDisabled(): boolean {
    return this.#isDisabled;
  }

  get isDamaged(): boolean {
    return this.disk.isDamaged || this.hasDamagedStore;
  }

  get hasDamagedStore(): boolean {
    if (!this.mayRepair) return false;
    const hasNote = this.disk.find(`${this.backendPath}/DAMAGED`) !== undefined;
    const isLost = this.isRepairing || hasNote;
    const parts = [this.backendPath, `${this.backendPath}/${METADATA_DIRECTORY}`];
    return isLost || parts.some((path) => this.disk.databaseOf(path)?.isDamaged === true);
  }

  /** Snapshots of leaders that its disk has beside its store. */
  get stagedSnapshots(): readonly string[] {
    const directory = this.disk.directory(dirname(this.backendPath));
    return directory.names.filter((name) => name.startsWith('backend-'));
  }

  /** Names the run of its process. */
  get life(): string {
    return `${this.name}/${this.#lives}`;
  }

  get isAlive(): boolean {
    return this.#process?.life.isAlive === true;
  }

  get process(): Life | undefined {
    return this.#life;
  }

  /** The member, once it has opened its data. */
  get server(): GuardedServer | undefined {
    return this.#life?.isAlive ? this.#server : undefined;
  }

  /** It may still serve, but it will end. */
  get isStopping(): boolean {
    return this.#toldToStop?.isAlive === true;
  }

  /** What clients can call, once the member is ready. */
  get service(): RpcService | undefined {
    return this.#life?.isAlive ? this.#service : undefined;
  }

  /** Starts the process, if there is none; it goes on by itself. */
  start(): void {
    if (this.isAlive || this.#isDisabled) return;
    this.failure = undefined;
    useSizes(this.#options.server);
    mountFiles(this);
    this.lacksStore = this.isRepairing;
    const life = new Life(this.clock, this.#world.scheduler);
    const fullDisk = new FullDisk(this.#toolsOf(life));
    const restarts = new Restarts(life, fullDisk);
    this.#process = { life, restarts };
    const process = this.#process;
    const { options } = this;
    const ended = (error: unknown): void => {
      if (!life.isAlive) return;
      this.#endProcess();
      this.failure = error;
    };
    restarts
      .run(() => (life.isAlive ? this.#startOnce(options, restarts, fullDisk) : Promise.reject()))
      .then((running) => {
        process.running = running;
        return running.stopped;
      })
      .then(ended, ended);
  }

  /** As `startMember` in src/embed/start-server.ts, without the sockets. */
  async #startOnce(
    options: ServerOptions,
    repairs: Restarts,
    fullDisk: FullDisk,
  ): Promise<Stoppable> {
    if (repairs.lacksSpace) await repairs.untilFreeSpace();
    this.#lives++;
    const life = new Life(this.clock, this.#world.scheduler);
    this.#life = life;
    this.#server = undefined;
    this.#service = undefined;
    this.#readiness = undefined;
    const network = new ProcessNetwork(new URL(this.peerUrl).hostname, this.#world.network, life);
    const dependencies = { ...this.#dependencies(options, life, network), repairs };
    try {
      const server = await fullDisk.open(options, () => GuardedServer.open(options, dependencies));
      this.#server = server;
      this.asksForHelp = false;
      this.lacksStore = false;
      network.serve(peerHandlerOf(server));
      return await this.#serve(server, life, dependencies);
    } catch (error) {
      life.end();
      throw error;
    }
  }

  #dependencies(options: ServerOptions, life: Life, network: ProcessNetwork): ServerDependencies {
    const { dice, witness, bucket, restoresAtFirst } = this.#world;
    const tools = this.#toolsOf(life);
    const restorer =
      this.#snapshotRestorer(options, tools) ??
      (bucket && restoresAtFirst
        ? new InitialRestore(
            { ...options, cluster: '', unixMs: this.restoreUnixMs, isOptional: true },
            { ...tools, storage: bucket.storageFor(life), hiddenStorage: HIDDEN_STORAGE },
          )
        : this.#options.restorerOf?.(tools.disk, life));
    const isSpared = (): boolean =>
      this.#world.sparesLoneInitialMembers === true &&
      !this.hasServed &&
      options.initialMembers.length === 1;
    const records = this.hasWitness ? witness?.recordsFor(this.name, life, isSpared) : undefined;
    return {
      ...tools,
      network,
      ...(restorer && { restorer }),
      ...(bucket && { backup: bucket.storageFor(life) }),
      witness: records && { url: 's3://bucket/witness', records },
      random: seededRandom(dice.below(2 ** 32)),
      peerAnswers: new BlankPeerHandler((handler) => network.serve(handler)),
    };
  }

  /** Who wants the backup restored names it instead of the file, once it has a full backup. */
  #snapshotRestorer(options: ServerOptions, tools: Tools): Restorer | undefined {
    const { bucket, restoresAtFirst } = this.#world;
    if (!this.mounts.has(SNAPSHOT_FILE) || (restoresAtFirst && bucket?.hasFullBackup))
      return undefined;
    const storage = { ...HIDDEN_STORAGE, url: pathToFileURL(SNAPSHOT_FILE).href };
    return new InitialSnapshot(
      { ...options, cluster: '', unixMs: undefined, isOptional: false },
      { ...tools, storage, hiddenStorage: storage, file: SNAPSHOT_FILE },
    );
  }

  #toolsOf(life: Life): Tools {
    return {
      disk: new ProcessDisk(this.disk, life),
      clock: life,
      logger: this.#world.loggerOf(this),
    };
  }

  async #serve(
    server: GuardedServer,
    life: Life,
    { clock, logger }: ServerDependencies,
  ): Promise<Stoppable> {
    const { bucket } = this.#world;
    const source = server.backupSource;
    await server.start();
    const backup =
      bucket &&
      new Backup(bucket.options, { storage: bucket.storageFor(life), source, clock, logger });
    backup?.start();
    this.backup = backup;
    const stopped = server.stopped.then(async (failure) => {
      // After a failure, the backup ends later than the member, and so do timers for a disk that hangs.
      if (failure === undefined) {
        await backup?.stop();
        if (life.isAlive) this.leftTimers = life.timers;
      }
      life.end();
      if (failure !== undefined) throw failure;
    });
    this.#readiness = new HealthChecks('readyz', readinessChecks(server, backup), silentLogger);
    const isReady = await Promise.race([server.ready.then(() => true), stopped]);
    if (!isReady) throw new Error('the member stopped before it was ready');
    this.hasServed = true;
    if (this.#isReplacingItself) this.#mendWithVote(server, life);
    this.plan = undefined;
    this.#service = createRpcService(server, { clock: life });
    const stop = async (): Promise<void> => {
      await backup?.stop();
      await server.stop();
      await stopped.catch(() => {});
    };
    return { stop, stopped };
  }

  /** Its member gives up a damaged log, and joins anew. */
  setsDataAside(): void {
    this.hasServed = false;
    this.#isReplacingItself = true;
  }

  /** Until it votes again, the others cannot count on it. */
  #mendWithVote(server: GuardedServer, life: Life): void {
    if (server.isVoter) {
      this.disk.isDamaged = false;
      this.#isReplacingItself = false;
    } else life.later(VOTE_LOOK_MS, () => this.#mendWithVote(server, life));
  }

  /** The text of `/readyz?verbose`; undefined unless the member is ready. */
  askReady(): Promise<string | undefined> {
    const [life, checks] = [this.#life, this.#readiness];
    return new Promise((resolve) => {
      if (!life?.isAlive || checks === undefined) return resolve(undefined);
      const forget = life.atEnd(() => resolve(undefined));
      life.later(0, async () => {
        const query = new URLSearchParams('verbose');
        const { status, body } = await askHandler(
          (request, response) => checks.handle(request, response, READYZ.path, query),
          READYZ,
        );
        forget();
        resolve(status === 200 ? body.toString() : undefined);
      });
    });
  }

  /** Runs a command in a process of its own; rejects if that is killed. */
  runCommand<Result>(
    plan: (typeof COMMANDS)[number],
    run: (tools: Tools) => Promise<Result>,
  ): Promise<Result> {
    const life = new Life(this.clock, this.#world.scheduler);
    const tools = this.#toolsOf(life);
    this.#commands.add(life);
    tools.logger.info('start plan', { plan });
    return new Promise<Result>((resolve, reject) => {
      life.atEnd(() => reject(new Error('killed')));
      run(tools).then(resolve, reject);
    }).finally(() => {
      this.#commands.delete(life);
      this.plan = undefined;
      life.end();
    });
  }

  #endProcess(): void {
    this.plan = undefined;
    this.#life?.end();
    this.#process?.life.end();
  }

  /** Ends all processes at once, as by SIGKILL: what the kernel has of their writes stays. */
  kill(): void {
    this.#endProcess();
    for (const life of this.#commands) life.end();
  }

  /** The member is ended, and nothing starts it until {@link enable}. */
  disable(): void {
    this.#isDisabled = true;
    this.#endProcess();
  }

  enable(): void {
    this.#isDisabled = false;
    this.start();
  }

  /** The member's process stands still until {@link resume}. */
  pause(): void {
    for (const life of [this.#life, this.#process?.life]) life?.hold();
  }

  resume(): void {
    for (const life of [this.#life, this.#process?.life]) life?.goOn();
  }

  /** The machine loses power. */
  losePower(): void {
    this.kill();
    this.disk.losePower();
  }

  /** It gets an empty disk, and keeps its flags. */
  loseDisk(): void {
    this.kill();
    this.disk = new SimDisk(this.#world.dice, this.#world.loadMs);
    this.hasServed = false;
    this.lacksStore = false;
    this.#isReplacingItself = false;
    this.#process = undefined;
  }

  /** Changes flags for its next process. */
  configure(changes: Partial<ServerOptions>): void {
    this.#changes = { ...this.#changes, ...changes };
  }

  /** A new machine of this name, with an empty disk, is to run with these options. */
  renew(changes: Partial<ServerOptions>): void {
    this.loseDisk();
    this.#changes = changes;
  }

  /** As SIGTERM in src/embed/start-server.ts: a leader hands over first. */
  async handOverAndStop(): Promise<void> {
    await this.server?.leadership.transferOnStop();
    await this.stop();
  }

  /** The process ends as it is told to. */
  async stop(): Promise<void> {
    const process = this.#process;
    this.#toldToStop = process?.life;
    await (this.service === undefined ? this.server : process?.running)?.stop();
    if (process === this.#process) this.#endProcess();
  }
}
