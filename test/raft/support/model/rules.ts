import { durableIndex, isSynced } from './disk.js';
import {
  type Bounds,
  changeIn,
  entryOf,
  IDS,
  type Id,
  isEtcd,
  isQuorum,
  type Log,
  type Member,
  type Message,
  termAt,
  upTo,
  VOLATILE,
  votersOf,
} from './state.js';

/**
 * One step of one member, by the rules of `src/raft/`. Each public method is a step. It changes a copy of
 * the member, or does nothing if it is not possible now.
 */
export class Step {
  readonly me: Member;
  readonly sent: Message[] = [];
  /** The leader by whose announcement this step has committed. */
  announcer: Id | null = null;
  readonly #bounds: Bounds;

  constructor(member: Member, bounds: Bounds) {
    this.me = { ...member };
    this.#bounds = bounds;
  }

  receive(message: Message, { me } = this): void {
    const { type, from, term, index } = message;
    if (term < me.term) return;
    if (term > me.term) this.#become('follower', term);
    if (type === 'vote') this.#vote(message);
    else if (type === 'grant') this.#win([me.id, from]);
    else if (type === 'announcement') this.#hearAnnouncement(message);
    else if (type === 'append' || type === 'commit' || type === 'heartbeat') this.#follow(message);
    else if (me.role !== 'leader') return;
    else if (type === 'ack') this.#hearAck(from, index);
    else if (type === 'rejection') this.#sendAppend('append', from);
    else this.#hearReceipt(from, index);
  }

  // Disk and application.

