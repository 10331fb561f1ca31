/** The reasons of "When a member stops" in docs/emergencies.md that follow from the members and their timelines. */
import type { SimMachine } from '../member.js';
import type { Books, Data, Timeline } from './books.js';
import type { Site } from './site.js';

export interface Reason {
  /** `just restored` is the second reason before a first leader. `outnumbered` is only for the chart's pods. */
  readonly kind: 'removed' | 'unwritten' | 'just restored' | 'old copy' | 'outnumbered';
  /** The member must stop. Otherwise it may: it need not have heard of the reason, or a write is under way. */
  readonly isBinding: boolean;
}

export class Rule {
  readonly #site: Site;
  readonly #books: Books;

  constructor(site: Site, books: Books) {
    this.#site = site;
    this.#books = books;
  }

  /** The reasons that hold for this machine's member now. */
  *reasons(machine: SimMachine): Generator<Reason> {
    const books = this.#books;
    const data = books.dataOf(machine);
    if (data === undefined) return;
    const { timeline: own, memberId = 0n, members = [] } = data;
    // A member that has had no leader yet belongs to any timeline.
    if ((own ? [own] : books.timelines).some((each) => each.hasRemoved(memberId)))
      yield { kind: 'removed', isBinding: false };
    if (own === undefined) return;
    for (const at of this.#site.machines) {
      const other = books.timelineOf(at);
      if (!other || at === machine || !this.#site.areInTouch(machine, at)) continue;
      if (other.clusterId !== own.clusterId) {
        // An unused cluster of one gives way to one that dials its address, unless its token asks for a new cluster.
        const isUnused = members.length === 1 && own.kind === 'bootstrap' && own.owed.length === 0;
        const isDialed = books.dataOf(at)?.members?.some(({ url }) => url === machine.peerUrl);
        if (isUnused && isDialed) yield { kind: 'unwritten', isBinding: false };
        continue;
      }
      const isListed = members.some(({ url, hasStarted }) => hasStarted && url === at.peerUrl);
      if (isListed && other.hasRemoved(memberId) && obeys(own, other, at))
        yield { kind: 'removed', isBinding: at.service !== undefined };
      if (other === own) continue;
      if (members.length === 1) yield* this.#ofCall(data, own, at);
      const left = own.voters.filter(({ url }) => !other.members.some((each) => each.url === url));
      if (this.#site.deployment === 'chart' && 2 * left.length <= own.voters.length)
        yield { kind: 'outnumbered', isBinding: false };
    }
  }

  /** For a cluster of one. Leaders call all whom they list, and voters without a leader ask for votes. */
  *#ofCall({ memberId }: Data, own: Timeline, caller: SimMachine): Generator<Reason> {
    const { server } = caller;
    const { timeline, members } = this.#books.dataOf(caller) ?? {};
    if (!server || server.memberId === memberId) return;
    if (!members?.some(({ id }) => id === memberId)) return;
    const calls = server.isLeader || (server.isVoter && server.leaderId === 0n);
    if (own.kind === 'bootstrap' && own.owed.length === 0)
      yield { kind: 'unwritten', isBinding: calls && !own.wasSentWrites };
    if (!server.isLeader) return;
    if (own.kind === 'restore' && own.beganMs === undefined)
      yield { kind: 'just restored', isBinding: false };
    if (own.original === timeline?.original) yield { kind: 'old copy', isBinding: true };
  }
}

/** A removal counts on the same timeline or a descendant. Data that was never restored or forced obeys any working cluster. */
function obeys({ original }: Timeline, remover: Timeline, at: SimMachine): boolean {
  if (original === remover || original.childTowards(remover) !== undefined) return true;
  return original.kind === 'bootstrap' && Boolean(at.server?.leaderId);
}
