import { type Inbox, isImplied, matters, versionsOf, withMessage } from './network.js';
import { Step } from './rules.js';
import { type Bounds, IDS, type Id, type Member, type Message, upTo } from './state.js';

/** A member and what is on its way to it. */
export interface Place {
  readonly number: number;
  readonly member: Member;
  /** Equal for equal members, whatever their inboxes hold. */
  readonly memberNumber: number;
  readonly inbox: Inbox;
  readonly afterPost: Map<Message, Place>;
  moves?: readonly Move[];
}

export interface Move {
  readonly name: string;
  readonly next: Place;
  readonly sent: readonly Message[];
  readonly announcer: Id | null;
}

type Choice = [name: string, take: (step: Step) => void];

const nameOf = ({ from, term, type, log, index }: Message): string =>
  `${from}${term}:${type}(${log}${index})`;

export function cached<K, V>(map: Map<K, V>, key: K, create: () => V): V {
  const known = map.get(key);
  if (known !== undefined) return known;
  const created = create();
  map.set(key, created);
  return created;
}

/**
 * An index that the commit index has reached can commit nothing more, so states that differ only in such
 * indexes count as one. For `match` that is the hardest case: the leader has to ask again.
 */
function simplified(member: Member): Member {
  const { id, commit, match, announced } = member;
  const beyond = (index: number): number => (index > commit ? index : 0);
  const allBeyond = ({ A, B, C }: Member['match']) => ({
    A: beyond(A),
    B: beyond(B),
    C: beyond(C),
  });
  return {
    ...member,
    acknowledgedIndex: beyond(member.acknowledgedIndex),
    announcedIndex: beyond(member.announcedIndex),
    syncedIndex: Math.max(member.syncedIndex, commit),
    match: { ...allBeyond(match), [id]: match[id] },
    announced: allBeyond(announced),
  };
}

/** Many states share each place. So each place exists once, and keeps its moves. */
export class Places {
  readonly #bounds: Bounds;
  readonly #places = new Map<string, Place>();
  readonly #members = new Map<string, number>();
  readonly #messages = new Map<string, Message>();

  constructor(bounds: Bounds) {
    this.#bounds = bounds;
  }

  of(member: Member, messages: Inbox): Place {
    const inbox = messages.filter((message) => matters(message, member, this.#bounds));
    const memberNumber = cached(this.#members, JSON.stringify(member), () => this.#members.size);
    return cached(this.#places, memberNumber + inbox.map(nameOf).join(), () => {
      return { number: this.#places.size, member, memberNumber, inbox, afterPost: new Map() };
    });
  }

  post(place: Place, message: Message): Place {
    return cached(place.afterPost, message, () =>
      this.of(place.member, withMessage(place.inbox, message)),
    );
  }

  movesOf(place: Place): readonly Move[] {
    place.moves ??= this.#distinctMoves(place);
    return place.moves;
  }

  #distinctMoves(place: Place): Move[] {
    const moves = new Map<string, Move>();
    for (const [name, take] of this.#choices(place)) {
      const step = new Step(place.member, this.#bounds);
      take(step);
      if (this.#bounds.instantDisks?.includes(step.me.id)) step.sync();
      // A leader may send its log and its commit index at any time, so they are always on their way.
      if (step.me.role === 'leader') step.append('');
      const next = this.of(simplified(step.me), place.inbox);
      const sent = step.sent
        .filter((message) => !isImplied(message))
        .map((message) => cached(this.#messages, message.to + nameOf(message), () => message));
      if (next === place && sent.every(({ type }) => type === 'append')) continue;
      const { announcer } = step;
      const effect = `${next.number} ${sent.map(nameOf)} ${announcer}`;
      cached(moves, effect, () => ({ name: `${step.me.id} ${name}`, next, sent, announcer }));
    }
    return [...moves.values()];
  }

  /** There is no clock: any of these may happen at any moment. */
  *#choices({ member, inbox }: Place): Iterable<Choice> {
    yield ['proposes', (step) => step.propose()];
    yield ['proposes the change', (step) => step.proposeChange()];
    yield ['syncs', (step) => step.sync()];
    yield ['applies the change', (step) => step.apply()];
    yield ['campaigns', (step) => step.campaign()];
    if (this.#bounds.receipts) yield ['sends heartbeats', (step) => step.beat()];
    for (const to of IDS) yield [`announces to ${to}`, (step) => step.announce(to)];
    for (const message of inbox.flatMap(versionsOf)) {
      yield [`gets ${nameOf(message)}`, (step) => step.receive(message)];
    }
    if (!this.#bounds.crashes?.includes(member.id)) return;
    for (const commit of upTo(member.commit)) {
      yield [`restarts at commit ${commit}`, (step) => step.crash(commit, false)];
      if (this.#bounds.tornWrites)
        yield ['restarts with a torn write', (step) => step.crash(commit, true)];
    }
  }
}