  sync({ me } = this): void {
    const hasNewEntries = me.disk.log !== me.log;
    me.disk = { term: me.term, log: me.log };
    if (me.role === 'leader') this.#hearAck(me.id, me.log.length);
    if (me.role !== 'follower') return;
    if (me.leader !== null && me.ackAfterSync > 0) this.#send('ack', me.leader, me.ackAfterSync);
    me.ackAfterSync = 0;
    if (!hasNewEntries || !this.#isOfThisTerm(me.log.length)) return;
    me.syncedIndex = me.log.length;
    this.#commitWithLeader();
  }

  /** Crashes and starts again. The commit index is not synced, so the disk may have any earlier one. */
  crash(commit: number, isTorn: boolean, { me } = this): void {
    if (isTorn) me.disk = { term: me.disk.term, log: me.log };
    // It is written after its entries, in one record with the term.
    const mayBeStored = commit <= durableIndex(me) && termAt(me.log, commit) <= me.disk.term;
    me.commit = mayBeStored ? commit : 0;
    Object.assign(me, VOLATILE, me.disk, { role: 'follower' });
    me.hasAppliedChange &&= this.#isChangeCommitted();
  }

  /** The code also waits until the change is durable here. No property needs that, so the model allows both. */
  apply({ me } = this): void {
    if (me.hasAppliedChange || !this.#isChangeCommitted()) return;
    me.hasAppliedChange = true;
    if (me.role !== 'leader') return;
    // The progress of a removed member is deleted.
    for (const id of IDS) if (!this.#isVoter(id)) me.announced = { ...me.announced, [id]: 0 };
    this.#commitWithQuorum();
  }

  // Elections. A vote counts only once it is durable, so voting includes the sync.

  campaign({ me } = this): void {
    if (me.role === 'leader' || !this.#bounds.candidates?.[me.term - 1]?.includes(me.id)) return;
    if (!this.#isVoter(me.id) || (this.#isChangeCommitted() && !me.hasAppliedChange)) return;
    this.#become('candidate', me.term + 1);
    me.votedIn = me.term;
    this.sync();
    for (const to of this.#others()) if (this.#isVoter(to)) this.#send('vote', to, 0, me.log);
    this.#win([me.id]);
  }

  #vote({ from, log }: Message, { me } = this): void {
    const lead = termAt(log) - termAt(me.log) || log.length - me.log.length;
    if (me.votedIn === me.term || me.leader !== null || lead < 0) return;
    me.votedIn = me.term;
    this.sync();
    this.#send('grant', from);
  }

  #win(votes: readonly Id[], { me } = this): void {
    if (me.role !== 'candidate' || !this.#isQuorum(votes)) return;
    this.#become('leader', me.term);
    me.leader = me.id;
    this.append(entryOf(me.term));
  }

  #become(role: Member['role'], term: number, { me } = this): void {
    const { announcedIndex } = me;
    Object.assign(me, VOLATILE, { role, term });
    if (this.#bounds.bug === 'keep an announcement across terms')
      me.announcedIndex = announcedIndex;
  }

  // The leader.

  propose({ me } = this): void {
    if (this.#acceptsProposals()) this.append(entryOf(me.term));
  }

  proposeChange({ me } = this): void {
    if (this.#bounds.change === undefined || me.hasAppliedChange || this.#mayBeChanging()) return;
    if (this.#acceptsProposals()) this.append(entryOf(me.term).toUpperCase());
  }

  #acceptsProposals({ me } = this): boolean {
    return me.role === 'leader' && this.#isVoter(me.id) && me.log.length < this.#bounds.entries;
  }

  /** `pendingConfIndex > applied`. A new leader suspects a change in every entry that it has inherited. */
  #mayBeChanging({ me } = this): boolean {
    if (changeIn(me.log) > 0 && !me.hasAppliedChange) return true;
    return me.commit < me.log.length && termAt(me.log, me.commit + 1) < me.term;
  }

  append(entries: Log, { me } = this): void {
    me.log += entries;
    for (const to of this.#others()) this.#sendAppend('append', to);
  }

  beat({ me } = this): void {
    if (me.role !== 'leader') return;
    const omits = this.#bounds.bug === 'leave an announced commit out of heartbeats';
    const trustsReceipts = this.#bounds.bug === "put a receipt into the heartbeat's commit index";
    for (const to of this.#others()) {
      const match = Math.max(me.match[to], trustsReceipts ? me.received[to] : 0);
      const commit = Math.min(match, me.commit);
      this.#send('heartbeat', to, omits && me.announced[to] >= commit ? 0 : commit);
    }
  }

  /** The code announces only on demand. Here the demand may come at any time. */
  announce(to: Id, { me } = this): void {
    const { bug } = this.#bounds;
    if (me.role !== 'leader' || to === me.id || isEtcd(me.id, this.#bounds)) return;
    if (isEtcd(to, this.#bounds) && bug !== 'announce to an etcd') return;
    if (this.#mayBeChanging() && bug !== 'announce during a change') return;
    // In the code, a removed leader drops the acknowledgements of its own disk.
    if (!this.#isVoter(me.id) && bug !== 'announce after its own removal') return;
    if (!this.#isQuorum([me.id, to]) && bug !== 'announce without a quorum') return;
    const index = bug === 'announce before the sync' ? me.log.length : me.match[me.id];
    if (index <= Math.max(me.commit, me.announced[to])) return;
    me.announced = { ...me.announced, [to]: index };
    this.#send('announcement', to, index);
  }

  #hearAck(from: Id, index: number, { me } = this): void {
    if (index <= me.match[from]) return;
    me.match = { ...me.match, [from]: index };
    this.#commitWithQuorum();
  }

  /**
   * The code keeps the last receipt for its flow control. Here the highest counts, which a crash is most likely to
   * have made untrue. The follower then rejects the empty append.
   */
  #hearReceipt(from: Id, index: number, { me } = this): void {
    const { bug } = this.#bounds;
    if (index > me.received[from]) me.received = { ...me.received, [from]: index };
    if (bug === 'count a receipt as an acknowledgement') this.#hearAck(from, index);
    const known = bug === 'send nothing after a complete receipt' ? me.received : me.match;
    if (known[from] < me.log.length) this.#sendAppend('commit', from);
  }

  #commitWithQuorum({ me } = this): void {
    const hasQuorum = (index: number) => this.#isQuorum(IDS.filter((id) => me.match[id] >= index));
    const index = upTo(me.log.length).findLast(hasQuorum) ?? 0;
    if (index <= me.commit || termAt(me.log, index) !== me.term) return;
    me.commit = index;
    for (const to of this.#others()) if (!this.#commitsByItself(to)) this.#sendAppend('commit', to);
  }

  #commitsByItself(id: Id, { me } = this): boolean {
    const isHasty = this.#bounds.bug === 'leave out the commit for all that was announced';
    return me.announced[id] >= me.commit && (me.match[id] >= me.commit || isHasty);
  }

  #sendAppend(type: 'append' | 'commit', to: Id): void {
    this.#send(type, to, this.me.commit, this.me.log);
  }

  // The follower.

  #follow(message: Message, { me } = this): void {
    const { type, from, index, log } = message;
    me.role = 'follower';
    me.leader = from;
    if (type === 'heartbeat') {
      me.commit = Math.max(me.commit, index);
      if (this.#bounds.bug !== 'stay silent after a heartbeat') me.acknowledgedIndex = 0;
      this.#send('heartbeatResponse', from, me.matchedIndex);
    } else if (log.length < me.commit) this.#acknowledge(from, me.commit);
    else if (type === 'commit' && !me.log.startsWith(log)) this.#reject(from);
    else this.#acceptAppend(message);
  }

  #reject(to: Id, { me } = this): void {
    if (isSynced(me) || this.#bounds.bug !== 'reject only after the sync')
      this.#send('rejection', to);
  }

  #acceptAppend({ type, from, index, log }: Message, { me } = this): void {
    if (!me.log.startsWith(log)) me.log = log;
    const commits = index > me.commit;
    if (commits) me.commit = index;
    if (!isEtcd(me.id, this.#bounds)) {
      // The code is silent only if the append brings a new commit index. Silence at all of them is the hardest case.
      if (type === 'commit' && log.length > 0 && log.length === me.acknowledgedIndex) return;
      if (commits && this.#bounds.bug === 'stay silent at any append that commits') return;
      me.acknowledgedIndex = log.length;
    }
    this.#acknowledge(from, log.length);
  }

  #acknowledge(to: Id, index: number, { me } = this): void {
    if (this.#bounds.receipts?.includes(me.id)) me.matchedIndex = Math.max(me.matchedIndex, index);
    if (isSynced(me)) this.#send('ack', to, index);
    else me.ackAfterSync = Math.max(me.ackAfterSync, index);
  }

  #hearAnnouncement({ from, index }: Message, { me } = this): void {
    if (from !== me.leader || isEtcd(me.id, this.#bounds)) return;
    me.announcedIndex = Math.max(me.announcedIndex, index);
    this.#commitWithLeader();
  }

  #commitWithLeader({ me } = this): void {
    const { bug } = this.#bounds;
    let synced = me.syncedIndex;
    if (bug === 'commit before the sync') synced = me.log.length;
    if (bug === 'commit what an earlier run has written') synced = durableIndex(me);
    const index = Math.min(me.announcedIndex, synced);
    if (index <= me.commit || !this.#isOfThisTerm(index)) return;
    me.commit = index;
    this.announcer = me.leader;
  }

  #isOfThisTerm(index: number, { me } = this): boolean {
    return (
      termAt(me.log, index) === me.term || this.#bounds.bug === 'commit an entry of an earlier term'
    );
  }

  // Any role.

  #isChangeCommitted({ me } = this): boolean {
    return changeIn(me.log.slice(0, me.commit)) > 0;
  }

  #isVoter(id: Id): boolean {
    return votersOf(this.me, this.#bounds).includes(id);
  }

  #isQuorum(ids: readonly Id[]): boolean {
    return isQuorum(votersOf(this.me, this.#bounds), ids);
  }

  #others(): Id[] {
    return IDS.filter((id) => id !== this.me.id);
  }

  #send(type: Message['type'], to: Id, index = 0, log: Log = ''): void {
    this.sent.push({ type, from: this.me.id, to, term: this.me.term, index, log });
  }
}
