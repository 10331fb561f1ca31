/**
 * The judges' own record of which disks belong together, and of who has written where. It
 * follows from what the operator does and whom members elect, never from their timeline ids.
 */
import { layoutOf } from '../../../src/base/layout.js';
import type { GuardedServer } from '../../../src/start/index.js';
import type { SimDisk } from '../disk.js';
import type { Node } from '../files.js';
import { DATA_DIR, type SimMachine } from '../member.js';
import type { Site } from './site.js';

const { walDirectory, removedMark } = layoutOf(DATA_DIR);
const NEVER = Number.NEGATIVE_INFINITY;

export const isReadable = (server: GuardedServer | undefined): server is GuardedServer =>
  server !== undefined && !server.scope.isClosed && server.store.isReadable;

export function hasKey({ server }: SimMachine, key: string): boolean {
  return isReadable(server) && server.store.range({ start: key, end: '' }).count > 0;
}

/** The file by which a member refuses later starts. */
export const markOf = ({ disk }: SimMachine): Node | undefined => disk.find(removedMark);

/** A line of `member list`. */
interface Listed {
  readonly id: bigint;
  readonly url: string;
  readonly isLearner: boolean;
  readonly hasStarted: boolean;
}

export interface Write {
  readonly key: string;
  /** Its entry has no later term and index. */
  readonly term: number;
  readonly index: number;
}

export class Timeline {
  /** `older copies`: a quorum of older disks has elected a leader. */
  readonly kind: 'bootstrap' | 'restore' | 'force' | 'older copies';
  readonly parent: Timeline | undefined;
  readonly token: string;
  /** When its data parted from its parent's. */
  readonly forkedMs: number;
  /** When it had its first leader. */
  beganMs: number | undefined;
  /** What it has acknowledged, and what it must have of its parent's. */
  readonly owed: Write[] = [];
  /** The operator has asked for it, or the manual says that nothing can prevent it. */
  isExcused = true;
  /** As the member that has applied most lists them, and the index of its last entry. */
  members: readonly Listed[] = [];
  listedIndex = -1;
  /** The ids of its present and former members. */
  readonly usedIds = new Set<bigint>();
  clusterId = 0n;
  wasSentWrites = false;
  lastServedMs = NEVER;

  constructor(kind: Timeline['kind'], parent: Timeline | undefined, token: string, nowMs: number) {
    this.kind = kind;
    this.parent = parent;
    this.token = token;
    this.forkedMs = nowMs;
  }

  get name(): string {
    return `the ${this.kind} at ${this.forkedMs.toFixed(0)}`;
  }

  get voters(): Listed[] {
    return this.members.filter(({ isLearner }) => !isLearner);
  }

  /** To the members, copies of disks are on the timeline from which they were copied. */
  get original(): Timeline {
    return this.kind === 'older copies' && this.parent ? this.parent.original : this;
  }

  hasRemoved(memberId: bigint): boolean {
    return this.usedIds.has(memberId) && !this.members.some(({ id }) => id === memberId);
  }

  list(members: readonly Listed[]): void {
    this.members = members;
    for (const { id } of members) this.usedIds.add(id);
  }

  /** Its child from which `other` descends; undefined if that is no descendant. */
  childTowards(other: Timeline): Timeline | undefined {
    if (other.parent === undefined) return undefined;
    return other.parent === this ? other : this.childTowards(other.parent);
  }

  /** Takes over some of its parent's writes. */
  inherit(isKept: (write: Write) => boolean): this {
    for (const { key } of this.parent?.owed.filter(isKept) ?? [])
      this.owed.push({ key, term: 0, index: 0 });
    return this;
  }
}

/** One member's directory. */
export interface Data {
  /** Undefined until it is restored, or has had a leader. */
  timeline?: Timeline | undefined;
  memberId?: bigint | undefined;
  members?: readonly Listed[];
  /** It is a copy on another machine, which must not take part beside its original. */
  isClone?: boolean;
  /** It has taken the place of data with which its member has served. */
  isRestoredAgain?: boolean;
  /** Set while it is an older copy that has not caught up: the writes that it has for sure. */
  olderKeys?: ReadonlySet<string> | undefined;
}

export class Books {
  readonly timelines: Timeline[] = [];
  /** The timeline with which the operator goes on. */
  wanted: Timeline | undefined;
  /** The machines that may bootstrap an empty cluster: the operator wants one, or nothing can tell them of theirs. */
  readonly mayBootstrap = new Set<SimMachine>();
  /** The machine that the operator is forcing. */
  forced: SimMachine | undefined;
  readonly #site: Site;
  /** By WAL directory, which moves with its data. */
  readonly #data = new WeakMap<Node, Data>();
  readonly #opened = new WeakMap<GuardedServer, Data>();
  /** The end of each machine's log when the operator asked for it. */
  #logEnd = { term: 0, index: 0 };

