/**
 * The rules of the witness (docs/internals-witness.md) without the code around them, and a search of all
 * their states. There is no clock: whatever the rules allow may happen at any moment. Messages stay
 * deliverable until the next of their kind, and a write to the witness may land after any delay.
 * A member decides on the present record, since a write that rests on an older one cannot land.
 */

/** An entry is its term; a change of the voters is half a term more. */
type Log = readonly number[];

interface Listing {
  readonly term: number;
  /** One bit for each member. */
  readonly members: number;
}

interface Member {
  term: number;
  hasVoted: boolean;
  log: Log;
  role: 'follower' | 'candidate' | 'leader';
  isAlone: boolean;
  /** As the leader: how much the other has, and how much is committed. */
  match: number;
  commit: number;
  /** The write whose confirmation it waits for. */
  awaits: 'nothing' | 'sent' | 'landed';
  /** Its last write that can still land, also after a crash. */
  write: Listing | null;
  /** Its last messages to the other. */
  append: { term: number; log: Log } | null;
  ack: { term: number; length: number } | null;
  grant: number;
}

interface State {
  readonly members: readonly [Member, Member];
  record: Listing;
  /** Everything that any leader has committed. */
  committed: Log;
}

/** A rule that is left out, to see that the search notices. */
export type Omission =
  | 'wait for the write'
  | 'be listed'
  | 'write on a condition'
  | 'stop being alone first'
  | 'wait until the other is complete'
  | 'respect a later term'
  | 'stop at a change'
  | 'no claim with a change';

export interface Bounds {
  readonly terms: 1 | 2 | 3 | 4;
  readonly entries: 1 | 2 | 3;
  readonly without?: Omission;
}

const BOTH = 3;
const isChange = (entry: number): boolean => entry % 1 !== 0;
const termAt = (log: Log, length = log.length): number => Math.floor(log[length - 1] ?? 0);
const startsWith = (log: Log, start: Log): boolean => start.every((each, at) => log[at] === each);

class Violation extends Error {}

function must(holds: boolean, rule: string): void {
  if (!holds) throw new Violation(rule);
}

/** Forgets all that a change of role or term, or a crash, makes a member forget. */
function become(member: Member, role: Member['role'], term = member.term): void {
  if (term > member.term) member.hasVoted = false;
  member.role = role;
  member.term = term;
  member.isAlone = false;
  member.awaits = 'nothing';
  member.match = 0;
  member.commit = 0;
}

/** What one member can do. Each step changes the state and returns true, or is not possible now. */
class Steps {
  readonly state: State;
  readonly me: Member;
  readonly other: Member;
  readonly bit: number;
  readonly bounds: Bounds;

  constructor(state: State, index: 0 | 1, bounds: Bounds) {
    this.state = state;
    this.me = state.members[index];
    this.other = state.members[index === 0 ? 1 : 0];
    this.bit = 1 << index;
    this.bounds = bounds;
  }

