import assert from 'node:assert/strict';
import type { ClusterMember } from '../../cluster/support/cluster-member.js';
import { PATIENCE_MS, waitUntil } from '../../support/wait.js';
import type { Operation } from '../../support/workload/operations.js';
import type { Target, Workload } from '../../support/workload/workload.js';

/** How many puts each member acknowledges before the loss, after it, and after the leader's return. */
const WRITES_PER_PHASE = 25;
const INTERVAL_MS = 20;
/** Of one member. More than it collects until a request times out, so the bound holds only a member that hangs. */
const MAX_WAITING = 500;

type Losable = Target &
  Pick<ClusterMember, 'name' | 'isServing' | 'output' | 'kill' | 'start' | 'pause' | 'resume'>;

/**
 * - `killed`: SIGKILL, and a start when the others serve again.
 * - `restarted`: SIGKILL, and a start at once. The new process can get proposals that were meant for the old one.
 * - `silenced`: SIGSTOP, and SIGCONT when the others serve again. The deposed leader then reads the proposals in its sockets.
 */
export type Loss = 'killed' | 'restarted' | 'silenced';

/** Takes leaders away while clients write at all members, and counts the writes that fail. The workload's checker judges the rest. */
export class LostLeaders<Member extends Losable> {
  readonly #members: readonly Member[];
  readonly #isCurrent: (member: Member) => boolean;
  readonly #workload: Workload;

  /** `isCurrent` says whether a member runs this version, and not an etcd or an older kvorum. */
  constructor(
    workload: Workload,
    members: readonly Member[],
    isCurrent: (member: Member) => boolean,
  ) {
    this.#workload = workload;
    this.#members = members;
    this.#isCurrent = isCurrent;
  }

  /**
   * If the leader ran this version, no write may fail at another member that does.
   * `whileDown` runs between a kill and the start. Returns a line with the counts.
   */
  async lose(leader: Member, loss: Loss, whileDown = (): void => {}): Promise<string> {
    const survivors = this.#members.filter((member) => member !== leader);
    const spared = this.#isCurrent(leader) ? survivors.filter(this.#isCurrent) : [];
    const first = this.#workload.operations.length;
    const stopWriting = this.#writeAtAll();
    try {
      await this.#progress(this.#members);
      if (loss === 'silenced') leader.pause();
      else {
        await leader.kill();
        whileDown();
      }
      if (loss === 'restarted') await leader.start();
      await this.#progress(survivors);
      if (loss === 'silenced') leader.resume();
      if (loss === 'killed') await leader.start();
      await this.#progress(this.#members);
    } finally {
      await stopWriting();
    }
    this.requireAlive();
    const errorsAt = (member: Member) =>
      this.#putsAt(member, first).flatMap(({ error }) => error?.message ?? []);
    for (const member of spared) {
      const errors = errorsAt(member);
      const text = `${errors.length} writes failed at ${member.name}: ${[...new Set(errors)].join('; ')}`;
      assert.equal(errors.length, 0, text);
    }
    const failed = survivors.map((each) => `${errorsAt(each).length} at ${each.name}`);
    const puts = this.#members.flatMap((member) => this.#putsAt(member, first));
    return `${puts.filter(({ answer }) => answer).length} acknowledged; failed: ${failed.join(', ')}`;
  }

  requireAlive(members = this.#members): void {
    for (const { name, isServing, output } of members) {
      assert.ok(isServing && !/^panic: /m.test(output), `${name} has ended:\n${output}`);
    }
  }

  /**
   * Puts at every member, at a fixed pace. A put does not wait for the one before, so some are under way at any fault, and it
   * waits for the server's own timeout. The returned function resolves when each has its answer or its error.
   */
  #writeAtAll(): () => Promise<void> {
    const waiting = this.#members.map((member) => ({ member, calls: new Set<Promise<unknown>>() }));
    const timer = setInterval(() => {
      for (const { member, calls } of waiting.filter(({ calls }) => calls.size < MAX_WAITING)) {
        const call = this.#workload.putNew(`paced ${member.name}`, member, PATIENCE_MS);
        calls.add(call);
        // A call that throws stays, and is reported at the end.
        call.then(() => calls.delete(call)).catch(() => {});
      }
    }, INTERVAL_MS);
    return async () => {
      clearInterval(timer);
      await Promise.all(waiting.flatMap(({ calls }) => [...calls]));
    };
  }

  /** Leaves out the first `skipped` operations of the workload. */
  #putsAt({ name }: Member, skipped: number): Operation[] {
    return this.#workload.operations
      .slice(skipped)
      .filter(({ client }) => client === `paced ${name}`);
  }

  /** Waits until each of `members` has acknowledged puts that were sent from now on. */
  async #progress(members: readonly Member[]): Promise<void> {
    const first = this.#workload.operations.length;
    await waitUntil(`writes at ${members.map(({ name }) => name).join()}`, () => {
      this.requireAlive(members);
      const answered = members.map((each) =>
        this.#putsAt(each, first).filter(({ answer }) => answer),
      );
      return answered.every(({ length }) => length >= WRITES_PER_PHASE);
    });
  }
}
