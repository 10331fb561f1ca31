import { availableParallelism } from 'node:os';
import { EtcdError, GrpcCode, RpcError } from '../base/errors.js';
import type { Scope } from '../base/scope.js';
import { Semaphore } from '../base/semaphore.js';
import { startThread } from '../base/threads.js';

/** A task for a worker thread. */
export type PasswordTask =
  | { readonly password: string; readonly cost: number }
  | { readonly password: string; readonly hash: string };

export interface PasswordAnswer {
  readonly hash?: string;
  readonly isCorrect?: boolean;
}

const THREAD = new URL('./password-thread.js', import.meta.url);
/** The thread uses about 5 MB. */
const THREAD_HEAP_MEGABYTES = 64;
/** One thread for each processor beyond the first, which serves requests; at most four. */
const MAX_THREADS = Math.max(1, Math.min(4, availableParallelism() - 1));
/** Limit of waiting tasks. A thousand users may return together; this many take a thread minutes. */
export const MAX_WAITING = 2000;
/** A task that takes longer has a cost factor set by mistake, and would occupy the thread for days. */
export const MAX_TASK_MS = 30_000;
/** Idle threads end after this time. */
const IDLE_MS = 60_000;
/** bcrypt ignores all bytes after these, so longer passwords are refused. */
export const MAX_PASSWORD_BYTES = 72;

/** A worker thread that handles one task at a time. */
class Thread {
  isOver = false;
  /** Cancels the timer that ends the idle thread. */
  cancelEnd = (): void => {};
  readonly #worker = startThread(THREAD, {
    // Do not pass on the process's own arguments: those of a process started with `--eval` do not work for a
    // file.
    execArgv: [],
    resourceLimits: { maxOldGenerationSizeMb: THREAD_HEAP_MEGABYTES },
  });
  #settle: { resolve(answer: PasswordAnswer): void; reject(error: Error): void } | undefined;

  constructor() {
    this.#worker.on('message', (answer: PasswordAnswer) => this.#settle?.resolve(answer));
    // An idle worker must not keep the process alive. Adding the listener later would undo this.
    this.#worker.unref();
    this.#worker.on('error', (error: Error) => {
      this.isOver = true;
      this.#settle?.reject(error);
    });
    this.#worker.on('exit', () => {
      this.isOver = true;
      this.#settle?.reject(new EtcdError('Stopped'));
    });
  }

  ask(task: PasswordTask): Promise<PasswordAnswer> {
    return new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
      this.#worker.postMessage(task);
    });
  }

  end(): void {
    this.cancelEnd();
    void this.#worker.terminate();
  }
}

/**
 * Hashes and compares passwords outside the event loop. With the usual cost factor, each takes a tenth of a
 * second. A few run at a time, some wait, and further ones are refused.
 */
export class PasswordWork {
  readonly #scope: Scope;
  readonly #slots = new Semaphore(MAX_THREADS, MAX_WAITING);
  readonly #idle: Thread[] = [];
  readonly #busy = new Set<Thread>();

  constructor(dependencies: { readonly scope: Scope }) {
    this.#scope = dependencies.scope;
    // Unfinished tasks fail with `Stopped`.
    this.#scope.onClose(() => {
      for (const thread of [...this.#idle.splice(0), ...this.#busy]) thread.end();
    });
  }

  /**
   * The hash of a password, as stored in the user's record.
   * @throws RpcError if it is too long; EtcdError RequestTooManyRequests, Stopped
   */
  async hash(password: string, cost: number): Promise<string> {
    if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES) {
      throw new RpcError(GrpcCode.unknown, 'bcrypt: password length exceeds 72 bytes');
    }
    const { hash = '' } = await this.#run({ password, cost });
    return hash;
  }

  /** Whether the password matches the hash. Rejects with EtcdError RequestTooManyRequests, Stopped. */
  async isCorrect(password: string, hash: string): Promise<boolean> {
    const { isCorrect = false } = await this.#run({ password, hash });
    return isCorrect;
  }

  async #run(task: PasswordTask): Promise<PasswordAnswer> {
    if (!(await this.#slots.take())) throw new EtcdError('RequestTooManyRequests');
    using _slot = this.#slots.slot;
    this.#scope.signal.throwIfAborted();
    return await this.#runInThread(task);
  }

  /** Rejects also if the system allows no further thread. */
  async #runInThread(task: PasswordTask): Promise<PasswordAnswer> {
    const idle = this.#idle.pop();
    idle?.cancelEnd();
    const thread = idle === undefined || idle.isOver ? new Thread() : idle;
    this.#busy.add(thread);
    const cancelTimeout = this.#scope.setTimeout(() => thread.end(), MAX_TASK_MS);
    try {
      return await thread.ask(task);
    } finally {
      cancelTimeout();
      this.#busy.delete(thread);
      if (!thread.isOver) this.#keep(thread);
    }
  }

  /** Keeps an idle thread for a while, for the next task. */
  #keep(thread: Thread): void {
    thread.cancelEnd = this.#scope.setTimeout(() => {
      this.#idle.splice(this.#idle.indexOf(thread), 1);
      thread.end();
    }, IDLE_MS);
    this.#idle.push(thread);
  }
}
