import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../../src/storage/disk.js';
import { Machine } from '../../support/machine.js';
import { Container } from './container.js';
import { MIB } from './limits.js';
import { Volume } from './volume.js';

/** A start is judged by its CPU time. On a busy machine, it lasts many times as long. */
const START_PATIENCE_MS = 300_000;
const POLL_MS = 50;
/** Linux's USER_HZ. */
const TICK_MS = 10;
const FULL_DISK_BYTES = MIB;
const FAILURE_LINE =
  /^.*(?:"level":"(?:error|fatal|panic)"|failed to (?:free|defragment|purge)|no space left).*$/im;

interface MachineOptions {
  readonly name: string;
  /** The next port is for peers. The network namespace is the soak's own, so any port is free. */
  readonly clientPort: number;
  readonly memoryBytes: number;
  readonly volumeBytes: number;
  readonly maxWals: number;
  /** What everything but the WAL may take; by default the whole volume. */
  readonly storeLimitBytes?: number;
  readonly environment?: Readonly<Record<string, string>>;
}

interface StartOptions {
  /** The directory with `etcd`. */
  readonly bin: string;
  readonly flags: readonly string[];
}

/** The extremes since they were last taken. */
export interface Peaks {
  memoryBytes: number;
  storeBytes: number;
  leastFreeBytes: number;
}

/** A member in its container and on its volume. It watches the limits that hold at every moment. */
export class SmallMachine extends Machine {
  readonly options: MachineOptions;
  readonly volume: Volume;
  /** Rejects when a limit is broken, or the member ends by itself. */
  readonly failure: Promise<never>;
  /** The log of the latest run. */
  readonly logPath: string;
  readonly #container: Container;
  readonly #poller: NodeJS.Timeout;
  #fail: (error: unknown) => void = () => {};
  #isEnded = true;
  #isRemoved = false;
  #peaks: Peaks = { memoryBytes: 0, storeBytes: 0, leastFreeBytes: Infinity };
  #earlierCpuMs = 0;
  #runCpuMs = 0;

  constructor(directory: string, options: MachineOptions) {
    const { name, clientPort } = options;
    const volume = new Volume(join(directory, name), options.volumeBytes);
    super({ name, clientPort, peerPort: clientPort + 1, dataDirectory: volume.dataDirectory });
    this.options = options;
    this.logPath = join(directory, `${options.name}.log`);
    this.volume = volume;
    this.#container = new Container(options.name, options.memoryBytes);
    this.failure = new Promise((_, reject) => {
      this.#fail = reject;
    });
    this.#poller = setInterval(() => this.#poll(), POLL_MS);
  }

  /** Whether the soak has ended the latest run. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Of all runs, as of the last poll. */
  get cpuMs(): number {
    return this.#earlierCpuMs + this.#runCpuMs;
  }

  /** Resolves when the member serves, or when the soak has killed it. */
  async start({ bin, flags }: StartOptions): Promise<void> {
    await this.member.waitForExit();
    assert.ok(!this.#isRemoved, 'the machine is removed');
    // What an earlier version logs is not under test.
    if (this.member.program.label === bin) this.assertQuietLog();
    writeFileSync(this.logPath, '');
    const program = { command: join(bin, 'etcd'), leadingArguments: [], label: bin };
    const { maxWals, environment = {} } = this.options;
    this.#isEnded = false;
    this.#earlierCpuMs = this.cpuMs;
    this.#runCpuMs = 0;
    const started = this.run({
      program: this.#container.around(program),
      readyTimeoutMs: START_PATIENCE_MS,
      environment,
      flags: [
        `--max-wals=${maxWals}`,
        '--max-txn-ops=1000',
        `--log-outputs=stderr,${this.logPath}`,
        ...flags,
      ],
    });
    const { member } = this;
    void member.waitForExit().then(({ code, signal }) => {
      if (this.#container.countKillsForMemory() > 0) {
        this.#fail(new Error('the member was killed for lack of memory'));
      } else if (!this.#isEnded) {
        const lastLines = member.output.split('\n').slice(-5).join('\n');
        this.#fail(new Error(`the member has ended with ${signal ?? code}:\n${lastLines}`));
      }
    });
    await started.catch((error: unknown) => {
      if (!this.#isEnded) throw error;
    });
    this.#poll();
  }

  override kill(): Promise<void> {
    this.#isEnded = true;
    return super.kill();
  }

  override stop(): Promise<void> {
    this.#isEnded = true;
    return super.stop();
  }

  takePeaks(): Peaks {
    const peaks = this.#peaks;
    this.#peaks = { memoryBytes: 0, storeBytes: 0, leastFreeBytes: Infinity };
    return peaks;
  }

  /** Anonymous memory. The container's own figure includes the page cache, which fills any limit. */
  readMemoryBytes(): number {
    return 1024 * Number(/RssAnon:\s+(\d+)/.exec(this.#readProc('status'))?.[1] ?? 0);
  }

  /** By this run, to all files and sockets. */
  readWrittenBytes(): number {
    return Number(/wchar: (\d+)/.exec(this.#readProc('io'))?.[1] ?? 0);
  }

  /** Work in the background reports its failures only there. */
  assertQuietLog(): void {
    const line = FAILURE_LINE.exec(readFileSync(this.logPath, 'utf8'))?.[0];
    assert.ok(line === undefined, `the member has logged ${line}`);
  }

  async remove(): Promise<void> {
    this.#isRemoved = true;
    clearInterval(this.#poller);
    await this.kill();
    this.#container.remove();
    this.volume.unmount();
  }

  #poll(): void {
    const [userTicks, systemTicks] =
      this.#readProc('stat').split(') ')[1]?.split(' ').slice(11) ?? [];
    if (userTicks !== undefined)
      this.#runCpuMs = (Number(userTicks) + Number(systemTicks)) * TICK_MS;
    const storeBytes = this.volume.readStoreBytes();
    this.#peaks.memoryBytes = Math.max(this.#peaks.memoryBytes, this.readMemoryBytes());
    this.#peaks.storeBytes = Math.max(this.#peaks.storeBytes, storeBytes);
    const freeBytes = this.volume.readFreeBytes();
    this.#peaks.leastFreeBytes = Math.min(this.#peaks.leastFreeBytes, freeBytes);
    if (freeBytes < FULL_DISK_BYTES) this.#fail(new Error('the disk is full'));
    // The WAL seldom takes all of its share, and the store must not live on the rest.
    const limitBytes = this.options.storeLimitBytes ?? Infinity;
    if (storeBytes > limitBytes) {
      this.#fail(new Error(`the store takes more than its ${limitBytes / MIB} MiB of the volume`));
    }
  }

  /** Empty if the process has ended. */
  #readProc(name: string): string {
    const pid = this.member.pid;
    try {
      return pid === undefined ? '' : readFileSync(`/proc/${pid}/${name}`, 'utf8');
    } catch (error) {
      if (hasCode(error, 'ENOENT') || hasCode(error, 'ESRCH')) return '';
      throw error;
    }
  }
}
