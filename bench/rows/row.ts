import type { ClusterMember } from '../../test/cluster/support/cluster-member.js';
import { BenchCluster, type LoadTarget } from '../cluster.js';
import { type Contender, type ContenderName, flagsFor } from '../contenders.js';
import type { H2loadJob } from '../h2load.js';
import { runH2load } from '../h2load.js';
import type {
  AroundCallJob,
  AroundResult,
  BusyJob,
  FanOutJob,
  Job,
  JobBase,
  JobResult,
} from '../load/jobs.js';
import { type BackgroundJob, runJob, startBackgroundJob } from '../load/run-job.js';
import type { Measures } from '../measures.js';
import { BenchServer, type ServerOptions } from '../server.js';
import { startTlsCluster } from '../tls-cluster.js';
import type { Seat } from '../turn-order.js';

/** One line of the table: a scenario that runs on one server at a time. */
export interface Row {
  /** By which it is chosen, e.g. `range-64x16`. */
  readonly name: string;
  readonly title: string;
  /** What it does, in a sentence or two, for --list. */
  readonly description: string;
  /** Fewer rounds than asked for, where one round takes minutes. */
  readonly maxRounds?: number;
  /** More rounds than asked for, where one round is a single short event. Not in quick runs. */
  readonly minRounds?: number;
  /** All servers exist at once, and the row puts load on its own only within {@link RowBench.inTurn}. */
  readonly takesTurns?: boolean;
  /** It is measured on this server alone. */
  readonly only?: ContenderName;
  /** Runs once on a fresh server, which `bench` starts. */
  run(bench: RowBench): Promise<Measures>;
}

export interface RowSettings {
  /** Small sizes and short times: the numbers mean little, but everything is run. */
  readonly quick: boolean;
  readonly durationMs: number;
  readonly warmupMs: number;
  /** For a row that takes turns with the other servers. */
  readonly seat?: Seat | undefined;
}

const JOB_TIMEOUT_MARGIN_MS = 120_000;
/** Filling a store takes its time, in proportion to what is put. */
const JOB_TIMEOUT_PER_REQUEST_MS = 1;

/** Those with one result that run to their end. */
type PlainJob = Exclude<Job, AroundCallJob | FanOutJob | BusyJob>;
type WithoutServer<T> = T extends JobBase ? Omit<T, keyof JobBase> : never;

/** What a row has at hand: the server it measures and the loads it can put on it. */
export class RowBench {
  readonly contender: Contender;
  readonly settings: RowSettings;
  /** Of the user as whom all load from now on comes. */
  token: string | undefined;
  /** What the last load saw of the server's threads, for profiles. */
  lastResult: JobResult | undefined;
  /** The loads of a row that has a profile for each, in their order. */
  readonly phases: { title: string; result: JobResult }[] = [];
  readonly serverOptions: { readonly flags: readonly string[] };
  readonly profile: boolean;
  private running: BenchServer | undefined;
  private runningCluster: BenchCluster | undefined;
  private tlsMembers: BenchServer[] = [];
  private clusterTarget: LoadTarget | undefined;

  constructor(
    contender: Contender,
    { settings, kvorumFlags }: { settings: RowSettings; kvorumFlags: readonly string[] },
    profile = false,
  ) {
    this.contender = contender;
    this.settings = settings;
    this.serverOptions = { flags: flagsFor(contender, kvorumFlags) };
    this.profile = profile;
  }

  /** Starts the row's server with fresh data; it is removed when the row has ended. */
  async startServer(options: ServerOptions = {}): Promise<BenchServer> {
    const flags = [...this.serverOptions.flags, ...(options.flags ?? [])];
    this.running = await BenchServer.start(this.contender, { ...options, flags });
    return this.running;
  }

  get server(): BenchServer {
    if (this.running === undefined) throw new Error('the row has not started its server');
    return this.running;
  }

  /** Starts three members with fresh data; they are removed when the row has ended. */
  async startCluster(): Promise<BenchCluster> {
    this.runningCluster = await BenchCluster.start(this.contender, this.serverOptions.flags);
    return this.runningCluster;
  }

  /** The same under mutual TLS; the first member is the row's server. */
  async startTlsCluster(): Promise<BenchServer[]> {
    if (this.profile) throw new Error('the profiler cannot follow a row that takes turns');
    this.tlsMembers = await startTlsCluster(this.contender, this.serverOptions);
    this.running = this.tlsMembers[0];
    return this.tlsMembers;
  }

  /** Sends all load from now on to this member of the row's cluster. */
  aimAt(member: ClusterMember): void {
    this.clusterTarget = this.runningCluster?.target(member);
  }

