import { once } from 'node:events';
import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  Worker,
} from 'node:worker_threads';
import type { BoundUrls, RunningServer } from '../../embed/index.js';
import {
  type MemberAnswer,
  type MemberOrder,
  type MemberQuestion,
  type MemberReport,
  type MemberTask,
  PAUSED,
  type ServingReport,
} from './messages.js';

const PROGRAM = new URL('./program.js', import.meta.url);

const sharedNumber = (): Int32Array =>
  new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));

/** A cluster member in its own thread, which can be frozen. */
export class MemberThread {
  /** Resolves when the thread has ended, for whatever reason. */
  readonly ended: Promise<void>;
  readonly #worker: Worker;
  readonly #gate = sharedNumber();
  readonly #terminated = sharedNumber();
  /** Ends the wait for each open question. On Deno, a port does not close when the other side's thread ends. */
  readonly #questions = new Map<MessagePort, () => void>();
  #isServing = false;
  #failure = new Error('the member has ended');

  constructor({ flags, log }: Pick<MemberTask, 'flags' | 'log'>) {
    const task: MemberTask = { flags, log, gate: this.#gate, terminated: this.#terminated };
    // Do not pass on the process's own arguments to Node.
    this.#worker = new Worker(PROGRAM, { workerData: task, execArgv: [] });
    this.#worker.unref();
    this.#worker.on('error', (error: Error) => {
      this.#failure = error;
      // After the start, no call may be waiting that could reject.
      if (this.#isServing)
        process.emitWarning(`kvorum's ${flags.name} has failed: ${error.message}`);
    });
    this.ended = new Promise((resolve) => {
      this.#worker.once('exit', () => {
        this.#isServing = false;
        for (const endWait of this.#questions.values()) endWait();
        resolve();
      });
    });
  }

  /** The member's addresses. Rejects if it cannot listen. */
  async bound(): Promise<BoundUrls> {
    return (await this.#nextReport()) as BoundUrls;
  }

  /**
   * Tells the member who belongs to its cluster, and waits until it serves clients. Rejects if it ends before
   * that.
   */
  async join(initialCluster: string): Promise<ServingReport> {
    const serving = this.#nextReport();
    this.#send({ initialCluster });
    const report = (await serving) as ServingReport;
    this.#isServing = true;
    return report;
  }

  /** Stops the member like SIGTERM; if it does not serve clients yet, ends it at once. */
  async stop(): Promise<void> {
    if (!this.#isServing) return this.end();
    this.resume();
    this.#send({ order: 'stop' });
    await this.ended;
  }

  /** Ends the thread at once, whatever it is doing. */
  async end(): Promise<void> {
    Atomics.store(this.#terminated, 0, 1);
    await this.#worker.terminate();
  }

  get isServing(): boolean {
    return this.#isServing;
  }

  get isPaused(): boolean {
    return Atomics.load(this.#gate, 0) === PAUSED;
  }

  async pause(): Promise<void> {
    if (this.isPaused) return;
    Atomics.store(this.#gate, 0, PAUSED);
    await this.#ask('pause');
  }

  resume(): void {
    Atomics.store(this.#gate, 0, 0);
    Atomics.notify(this.#gate, 0);
  }

  /** Deletes everything that clients have stored in the cluster. */
  async empty(): Promise<void> {
    await this.#ask('empty');
  }

  /** Whether the member is the leader, as far as it knows, and of which term. */
  async leadership(): Promise<RunningServer['leadership']> {
    const { leadership } = await this.#ask('leadership');
    return leadership ?? { isLeader: false, term: 0 };
  }

  #send(order: MemberOrder, transfer: readonly MessagePort[] = []): void {
    this.#worker.postMessage(order, transfer);
  }

  async #nextReport(): Promise<MemberReport> {
    const [report] = await Promise.race([once(this.#worker, 'message'), this.#untilEnded()]);
    return report;
  }

  async #ask(order: MemberQuestion['order']): Promise<MemberAnswer> {
    const { port1, port2 } = new MessageChannel();
    this.#send({ order, answer: port2 }, [port2]);
    const answer = await new Promise<MemberAnswer | undefined>((resolve) => {
      port1.once('message', resolve);
      // The thread's end can be reported before its last answer.
      this.#questions.set(port1, () => resolve(receiveMessageOnPort(port1)?.message));
    });
    this.#questions.delete(port1);
    port1.close();
    if (answer === undefined) return this.#untilEnded();
    if (answer.error !== undefined) throw answer.error;
    return answer;
  }

  async #untilEnded(): Promise<never> {
    await this.ended;
    throw this.#failure;
  }
}