  constructor(site: Site) {
    this.#site = site;
    site.planListeners.push((machine, plan) => {
      if (plan === 'force') this.#forces(machine);
    });
  }

  dataOf({ server, disk }: SimMachine): Data | undefined {
    if (server === undefined) return this.#dataOn(disk);
    const data = this.#opened.get(server) ?? this.#dataOn(disk);
    if (data === undefined) return undefined;
    data.memberId = server.memberId;
    this.#opened.set(server, data);
    return data;
  }

  #dataOn(disk: SimDisk): Data | undefined {
    const directory = disk.find(walDirectory);
    if (directory === undefined) return undefined;
    const data = this.#data.get(directory) ?? {};
    this.#data.set(directory, data);
    return data;
  }

  timelineOf(machine: SimMachine): Timeline | undefined {
    return this.dataOf(machine)?.timeline;
  }

  /** The machines with data of this timeline, running or not. */
  machinesOf(timeline: Timeline | undefined): SimMachine[] {
    return this.#site.machines.filter((each) => timeline && this.timelineOf(each) === timeline);
  }

  /** The acknowledged writes that this member has applied. */
  keysAt(machine: SimMachine): Set<string> {
    const keys = this.timelineOf(machine)?.owed.map(({ key }) => key);
    return new Set(keys?.filter((key) => hasKey(machine, key)));
  }

  /** Copies the disk of a member that runs. */
  copyDisk(machine: SimMachine, changes: Data = {}): SimDisk {
    this.updateMembers();
    const copy = machine.disk.copy();
    const olderKeys = this.keysAt(machine);
    Object.assign(this.#dataOn(copy) ?? {}, this.dataOf(machine), { olderKeys }, changes);
    return copy;
  }

  /** Begins the timeline of a restore of these keys, or of what the backup has now. */
  beginRestore(token: string, saved = this.#site.bucket?.savedKeys()): Timeline {
    return this.#begin('restore', this.wanted, token).inherit(({ key }) => !!saved?.has(key));
  }

  beginForeign(token: string): Timeline {
    return this.#begin('restore', undefined, token);
  }

  noteRestored(machine: SimMachine, timeline: Timeline, changes: Data = {}): void {
    Object.assign(this.#dataOn(machine.disk) ?? {}, { timeline }, changes);
  }

  /** The operator accepts the loss of what comes after this entry. */
  noteForcing(machine: SimMachine, logEnd: { term: number; index: number }): void {
    this.forced = machine;
    this.#logEnd = logEnd;
  }

  #begin(kind: Timeline['kind'], parent: Timeline | undefined, token: string): Timeline {
    const timeline = new Timeline(kind, parent, token, this.#site.scheduler.nowMs);
    this.timelines.push(timeline);
    return timeline;
  }

  /** Begins a timeline that goes on with this directory, and so with its ids. */
  #fork(kind: Timeline['kind'], data: Data): Timeline {
    const { timeline: parent, members = [] } = data;
    const timeline = this.#begin(kind, parent, parent?.token ?? '');
    timeline.clusterId = parent?.clusterId ?? 0n;
    for (const id of parent?.usedIds ?? []) if (parent?.hasRemoved(id)) timeline.usedIds.add(id);
    timeline.list(members);
    data.isClone = false;
    return timeline;
  }

  #forces(machine: SimMachine): void {
    const data = this.#dataOn(machine.disk);
    const parent = data?.timeline;
    if (data === undefined || parent === undefined) return;
    // An interrupted forced start is repeated.
    if (parent.kind === 'force' && parent.beganMs === undefined) return;
    const end = this.#logEnd;
    const { olderKeys } = data;
    const timeline = this.#fork('force', data).inherit(({ key, term, index }) =>
      olderKeys ? olderKeys.has(key) : term <= end.term && index <= end.index,
    );
    timeline.list(timeline.members.filter(({ id }) => id === data.memberId));
    timeline.isExcused = machine === this.forced;
    if (timeline.isExcused) this.wanted = timeline;
    Object.assign(data, { timeline, olderKeys: undefined });
  }

  /** Looks who leads and who follows. Call it after everything that happens. */
  observe(): void {
    for (const machine of this.#site.machines) {
      const { server } = machine;
      // A member may end before the judges look again.
      if (server && !this.#opened.has(server)) this.updateMembers();
      const data = server && (this.#opened.get(server) ?? this.dataOf(machine));
      if (server === undefined || data === undefined) continue;
      if (server.isLeader) this.#leads(machine, data);
      else if (server.leaderId !== 0n) this.#follows(server, data);
    }
  }

  #leads(machine: SimMachine, data: Data): void {
    if (data.olderKeys !== undefined) data.timeline = this.#ofOlderCopies(machine, data);
    data.timeline ??= this.#ofEmptyMembers(machine);
    data.olderKeys = undefined;
    data.timeline.beganMs ??= this.#site.scheduler.nowMs;
  }

  /** Undecidable: a quorum of older copies, while all who have more are silent. */
  #ofOlderCopies(leader: SimMachine, data: Data): Timeline {
    const { timeline: parent, olderKeys } = data;
    const timeline = this.#fork('older copies', data);
    timeline.isExcused = !this.hasNewerNear(leader);
    if (timeline.isExcused && parent === this.wanted) this.wanted = timeline;
    return timeline.inherit(({ key }) => !!olderKeys?.has(key));
  }

  /** Whether this is an older copy, and reaches a member that it lists and that has more of its timeline's writes. */
  hasNewerNear(machine: SimMachine): boolean {
    const { timeline, members, olderKeys } = this.dataOf(machine) ?? {};
    if (olderKeys === undefined) return false;
    const others = members?.filter(({ id }) => id !== this.dataOf(machine)?.memberId);
    return this.machinesOf(timeline).some(
      (each) =>
        this.#site.areInTouch(machine, each) &&
        others?.some(({ url }) => url === each.peerUrl) &&
        (this.dataOf(each)?.olderKeys?.size ?? Number.POSITIVE_INFINITY) > olderKeys.size,
    );
  }

  #ofEmptyMembers(leader: SimMachine): Timeline {
    const site = this.#site;
    const token = leader.options.initialClusterToken;
    if (site.deployment !== 'chart') {
      const timeline = this.#begin('bootstrap', undefined, token);
      timeline.isExcused = this.mayBootstrap.has(leader);
      return timeline;
    }
    // When all volumes are lost, the pods restore their backup, or begin empty without one.
    const isRestored = site.bucket !== undefined && this.wanted !== undefined;
    const timeline = isRestored
      ? this.beginRestore(token)
      : this.#begin('bootstrap', undefined, token);
    timeline.isExcused = this.machinesOf(this.wanted).length === 0;
    if (timeline.isExcused) this.wanted = timeline;
    return timeline;
  }

  /** A member that has nothing to lose belongs to the timeline of its leader. */
  #follows(server: GuardedServer, data: Data): void {
    const leader = this.#site.machines.find(
      ({ server: other }) =>
        other?.isLeader &&
        other.memberId === server.leaderId &&
        other.term === server.term &&
        other.clusterId === server.clusterId,
    );
    const led = leader && this.timelineOf(leader);
    if (led === undefined) return;
    const own = data.timeline;
    if (led.kind === 'older copies' && led.parent === own) {
      // The manual gives up the newer writes. Until it has the leader's data, it has them still.
      const hasNoMore =
        data.olderKeys &&
        [...data.olderKeys].every((older) => led.owed.some(({ key }) => key === older));
      if (hasNoMore || server.backend.consistentTerm === server.term)
        Object.assign(data, { timeline: led, olderKeys: undefined });
    } else if (own === undefined || (own.kind === 'bootstrap' && own.lastServedMs === NEVER)) {
      data.timeline = led;
    } else if (led === own && server.appliedIndex >= (leader?.server?.appliedIndex ?? 0)) {
      data.olderKeys = undefined;
    }
  }

  /** Reads the member list of each member that runs. */
  updateMembers(): void {
    for (const machine of this.#site.machines) {
      const { server, service } = machine;
      const data = this.dataOf(machine);
      if (server === undefined || data === undefined) continue;
      // After a power failure, the store lacks members until it has caught up with the log.
      if (data.members?.length && service === undefined) continue;
      data.members = server.cluster.members().map(({ id, peerUrls, isLearner, name }) => {
        return { id, url: peerUrls.join(), isLearner, hasStarted: name !== '' };
      });
      const { timeline } = data;
      if (timeline === undefined) continue;
      timeline.clusterId = server.clusterId;
      const isJustRestored = timeline.kind === 'restore' && timeline.beganMs === undefined;
      if (!(service || isJustRestored) || server.appliedIndex < timeline.listedIndex) continue;
      timeline.listedIndex = server.appliedIndex;
      timeline.list(data.members);
    }
  }
}
