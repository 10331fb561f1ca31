import assert from 'node:assert/strict';
import type { ClusterMember } from '../../cluster/support/cluster-member.js';
import type { Writable } from '../../support/ledger.js';
import { waitUntil } from '../../support/wait.js';
import { CountedWrites } from './counted-writes.js';

/** How many puts each member acknowledges before the loss, after it, and after the leader's return. */
const WRITES_PER_PHASE = 25;

type Losable = Writable & Pick<ClusterMember, 'output' | 'kill' | 'start' | 'pause' | 'resume'>;

/**
 * - `killed`: SIGKILL, and a start when the others serve again.
 * - `restarted`: SIGKILL, and a start at once. The new process can get proposals that were meant for the old one.
 * - `silenced`: SIGSTOP, and SIGCONT when the others serve again. The deposed leader then reads the proposals in its sockets.
 */
export type Loss = 'killed' | 'restarted' | 'silenced';

/** Takes leaders away while clients write at all members, and judges what becomes of the writes. */
export class LostLeaders<Member extends Losable> {
  readonly #members: readonly Member[];
  readonly #isCurrent: (member: Member) => boolean;
  readonly #rounds: CountedWrites[] = [];

  /** `isCurrent` says whether a member runs this version, and not an etcd or an older kvorum. */
  constructor(members: readonly Member[], isCurrent: (member: Member) => boolean) {
    this.#members = members;
    this.#isCurrent = isCurrent;
  }

  /**
   * No write may be lost or applied twice. If the leader ran this version, no write may fail at another member that does.
   * `whileDown` runs between a kill and the start. Returns a line with the counts.
   */
  async lose(leader: Member, loss: Loss, whileDown = (): void => {}): Promise<string> {
    const survivors = this.#members.filter((member) => member !== leader);
    const spared = this.#isCurrent(leader) ? survivors.filter(this.#isCurrent) : [];
    const writes = new CountedWrites(`counted/${this.#rounds.length}/`, this.#members);
    this.#rounds.push(writes);
    try {
      await this.#progress(writes, this.#members);
      if (loss === 'silenced') leader.pause();
      else {
        await leader.kill();
        whileDown();
      }
      if (loss === 'restarted') await leader.start();
      await this.#progress(writes, survivors);
      if (loss === 'silenced') leader.resume();
      if (loss === 'killed') await leader.start();
      await this.#progress(writes, this.#members);
    } finally {
      await writes.stop();
    }
    await this.verify();
    for (const member of spared) {
      const errors = writes.errorsAt(member);
      const text = `${errors.length} writes failed at ${member.name}: ${[...new Set(errors)].join('; ')}`;
      assert.equal(errors.length, 0, text);
    }
    const failed = survivors.map((each) => `${writes.errorsAt(each).length} at ${each.name}`);
    return `${writes.acknowledgedCount} acknowledged; failed: ${failed.join(', ')}`;
  }

  /** Checks all rounds so far, since a second application can come late. */
  async verify(): Promise<void> {
    for (const member of this.#members) {
      requireAlive(member);
      for (const writes of this.#rounds) await writes.verify(member);
    }
  }

  /** Waits until each of `members` has acknowledged puts that were sent from now on. */
  async #progress(writes: CountedWrites, members: readonly Member[]): Promise<void> {
    const first = writes.sentCount;
    await waitUntil(`writes at ${members.map(({ name }) => name).join()}`, () => {
      for (const member of members) requireAlive(member);
      return members.every((each) => writes.acknowledgedAt(each, first) >= WRITES_PER_PHASE);
    });
  }
}

function requireAlive({ name, isServing, output }: Losable): void {
  assert.ok(isServing && !/^panic: /m.test(output), `${name} has ended:\n${output}`);
}