  /** Runs `work` when it is this server's turn; at once if it has the machine to itself. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.settings.seat?.take(work) ?? work();
  }

  /** A number for full runs and one for quick ones. */
  size(full: number, quick: number): number {
    return this.settings.quick ? quick : full;
  }

  /** Runs a measured load in a process of its own; the profiler looks at it unless told not to. */
  load(job: WithoutServer<PlainJob>, profile = this.profile): Promise<JobResult> {
    return this.runLoad(job, profile);
  }

  /** Runs one of several measured loads, each with a profile of its own. */
  async phase(title: string, job: WithoutServer<PlainJob>): Promise<JobResult> {
    const result = await this.load(job);
    this.phases.push({ title, result });
    return result;
  }

  /** Puts data into the store, every key once or as often as `puts` says; never profiled. */
  fill(prefix: string, keys: number, valueBytes: number, puts = keys): Promise<JobResult> {
    return this.runLoad(
      {
        kind: 'unary',
        connections: 16,
        streams: 16,
        workload: { kind: 'put', prefix, keys, valueBytes },
        limit: { requests: puts },
      },
      false,
    );
  }

  /** Lets h2load repeat one request. */
  async h2load(job: WithoutServer<H2loadJob>): Promise<JobResult> {
    const result = await runH2load({ ...job, ...this.targetOfJobs(), profile: this.profile });
    return this.checked(result);
  }

  async remove(): Promise<void> {
    // A leader that stops in order would wait for a successor.
    await Promise.all(this.tlsMembers.map((member) => member.kill()));
    for (const member of this.tlsMembers) await member.remove();
    await this.running?.remove();
    await this.runningCluster?.remove();
  }

  targetOfJobs(): Omit<JobBase, 'profile'> {
    const { clientPort, pid, otherPids } = this.clusterTarget ?? portAndPid(this.server);
    const tls = this.running?.tls;
    return {
      port: clientPort,
      serverPid: pid,
      otherServerPids: otherPids,
      ...(tls === undefined ? {} : { tls }),
      ...(this.token === undefined ? {} : { token: this.token }),
    };
  }

  /** Starts a load that goes on beside others until it is stopped. */
  async startBackground(job: WithoutServer<FanOutJob>): Promise<BackgroundJob> {
    const started = await startBackgroundJob({ ...job, ...this.targetOfJobs(), profile: false });
    return { stop: async () => this.checked(await started.stop()) };
  }

  /** Measures a load before, during and after a call; the profiler sees the time of the call. */
  async loadAroundCall(job: WithoutServer<AroundCallJob>): Promise<AroundResult> {
    const wholeJob = { ...job, ...this.targetOfJobs(), profile: this.profile };
    const result = await runJob(wholeJob, JOB_TIMEOUT_MARGIN_MS + job.besideMs * 4);
    this.checked(result.after);
    this.lastResult = result.during;
    return result;
  }

  private async runLoad(job: WithoutServer<PlainJob>, profile: boolean): Promise<JobResult> {
    const requests = job.kind === 'unary' && 'requests' in job.limit ? job.limit.requests : 0;
    const timeoutMs =
      JOB_TIMEOUT_MARGIN_MS + requests * JOB_TIMEOUT_PER_REQUEST_MS + this.settings.durationMs * 4;
    const wholeJob: PlainJob = { ...job, ...this.targetOfJobs(), profile };
    return this.checked(await runJob(wholeJob, timeoutMs));
  }

  /** A number that was reached with failures would mean nothing. */
  private checked(result: JobResult): JobResult {
    if (result.failures > 0) {
      throw new Error(`${result.failures} calls failed beside ${result.count} good ones`);
    }
    this.lastResult = result;
    return result;
  }
}

function portAndPid({ clientPort, pid }: BenchServer): LoadTarget {
  return { clientPort, pid, otherPids: [] };
}

/** The common measures of a load, its rate under the name that fits it. */
export function measuresOf(
  result: JobResult,
  rate: 'requestsPerSecond' | 'eventsPerSecond' | 'pagesPerSecond' = 'requestsPerSecond',
): Measures {
  const { generatorCpuSeconds, server } = result;
  const othersCpuSeconds = server.machineCpuSeconds - server.cpuSeconds - generatorCpuSeconds;
  return {
    [rate]: result.count / result.seconds,
    meanUs: result.meanUs,
    p50Us: result.p50Us,
    p99Us: result.p99Us,
    cpuSecondsPer1000: (server.cpuSeconds * 1000) / result.count,
    generatorBusyPercent: (generatorCpuSeconds * 100) / result.seconds,
    othersBusyPercent: (Math.max(0, othersCpuSeconds) * 100) / result.seconds,
  };
}