  #keeps(rule: Omission): boolean {
    return this.bounds.without !== rule;
  }

  crash(): boolean {
    if (this.me.role === 'follower') return false;
    become(this.me, 'follower');
    return true;
  }

  campaign({ me } = this): boolean {
    if (me.role === 'leader' || me.term === this.bounds.terms) return false;
    become(me, 'candidate', me.term + 1);
    me.hasVoted = true;
    return true;
  }

  vote({ me, other } = this): boolean {
    if (other.role !== 'candidate' || other.term < me.term) return false;
    if (other.term > me.term) become(me, 'follower', other.term);
    const lead = termAt(other.log) - termAt(me.log) || other.log.length - me.log.length;
    if (!me.hasVoted && lead >= 0) Object.assign(me, { hasVoted: true, grant: me.term });
    return true;
  }

  win({ me, other } = this): boolean {
    if (me.role !== 'candidate' || other.grant !== me.term) return false;
    become(me, 'leader');
    return true;
  }

  propose(): boolean {
    return this.#append(this.me.term);
  }

  proposeChange(): boolean {
    return !this.me.log.some(isChange) && this.#append(this.me.term + 0.5);
  }

  #append(entry: number, { me } = this): boolean {
    if (me.role !== 'leader' || me.log.length === this.bounds.entries) return false;
    me.log = [...me.log, entry];
    me.append = { term: me.term, log: me.log };
    return true;
  }

  follow({ me, other: { append } } = this): boolean {
    if (append === null || append.term < me.term) return false;
    must(me.role !== 'leader' || me.term < append.term, 'a term has one leader');
    become(me, 'follower', append.term);
    if (!startsWith(me.log, append.log)) me.log = append.log;
    me.ack = { term: me.term, length: append.log.length };
    return true;
  }

  hear({ me, other: { ack } } = this): boolean {
    if (me.role !== 'leader' || ack?.term !== me.term) return false;
    me.match = ack.length;
    return true;
  }

  commit({ me, state } = this): boolean {
    if (me.role !== 'leader') return false;
    const change = me.log.findIndex(isChange) + 1;
    const ceiling = change > 0 && this.#keeps('stop at a change') ? change : me.log.length;
    const length = Math.max(me.match, me.isAlone ? ceiling : 0);
    if (length <= me.commit || termAt(me.log, length) !== me.term) return false;
    must(change === 0 || length <= Math.max(change, me.match), 'nobody passes a change alone');
    me.commit = length;
    const entries = me.log.slice(0, length);
    if (startsWith(entries, state.committed)) state.committed = entries;
    else must(startsWith(state.committed, entries), 'what is committed stays');
    return true;
  }

  claim({ me } = this): boolean {
    if (!this.#mayWrite() || me.isAlone) return false;
    if ((this.state.record.members & this.bit) === 0 && this.#keeps('be listed')) return false;
    const isUnsure = me.role === 'candidate' && me.log.some(isChange);
    if (isUnsure && this.#keeps('no claim with a change')) return false;
    this.#write(this.bit);
    if (!this.#keeps('wait for the write')) this.#goAlone();
    return true;
  }

  listOther({ me } = this): boolean {
    if (!this.#mayWrite() || me.role !== 'leader' || me.commit === 0) return false;
    if (this.#keeps('stop being alone first')) me.isAlone = false;
    me.awaits = 'nothing';
    const isComplete = me.match >= me.commit || !this.#keeps('wait until the other is complete');
    if (isComplete) this.#write(BOTH);
    return true;
  }

  #mayWrite({ me, state } = this): boolean {
    if (me.role === 'follower') return false;
    return state.record.term <= me.term || !this.#keeps('respect a later term');
  }

  #write(members: number, { me } = this): void {
    me.write = { term: me.term, members };
    me.awaits = members === BOTH ? 'nothing' : 'sent';
  }

  land({ me, other, state } = this): boolean {
    if (me.write === null) return false;
    state.record = me.write;
    me.write = null;
    if (me.awaits === 'sent') me.awaits = 'landed';
    if (this.#keeps('write on a condition')) {
      other.write = null;
      if (other.awaits === 'sent') other.awaits = 'nothing';
    }
    return true;
  }

  confirm(): boolean {
    if (this.me.awaits !== 'landed') return false;
    this.#goAlone();
    return true;
  }

  #goAlone({ me, state } = this): void {
    if (me.role === 'candidate') {
      must(!state.committed.some(isChange), 'nobody is elected alone after a change');
      become(me, 'leader');
    }
    Object.assign(me, { isAlone: true, awaits: 'nothing' });
  }
}

const STEPS = [
  'crash',
  'campaign',
  'vote',
  'win',
  'propose',
  'proposeChange',
  'follow',
  'hear',
  'commit',
  'claim',
  'listOther',
  'land',
  'confirm',
] as readonly ('crash' | 'campaign')[];

function check({ members, record, committed }: State): void {
  const [first, second] = members;
  const areLeaders = first.role === 'leader' && second.role === 'leader';
  must(!areLeaders || first.term !== second.term, 'a term has one leader');
  must(!first.isAlone || !second.isAlone, 'at most one is alone');
  members.forEach(({ log, isAlone, commit }, index) => {
    const isListed = (record.members & (1 << index)) !== 0;
    must(!isListed || startsWith(log, committed), 'a listed member has all that is committed');
    // It answers reads with its commit index, without asking anybody.
    must(
      !isAlone || commit === 0 || commit === committed.length,
      'reads see all that is committed',
    );
  });
}

/** Logs of up to three entries as numbers below 1000, for up to four terms. */
const codeOf = (log: Log): number => log.reduce((code, entry) => code * 10 + entry * 2, 0);

/** One member and its bit of the record, without the messages that can have no effect any more. */
function partOf({ members, record }: State, index: 0 | 1): number {
  const [me, other] = index === 0 ? members : [members[1], members[0]];
  const { write, append, ack } = me;
  let code = (record.members >> index) & 1;
  const add = (value: number | boolean, limit: number): void => {
    code = code * limit + Number(value);
  };
  add(me.role === 'follower' ? 0 : me.role === 'candidate' ? 1 : me.isAlone ? 2 : 3, 4);
  add(me.awaits === 'nothing' ? 0 : me.awaits === 'sent' ? 1 : 2, 3);
  add(me.term * 2 + Number(me.hasVoted), 10);
  add(me.match * 4 + me.commit, 16);
  add(codeOf(me.log), 1000);
  add(append !== null && append.term >= other.term ? codeOf(append.log) : 0, 1000);
  add(ack?.term === other.term && other.role === 'leader' ? ack.length : 0, 4);
  add(me.grant === other.term && other.role === 'candidate', 2);
  add(write === null ? 0 : write.term * 2 + Number(write.members === BOTH), 10);
  return code;
}

/** Equal for equal states, also if the members have swapped places. */
function keyOf(state: State): string {
  const [one, other] = [partOf(state, 0), partOf(state, 1)];
  const shared = codeOf(state.committed) * 5 + state.record.term;
  const [low, high] = one < other ? [one, other] : [other, one];
  return String.fromCharCode(
    shared,
    low,
    low / 2 ** 16,
    low / 2 ** 32,
    high,
    high / 2 ** 16,
    high / 2 ** 32,
  );
}

export interface Search {
  readonly states: number;
  /** The rule that does not hold, and the steps that lead there. */
  readonly violation?: string;
}

interface Visit {
  readonly state: State;
  readonly step: string;
  readonly before: Visit | undefined;
}

/** Visits every state within the bounds, the nearest first. */
export function search(bounds: Bounds): Search {
  const member = (): Member => ({
    term: 0,
    hasVoted: false,
    log: [],
    role: 'follower',
    isAlone: false,
    match: 0,
    commit: 0,
    awaits: 'nothing',
    write: null,
    append: null,
    ack: null,
    grant: 0,
  });
  const record = { term: 0, members: BOTH };
  const start: State = { members: [member(), member()], record, committed: [] };
  const seen = new Set([keyOf(start)]);
  for (let level: Visit[] = [{ state: start, step: '', before: undefined }]; level.length > 0;) {
    const next: Visit[] = [];
    for (const before of level) {
      const violation = expand(before, bounds, (visit) => {
        const { size } = seen;
        if (seen.add(keyOf(visit.state)).size > size) next.push(visit);
      });
      if (violation !== undefined) return { states: seen.size, violation };
    }
    level = next;
  }
  return { states: seen.size };
}

function expand(before: Visit, bounds: Bounds, reach: (visit: Visit) => void): string | undefined {
  const copy = (): State => {
    const { members, record, committed } = before.state;
    return { members: [{ ...members[0] }, { ...members[1] }], record, committed };
  };
  for (const index of [0, 1] as const) {
    let steps = new Steps(copy(), index, bounds);
    for (const name of STEPS) {
      const visit = { state: steps.state, step: `${'AB'[index]} ${name}`, before };
      try {
        if (!steps[name]()) continue;
        check(steps.state);
      } catch (error) {
        if (!(error instanceof Violation)) throw error;
        return `${error.message}: ${storyOf(visit).join(', ')}`;
      }
      reach(visit);
      steps = new Steps(copy(), index, bounds);
    }
  }
  return undefined;
}

const storyOf = ({ step, before }: Visit): string[] =>
  before === undefined ? [] : [...storyOf(before), step];
