import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../src/storage/disk.js';
import { Member } from '../support/member.js';
import { Container } from './container.js';
import { CONTAINER_BYTES, MAX_WALS, MIB, peakStoreBytes, volumeBytes } from './limits.js';
import { Volume } from './volume.js';

/** The network namespace is the soak's own, so any port is free. */
const PORTS = { clientPort: 2379, peerPort: 2380 };
/** A start is judged by its CPU time. On a busy machine, it lasts many times as long. */
const START_PATIENCE_MS = 300_000;
const POLL_MS = 50;
/** Linux's USER_HZ. */
const TICK_MS = 10;
const FULL_DISK_BYTES = MIB;
const FAILURE_LINE =
  /^.*(?:"level":"(?:error|fatal|panic)"|failed to (?:free|defragment|purge)|no space left).*$/im;

export interface StartOptions {
  /** The directory with `etcd`. */
  readonly bin: string;
  readonly flags: readonly string[];
}

/** The highest values since they were last taken. */
export interface Peaks {
  memoryBytes: number;
  storeBytes: number;
}

/** A member in its container and on its volume. It watches the limits that hold at every moment. */
export class Machine {
  readonly clientAddress = `127.0.0.1:${PORTS.clientPort}`;
  readonly volume: Volume;
  /** Rejects when a limit is broken, or the member ends by itself. */
  readonly failure: Promise<never>;
  /** The log of the latest run. */
  readonly logPath: string;
  readonly #container: Container;
  readonly #liveBytes: number;
  readonly #poller: NodeJS.Timeout;
  #fail: (error: unknown) => void = () => {};
  #member: Member | undefined;
  #isEnded = true;
  #isRemoved = false;
  #peaks: Peaks = { memoryBytes: 0, storeBytes: 0 };
  #earlierCpuMs = 0;
  #runCpuMs = 0;

  constructor(directory: string, liveBytes: number) {
    this.#liveBytes = liveBytes;
    this.logPath = join(directory, 'member.log');
    this.volume = new Volume(join(directory, 'volume'), volumeBytes(liveBytes));
    this.#container = new Container(CONTAINER_BYTES);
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
    await this.#member?.waitForExit();
    assert.ok(!this.#isRemoved, 'the machine is removed');
    // What an earlier version logs is not under test.
    if (this.#member?.program.label === bin) this.assertQuietLog();
    writeFileSync(this.logPath, '');
    const program = { command: join(bin, 'etcd'), leadingArguments: [], label: bin };
    const member = new Member({
      ...PORTS,
      program: this.#container.around(program),
      dataDirectory: this.volume.dataDirectory,
      readyTimeoutMs: START_PATIENCE_MS,
      environment: { KVORUM_SMALL_TABLES: '1' },
      flags: [
        ...[`--max-wals=${MAX_WALS}`, '--max-txn-ops=1000'],
        ...[`--log-outputs=stderr,${this.logPath}`, ...flags],
      ],
    });
    this.#member = member;
    this.#isEnded = false;
    this.#earlierCpuMs = this.cpuMs;
    this.#runCpuMs = 0;
    const started = member.start();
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

  async kill(): Promise<void> {
    this.#isEnded = true;
    await this.#member?.kill();
  }

  async stop(): Promise<void> {
    this.#isEnded = true;
    assert.notEqual((await this.#member?.stop())?.signal, 'SIGKILL', 'the member does not stop');
  }

  takePeaks(): Peaks {
    const peaks = this.#peaks;
    this.#peaks = { memoryBytes: 0, storeBytes: 0 };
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
    if (this.volume.readFreeBytes() < FULL_DISK_BYTES) this.#fail(new Error('the disk is full'));
    // The WAL seldom takes all of its share, and the store must not live on the rest.
    const limitBytes = peakStoreBytes(this.#liveBytes);
    if (storeBytes > limitBytes) {
      this.#fail(new Error(`the store takes more than its ${limitBytes / MIB} MiB of the volume`));
    }
  }

  /** Empty if the process has ended. */
  #readProc(name: string): string {
    const pid = this.#member?.pid;
    try {
      return pid === undefined ? '' : readFileSync(`/proc/${pid}/${name}`, 'utf8');
    } catch (error) {
      if (hasCode(error, 'ENOENT') || hasCode(error, 'ESRCH')) return '';
      throw error;
    }
  }
}
