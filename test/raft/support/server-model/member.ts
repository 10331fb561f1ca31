import { termAt } from '../model/state.js';
import {
  type Bounds,
  commonLength,
  honoursStamps,
  INITIAL_WORLD,
  isServing,
  type Log,
  logOf,
  NO_STAMP,
  requestsIn,
  type World,
} from './state.js';

/** A further write joins the last one. Two are enough for entries that are replaced while they are written. */
const MAX_WRITES = 2;

/**
 * One step of the member, by the rules of `src/server/replication/`. Each public method is a step. It changes the
 * world that it was given, or does nothing if it is not possible now.
 */
export class MemberStep {
  readonly #world: World;
  readonly #bounds: Bounds;

  constructor(world: World, bounds: Bounds) {
    this.#world = world;
    this.#bounds = bounds;
  }

  // Messages from the leader of `term`, which is not before the member's.

  hearHeartbeat(term: number, me = this.#world): void {
    this.#follow(term);
    if (this.#bounds.requests && honoursStamps(term, this.#bounds)) me.hasMark = true;
  }

  /** The append ends with the leader's entry at `index`. */
  hearAppend(term: number, index: number, me = this.#world): void {
    const log = logOf(me, term).slice(0, index);
    const kept = commonLength(log, me.log);
    // A crash may lose the term in which a stored entry was committed. A late append of an earlier term may then
    // conflict with that entry. The code stops at such an append, and never replaces the entry.
    if (kept < Math.min(index, me.applied)) return;
    this.#follow(term);
    if (kept === index) return;
    if (kept < me.log.length) this.#forgetDurableAfter(kept);
    me.log = log;
    this.#write();
    if (this.#bounds.bug === 'repeat as soon as the log has a later term')
      this.#repeatBefore(termAt(log));
  }

  /** A snapshot is installed after all earlier writes, and its state is stored after its record in the WAL. */
  installSnapshot(index: number, me = this.#world): void {
    const log = me.committed.slice(0, index);
    if (me.writes.length > 0 || me.log.startsWith(log) || !logOf(me, me.term).startsWith(log))
      return;
    me.log = log;
    me.applied = index;
    me.durableIndex = index;
    me.wal = { term: me.term, log };
    if (this.#bounds.slowDisk) me.store = log;
    if (this.#bounds.bug === 'repeat after a snapshot') this.#repeatBefore(termAt(log));
    else me.stamp = NO_STAMP;
    if (this.#bounds.bug === 'serve after a snapshot') me.servesFrom = 0;
    this.#serve();
  }

  #follow(term: number, me = this.#world): void {
    if (term === me.term) return;
    const { bug } = this.#bounds;
    me.term = term;
    if (bug !== 'keep the mark across terms') me.hasMark = false;
    if (bug === 'repeat as soon as a later term is known') this.#repeatBefore(term);
    this.#write();
  }

  // The request.

  propose(me = this.#world): void {
    if (me.request !== 'unsent') return;
    const { bug } = this.#bounds;
    const stamp = me.hasMark ? me.term : NO_STAMP;
    me.proposals = [...me.proposals, { to: me.term, stamp, isHeld: false }];
    me.request = 'waiting';
    if (bug === 'repeat what went to a leader without the mark') me.stamp = me.term;
    else if (bug !== 'keep the first stamp of a repeated request' || me.stamp === NO_STAMP)
      me.stamp = stamp;
  }

  /** Terms never fall along the log. So a request with an earlier stamp than an applied entry can no longer follow. */
  #repeatBefore(term: number, me = this.#world): void {
    if (me.request !== 'waiting' || me.stamp === NO_STAMP) return;
    const { bug } = this.#bounds;
    if (bug === 'repeat only at an entry of the next term' && term !== me.stamp + 1) return;
    const isOver =
      bug === "repeat at an entry of the stamp's term" ? term >= me.stamp : term > me.stamp;
    if (isOver) me.request = 'unsent';
  }

  // Applying and serving.

  /** Applies the next entry, if its leader can have said that it is committed. */
  apply(me = this.#world): void {
    if (me.applied >= this.#applicableIndex()) return;
    const entry = me.log.charAt(me.applied++);
    if (requestsIn(entry) > 0) {
      me.request = 'answered';
      me.stamp = NO_STAMP;
      // It was proposed after the start, so it follows all that was committed before.
      me.servesFrom = 0;
    }
    this.#repeatBefore(termAt(entry));
    this.#serve();
  }

  #applicableIndex(me = this.#world): number {
    const { bug } = this.#bounds;
    // A former leader knows less than this, so the model allows more than the code does.
    const leaderCommit = commonLength(me.committed, logOf(me, me.term));
    if (bug === "apply up to the leader's commit index")
      return Math.min(leaderCommit, me.log.length);
    const commit = Math.min(leaderCommit, commonLength(me.committed, me.log));
    return bug === 'apply only what is durable' ? Math.min(commit, me.durableIndex) : commit;
  }

  /** A linearizable read gets an index that covers all that is committed when it begins. */
  read(me = this.#world): void {
    me.servesFrom ??= me.committed.length;
    this.#serve();
  }

  #serve(me = this.#world): void {
    if (!this.#bounds.crashes || !isServing(me)) return;
    me.servesFrom = 0;
    me.served = Math.max(me.served, me.applied);
  }

  // The disk.

  #write(me = this.#world): void {
    const write = { term: me.term, log: me.log, index: me.log.length };
    me.writes = [...me.writes.slice(0, MAX_WRITES - 1), write];
    if (!this.#bounds.slowDisk) this.endWrite();
  }

  endWrite(me = this.#world): void {
    const [write, ...later] = me.writes;
    if (write === undefined) return;
    me.writes = later;
    me.wal = { term: write.term, log: write.log };
    me.durableIndex = write.index;
  }

  #forgetDurableAfter(index: number, me = this.#world): void {
    const { bug } = this.#bounds;
    if (bug !== 'keep the durable index when entries are replaced')
      me.durableIndex = Math.min(me.durableIndex, index);
    if (bug !== 'count a write whose entries were replaced')
      me.writes = me.writes.map((write) => ({ ...write, index: Math.min(write.index, index) }));
  }

  writeStore(me = this.#world): void {
    const isHasty = this.#bounds.bug === 'write the store up to the applied index';
    me.store = me.log.slice(0, isHasty ? me.applied : Math.min(me.applied, me.durableIndex));
  }

  /** Crashes and starts again from its disk. */
  crash(me = this.#world): void {
    this.#forgetRequest();
    const { hasMark, writes } = INITIAL_WORLD;
    Object.assign(me, me.wal, { hasMark, writes });
    me.applied = me.store.length;
    me.durableIndex = me.log.length;
    me.servesFrom = this.#servesFromAtStart();
  }

  /** Nobody repeats it any more. So its entries become like any others, and the next run makes a new request. */
  #forgetRequest(me = this.#world): void {
    const forget = (log: Log): Log => log.toLowerCase();
    me.request = 'unsent';
    me.stamp = NO_STAMP;
    me.proposals = [];
    me.logs = me.logs.map(forget);
    me.committed = forget(me.committed);
    me.wal = { ...me.wal, log: forget(me.wal.log) };
    me.store = forget(me.store);
  }

  #servesFromAtStart(me = this.#world): number | null {
    const { bug } = this.#bounds;
    if (bug === 'serve right after a start') return 0;
    if (bug === 'serve once the WAL is applied') return me.log.length;
    return bug === 'serve once an entry beyond the WAL is applied' ? me.log.length + 1 : null;
  }
}
