import { errorText } from '../../base/errors.js';
import type { ThreadedCluster } from '../../library/cluster.js';
import type { ThreadedMember } from '../../library/member/member.js';

const ORDER = /^(stop|start)\s+(?:member)?\s*([1-9])$/i;

/** The cluster of `kvorum demo`: it follows the user's orders, and reports what happens to it. */
export class DemoCluster {
  readonly #cluster: ThreadedCluster;
  readonly #say: (line: string) => void;
  readonly #states = new Map<ThreadedMember, 'running' | 'stopping' | 'stopped' | 'starting'>();
  /** The leader that the user was last told of. */
  #leader: ThreadedMember | undefined;

  constructor(cluster: ThreadedCluster, leader: ThreadedMember, say: (line: string) => void) {
    this.#cluster = cluster;
    this.#leader = leader;
    this.#say = say;
    for (const member of cluster.members) this.#states.set(member, 'running');
  }

  /** Follows a typed line. Do not wait for it: a start ends only when a majority runs, which may take another line. */
  async follow(line: string): Promise<void> {
    if (line.trim() === '') return;
    const [, verb = '', number] = ORDER.exec(line.trim()) ?? [];
    const member = this.#cluster.members[Number(number) - 1];
    if (member === undefined) {
      this.#say('Type "stop 1" or "start 1" (or 2, or 3). Ctrl-C ends the demo.');
      return;
    }
    const state = this.#states.get(member);
    const isStop = verb.toLowerCase() === 'stop';
    if (isStop && (state === 'running' || state === 'starting')) await this.#stop(member);
    else if (!isStop && state === 'stopped') await this.#start(member);
    else this.#say(`${member.name} is ${state}.`);
  }

  /** Reports a change of the leader, and members that have ended by themselves. */
  async report(): Promise<void> {
    for (const [member, state] of this.#states) {
      if (state === 'running' && !member.isServing) this.#setStopped(member, 'has failed');
    }
    const leader = await this.#cluster.currentLeader();
    if (leader === this.#leader) return;
    const up = [...this.#states.values()].filter((state) => state === 'running').length;
    // With a majority, the election is over in a moment.
    if (leader === undefined && up > this.#states.size / 2) return;
    this.#leader = leader;
    if (leader !== undefined) this.#say(`${leader.name} is the leader now.`);
    else this.#say('There is no leader: the cluster needs two running members to serve.');
  }

  async #stop(member: ThreadedMember): Promise<void> {
    this.#states.set(member, 'stopping');
    await member.stop();
    this.#setStopped(member, 'has stopped');
  }

  async #start(member: ThreadedMember): Promise<void> {
    this.#states.set(member, 'starting');
    this.#say(`${member.name} is starting.`);
    const failure = await member.restart().then(() => undefined, errorText);
    // It was stopped meanwhile.
    if (this.#states.get(member) !== 'starting') return;
    if (failure !== undefined) return this.#setStopped(member, `cannot start (${failure})`);
    this.#states.set(member, 'running');
    this.#say(`${member.name} is back.`);
  }

  #setStopped(member: ThreadedMember, event: string): void {
    this.#states.set(member, 'stopped');
    const number = this.#cluster.members.indexOf(member) + 1;
    this.#say(`${member.name} ${event}. To start it again, type: start ${number}`);
  }
}
