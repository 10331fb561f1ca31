import { type FileHandle, open, unlink } from 'node:fs/promises';
import { type HeapProfiler, type Profiler as InspectorProfiler, Session } from 'node:inspector';
import { join } from 'node:path';
import { writeHeapSnapshot } from 'node:v8';
import type { Clock } from '../base/clock.js';

/** Whether a deleted file can be opened again. Windows has no /dev/fd. */
const REOPENS_DELETED = process.platform !== 'win32';

/** A CPU profile in the format of Chrome's developer tools (`.cpuprofile`). */
export type CpuProfile = InspectorProfiler.Profile;
/**
 * A heap profile in the format of Chrome's developer tools (`.heapprofile`): which functions have allocated
 * the live objects.
 */
export type HeapProfile = HeapProfiler.SamplingHeapProfile;

/** Interval at which the stack is sampled for a CPU profile. */
export const CPU_INTERVAL_US = 1000;
/** On average, one allocation per this many bytes is sampled with its stack; the same as in Go. */
export const HEAP_INTERVAL_BYTES = 512 * 1024;

/**
 * Another profile is being recorded. Two at the same time would disturb each other and slow down the server.
 */
export class ProfilerBusyError extends Error {
  override readonly name = 'ProfilerBusyError';
  constructor() {
    super('another profile is being recorded; try again later');
  }
}

export interface ProfilerOptions {
  /** The directory for the temporary file of a heap snapshot. */
  readonly directory: string;
}

/**
 * Records profiles of this process, one at a time. Allocations are sampled from the start, so that a heap
 * profile is available at any time. All other profiles cost nothing until they are requested.
 */
export class Profiler {
  readonly #options: ProfilerOptions;
  readonly #clock: Clock;
  readonly #session = new Session();
  #isBusy = false;

  constructor(options: ProfilerOptions, { clock }: { readonly clock: Clock }) {
    this.#options = options;
    this.#clock = clock;
    this.#session.connect();
    this.#sampleHeap(false);
  }

  stop(): void {
    this.#session.disconnect();
  }

  /** Records for the given time, or until `signal` is aborted. Rejects with ProfilerBusyError. */
  cpu(durationMs: number, signal: AbortSignal): Promise<CpuProfile> {
    return this.#runExclusively(async () => {
      this.#session.post('Profiler.enable');
      this.#session.post('Profiler.setSamplingInterval', { interval: CPU_INTERVAL_US });
      this.#session.post('Profiler.start');
      await this.#wait(durationMs, signal);
      return new Promise((resolve, reject) => {
        this.#session.post('Profiler.stop', (error, result) => {
          if (error === null) resolve(result.profile);
          else reject(error);
        });
        this.#session.post('Profiler.disable');
      });
    });
  }

  /**
   * Which functions have allocated the objects in the heap; with `isCollected`, garbage is collected first.
   * Rejects with ProfilerBusyError.
   */
  heap(isCollected: boolean): Promise<HeapProfile> {
    return this.#runExclusively(() => {
      if (isCollected) this.#session.post('HeapProfiler.collectGarbage');
      return this.#heapProfile();
    });
  }

  /**
   * All allocations during the given time, including objects that no longer exist. Afterwards, the samples of
   * {@link heap} start again from zero. Rejects with ProfilerBusyError.
   */
  allocations(durationMs: number, signal: AbortSignal): Promise<HeapProfile> {
    return this.#runExclusively(async () => {
      this.#session.post('HeapProfiler.stopSampling');
      this.#sampleHeap(true);
      await this.#wait(durationMs, signal);
      const profile = await this.#heapProfile();
      this.#session.post('HeapProfiler.stopSampling');
      this.#sampleHeap(false);
      return profile;
    });
  }

  /**
   * Writes all objects of the heap to a temporary file and passes it to `use`. Nothing else runs in this
   * process while it is written, about 10 s for 100 MB. `prepare` is called before that. Rejects with
   * ProfilerBusyError.
   */
  snapshot(
    prepare: () => Promise<void>,
    use: (file: FileHandle, tookMs: number) => Promise<void>,
  ): Promise<void> {
    return this.#runExclusively(async () => {
      await prepare();
      const path = join(this.#options.directory, `.heap-${process.pid}`);
      const file = await open(path, 'w+', 0o600);
      try {
        // Delete the open file at once, so that nothing remains if the process ends. Running out of memory is
        // likely here.
        if (REOPENS_DELETED) await unlink(path);
        const startMs = this.#clock.nowMs();
        writeHeapSnapshot(REOPENS_DELETED ? `/dev/fd/${file.fd}` : path);
        await use(file, this.#clock.nowMs() - startMs);
      } finally {
        await file.close();
        if (!REOPENS_DELETED) await unlink(path);
      }
    });
  }

  async #runExclusively<Result>(make: () => Promise<Result>): Promise<Result> {
    if (this.#isBusy) throw new ProfilerBusyError();
    this.#isBusy = true;
    try {
      return await make();
    } finally {
      this.#isBusy = false;
    }
  }

  #sampleHeap(includesGarbage: boolean): void {
    this.#session.post('HeapProfiler.startSampling', {
      samplingInterval: HEAP_INTERVAL_BYTES,
      includeObjectsCollectedByMajorGC: includesGarbage,
      includeObjectsCollectedByMinorGC: includesGarbage,
    });
  }

  #heapProfile(): Promise<HeapProfile> {
    return new Promise((resolve, reject) => {
      this.#session.post('HeapProfiler.getSamplingProfile', (error, result) => {
        if (error === null) resolve(result.profile);
        else reject(error);
      });
    });
  }

  #wait(durationMs: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal.aborted) {
        resolve();
        return;
      }
      const cancel = this.#clock.setTimeout(resolve, durationMs);
      signal.addEventListener('abort', () => {
        cancel();
        resolve();
      });
    });
  }
}
