/** What a member may answer on one Watch stream. */
import assert from 'node:assert/strict';
import {
  WatchCreateRequest_FilterType as FilterType,
  type WatchResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { Event, Event_EventType as EventType } from '../../src/proto/generated/mvccpb.js';
import { FIRST_REVISION, type Revisions, type StoredValue } from '../support/workload/revisions.js';
import { wantedEvents } from './wanted-events.js';

const NO_ID = -1n;
const COMPACTED = 'etcdserver: mvcc: required revision has been compacted';
const EMPTY_RANGE = 'mvcc: watcher range is empty';
const DUPLICATE_ID = 'mvcc: duplicate watch ID provided on the WatchStream';
const UNDELIVERED = 'etcdserver: this member cannot deliver the events';
const DENIED = /^rpc error: code = PermissionDenied desc = etcdserver: permission denied$/;

export interface KeyRange {
  readonly key: string;
  readonly rangeEnd: string;
}

/** A request to create a watch. */
export interface Wish extends KeyRange {
  /** 0n: the member chooses it. */
  readonly watchId: bigint;
  readonly startRevision: number;
  readonly filters: readonly FilterType[];
  readonly prevKv: boolean;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
}

/** What the client may read, from the moment on at which its member's store was at `revision`. */
export interface Rights {
  readonly revision: number;
  readonly allow: (range: KeyRange) => boolean;
}

/** What the simulation knows of the member, and a real client would not. */
export interface MemberFacts {
  readonly revision: number;
  readonly compactedRevision: number;
  /** Oldest first; never empty. */
  readonly rights: readonly Rights[];
  /** Reading its disk or writing to this stream has failed. */
  readonly mayLoseEvents: boolean;
  readonly fragmentLimitBytes: number;
}

interface Creation {
  readonly wish: Wish;
  /** The member's, when the request was sent. */
  readonly compactedRevision: number;
  readonly firstRights: number;
}

/** One watch. It was told of all its events from revision `first` to `last`. */
export interface Watched extends Creation {
  readonly id: bigint;
  readonly createdAt: number;
  readonly first: number;
  last: number;
  /** A compacted watch keeps its id until it is cancelled. A failed one may keep it. */
  state: 'active' | 'compacted' | 'failed';
  /** Each with the member's compacted revision at its arrival. */
  readonly told: { readonly event: Event; readonly compactedRevision: number }[];
}

/**
 * Takes the requests and responses of a stream in their order, and throws at a response that must not come. The
 * content of events is checked in the end, when all revisions are known.
 */
export class WatchModel {
  readonly #member: MemberFacts;
  /** Creations and cancellations without an answer. The cancellation of an unknown id never gets one. */
  readonly #unanswered: (Creation | bigint)[] = [];
  readonly #byId = new Map<bigint, Watched>();
  readonly #all: Watched[] = [];
  #nextId = 0n;
  #progressRequests = 0;
  /** The member's revision at the last progress request, until an answer comes or the watches change. */
  #progressAskedAt: number | undefined;
  /** The start of a response that comes in fragments. */
  #fragments: { readonly id: bigint; readonly events: readonly Event[] } | undefined;

  constructor(member: MemberFacts) {
    this.#member = member;
  }

  /** Those whose id is in use. */
  get watches(): readonly Watched[] {
    return [...this.#byId.values()];
  }

  /** Whether a progress request must still be answered. As in etcd, a watch that has ended or starts later voids it. */
  get isOwedProgress(): boolean {
    const { watches } = this;
    const askedAt = this.#progressAskedAt;
    if (askedAt === undefined || watches.length === 0) return false;
    return watches.every(({ state, wish }) => state === 'active' && wish.startRevision <= askedAt);
  }

  /** Whether all requests that need an answer have one, and all watches have come this far. */
  hasHeardOf(revision: number): boolean {
    const needsAnswer = (request: Creation | bigint): boolean =>
      typeof request !== 'bigint' || this.#isSurelyInUse(request);
    return (
      !this.#unanswered.some(needsAnswer) &&
      this.watches.every(({ state, last }) => state !== 'active' || last >= revision)
    );
  }

  create(wish: Wish): void {
    const { compactedRevision, rights } = this.#member;
    this.#unanswered.push({ wish, compactedRevision, firstRights: rights.length - 1 });
    this.#progressAskedAt = undefined;
  }

  cancel(id: bigint): void {
    this.#unanswered.push(id);
    this.#progressAskedAt = undefined;
  }

  requestProgress(): void {
    this.#progressRequests++;
    this.#progressAskedAt = this.#member.revision;
  }

  take(response: WatchResponse): void {
    const { watchId, created, canceled, cancelReason, events, header } = response;
    if (this.#fragments !== undefined && events.length === 0) {
      assert.ok(this.#member.mayLoseEvents, 'a response without events is between fragments');
    }
    if (created) this.#created(response);
    else if (canceled && cancelReason === '' && response.compactRevision === 0) {
      this.#cancelled(watchId);
    } else if (canceled) this.#ended(response);
    else if (events.length > 0) this.#events(response);
    else this.#progress(watchId, header?.revision ?? 0);
  }

  /** Throws if a watch was told anything but what has happened; `whole` must be complete. */
  checkAll(whole: Revisions): void {
    for (const watched of this.#all) checkEvents(watched, whole);
  }

  #isSurelyInUse(id: bigint): boolean {
    return (this.#byId.get(id)?.state ?? 'failed') !== 'failed';
  }

  /** Requests are answered in their order. So those before the one that `isAnswered` get no answer. */
  #answered(isAnswered: (request: Creation | bigint) => boolean): Creation | bigint {
    for (;;) {
      const request = this.#unanswered.shift();
      assert.ok(request !== undefined, 'a watch stream answers what nobody has asked');
      if (isAnswered(request)) return request;
      assert.ok(typeof request === 'bigint', 'the creation of a watch gets no answer');
      assert.ok(!this.#isSurelyInUse(request), `the cancellation of ${request} gets no answer`);
    }
  }

  #created({ watchId: id, canceled, cancelReason, header }: WatchResponse): void {
    const creation = this.#answered((request) => typeof request !== 'bigint') as Creation;
    const { wish } = creation;
    const answers = this.#answersTo(creation);
    const answer = DENIED.test(cancelReason) ? 'denied' : cancelReason;
    assert.ok(answers.includes(answer), `${describe(wish)}: "${answer}", not "${answers.join()}"`);
    assert.equal(canceled, answer !== '');
    if (canceled) {
      assert.equal(id, NO_ID);
      return;
    }
    if (wish.watchId === 0n) this.#checkChosenId(id);
    else assert.equal(id, wish.watchId);
    const createdAt = header?.revision ?? 0;
    const first = wish.startRevision === 0 ? createdAt + 1 : wish.startRevision;
    const watched: Watched = {
      ...creation,
      id,
      createdAt,
      first,
      last: first - 1,
      state: 'active',
      told: [],
    };
    this.#byId.set(id, watched);
    this.#all.push(watched);
  }

  /** The reasons that the answer may have; an empty one means success. */
  #answersTo({ wish, firstRights }: Creation): string[] {
    const { key, rangeEnd, watchId, startRevision } = wish;
    if (startRevision < 0) return [COMPACTED];
    const isEmpty = rangeEnd !== '' && rangeEnd !== '\0' && key >= rangeEnd;
    let permitted = [''];
    if (isEmpty) permitted = [EMPTY_RANGE];
    else if (watchId !== 0n && this.#isSurelyInUse(watchId)) permitted = [DUPLICATE_ID];
    else if (watchId !== 0n && this.#byId.has(watchId)) permitted = [DUPLICATE_ID, ''];
    const rights = this.#member.rights.slice(firstRights);
    return rights.flatMap(({ allow }) => (allow(wish) ? permitted : ['denied']));
  }

  #checkChosenId(id: bigint): void {
    assert.ok(id >= this.#nextId && !this.#isSurelyInUse(id), `the id ${id} is chosen again`);
    for (; this.#nextId < id; this.#nextId++) {
      assert.ok(this.#byId.has(this.#nextId), `the free id ${this.#nextId} is skipped`);
    }
    this.#nextId++;
  }

  #cancelled(id: bigint): void {
    this.#answered((request) => request === id);
    assert.ok(this.#byId.delete(id), `watch ${id} is cancelled, and does not exist`);
  }

  #ended({ watchId, cancelReason, compactRevision }: WatchResponse): void {
    this.#progressAskedAt = undefined;
    if (DENIED.test(cancelReason)) {
      const watched = this.#byId.get(watchId);
      const rights = this.#member.rights.slice(watched?.firstRights);
      const isDenied = watched !== undefined && rights.some(({ allow }) => !allow(watched.wish));
      assert.ok(isDenied, `watch ${watchId} ends although its keys may be read`);
      this.#byId.delete(watchId);
      return;
    }
    const watched = this.#active(watchId);
    if (compactRevision === 0) {
      assert.equal(cancelReason, UNDELIVERED);
      assert.ok(this.#member.mayLoseEvents, `${describe(watched.wish)} ends on a healthy member`);
      watched.state = 'failed';
      if (this.#fragments?.id === watchId) this.#fragments = undefined;
      return;
    }
    assert.ok(
      watched.last + 1 < compactRevision && compactRevision <= this.#member.compactedRevision,
      `a watch that needs ${watched.last + 1} is overtaken by ${compactRevision}`,
    );
    watched.state = 'compacted';
  }

  #active(id: bigint): Watched {
    const watched = this.#byId.get(id);
    assert.ok(watched?.state === 'active', `a response for watch ${id}, which has ended`);
    return watched;
  }

  #events({ watchId: id, events: piece, fragment, header }: WatchResponse): void {
    const watched = this.#active(id);
    const { compactedRevision, fragmentLimitBytes, mayLoseEvents } = this.#member;
    assert.ok(watched.wish.fragment || !fragment, 'a fragment for a watch that wants none');
    if (watched.wish.fragment && piece.length > 1) {
      const sizeBytes = piece.reduce((sum, event) => sum + Event.encode(event).length, 0);
      assert.ok(sizeBytes < fragmentLimitBytes, `a fragment of ${sizeBytes} bytes`);
    }
    const begun = this.#fragments;
    // The end of a watch whose fragments break off is reported after the events of the others.
    assert.ok(begun === undefined || begun.id === id || mayLoseEvents, 'fragments are mixed');
    const events = begun?.id === id ? [...begun.events, ...piece] : piece;
    this.#fragments = fragment ? { id, events } : undefined;
    if (fragment) return;
    const from = events[0]?.kv?.modRevision ?? 0;
    const to = events.at(-1)?.kv?.modRevision ?? 0;
    assert.ok(from > watched.last, `a watch that has reached ${watched.last} gets ${from}`);
    assert.ok(to <= (header?.revision ?? 0), `an event of ${to} is newer than its header`);
    const lost = this.#member.rights.find(
      ({ revision, allow }) => revision > watched.createdAt && !allow(watched.wish),
    );
    assert.ok(to <= (lost?.revision ?? to), `an event of ${to} comes without a permission`);
    this.#advance(watched, to);
    for (const event of events) watched.told.push({ event, compactedRevision });
  }

  #progress(id: bigint, revision: number): void {
    if (id === NO_ID) this.#progressAskedAt = undefined;
    if (id === NO_ID) assert.ok(this.#progressRequests-- > 0, 'progress that nobody asked for');
    else assert.ok(this.#active(id).wish.progressNotify, 'progress for a watch that wants none');
    for (const watched of id === NO_ID ? this.watches : [this.#active(id)]) {
      if (watched.state !== 'active') continue;
      const least = Math.max(watched.last, watched.wish.startRevision);
      assert.ok(revision >= least, `a watch that has reached ${least} gets progress ${revision}`);
      this.#advance(watched, revision);
    }
  }

  #advance(watched: Watched, revision: number): void {
    const { first, compactedRevision } = watched;
    assert.ok(first >= compactedRevision, `a watch from ${first} ignores ${compactedRevision}`);
    watched.last = revision;
  }
}

const describe = ({ key, rangeEnd, startRevision, watchId }: Wish): string =>
  `watch ${watchId} of ${JSON.stringify([key, rangeEnd])} from ${startRevision}`;

function contains({ key: start, rangeEnd }: KeyRange, key: string): boolean {
  if (rangeEnd === '') return key === start;
  return key >= start && (rangeEnd === '\0' || key < rangeEnd);
}

const textOf = (stored: StoredValue | undefined): string =>
  stored === undefined
    ? 'nothing'
    : `${stored.value}@${stored.modRevision}/${stored.createRevision}/${stored.version}`;

function checkEvents({ wish, first, last, told }: Watched, whole: Revisions): void {
  const got = told.map(({ event: { type, kv } }) => {
    const stored = type === EventType.PUT && kv ? { ...kv, value: `${kv.value}` } : undefined;
    return `${kv?.modRevision} ${kv?.key}=${textOf(stored)}`;
  });
  const span = { first: Math.max(first, FIRST_REVISION + 1), last };
  const wanted = wantedEvents(whole, span, got, (revision, { key, stored }) => {
    const filter = stored === undefined ? FilterType.NODELETE : FilterType.NOPUT;
    if (!contains(wish, key) || wish.filters.includes(filter)) return undefined;
    return `${revision} ${key}=${textOf(stored)}`;
  });
  assert.deepEqual(got, wanted, `${describe(wish)} to ${last}`);
  for (const { event, compactedRevision } of told) {
    const { kv, prevKv } = event;
    const revision = kv?.modRevision ?? 0;
    // A compaction at the event's revision removes what was before it.
    if (prevKv === undefined && revision <= compactedRevision) continue;
    const isWanted = wish.prevKv && kv?.createRevision !== revision;
    assert.equal(
      textOf(prevKv && { ...prevKv, value: `${prevKv.value}` }),
      textOf(isWanted ? whole.valueAt(`${kv?.key}`, revision - 1) : undefined),
      `prev_kv of ${kv?.key} at ${revision}: ${describe(wish)}`,
    );
  }
}
