import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EtcdError } from '../../../src/base/errors.js';
import { silentLogger } from '../../../src/base/logger.js';
import { type Member, type MembershipChange, memberId } from '../../../src/membership/index.js';
import {
  type ConfChange,
  EMPTY_CONF_STATE,
  ProposalDroppedError,
} from '../../../src/raft/index.js';
import { toMembershipChange } from '../../../src/server/membership/conf-changes.js';
import { MembershipChanges } from '../../../src/server/membership/index.js';
import type { MembershipChangeOptions } from '../../../src/server/membership/membership-changes.js';
import type { AppendCallback } from '../../../src/storage/wal/append-buffer.js';
import { unsavedCluster } from '../../membership/unsaved-cluster.js';
import { ManualClock } from '../../support/manual-clock.js';

const LOCAL = 1n;
const TIMEOUT_MS = 7000;

const started = (id: bigint): Member => ({
  id,
  peerUrls: [`http://127.0.0.1:${id}`],
  isLearner: false,
  name: `m${id}`,
  clientUrls: [`http://127.0.0.1:1${id}`],
});
const unstarted = (id: bigint): Member => ({ ...started(id), name: '', clientUrls: [] });
const learner = (id: bigint): Member => ({ ...unstarted(id), isLearner: true });

interface Setting {
  readonly members?: readonly Member[];
  readonly maxLearners?: number;
  /** Since how long the members are connected; undefined: not. Those left out: for long. */
  readonly connectedForMs?: ReadonlyMap<bigint, number | undefined>;
  readonly options?: Partial<MembershipChangeOptions>;
  readonly raft?: Partial<RaftOfTest>;
  /** Holds up what is to be durable. */
  readonly syncs?: AppendCallback[];
  /** What happens while another member takes over from one that is to be removed. */
  readonly whileTakingOver?: () => void;
}

/** What the Raft of the tests says. */
interface RaftOfTest {
  isLeader: boolean;
  hasLeader: boolean;
  committedIndex: number;
  appliedIndex: number;
  /** How much of the leader's 100 entries the others have. */
  match: number;
  /** Whether they get entries, and no snapshot. */
  areReplicating: boolean;
}

/** Member 1, with a Raft that takes what is proposed and applies it when the test says so. */
function createChanges(setting: Setting = {}) {
  const clock = new ManualClock();
  const { members = [started(LOCAL)], maxLearners = 1 } = setting;
  const cluster = unsavedCluster(members, { maxLearners });
  const proposed: ConfChange[] = [];
  const forwarded: [bigint, number][] = [];
  const raft = {
    isLeader: true,
    hasLeader: true,
    match: 100,
    areReplicating: true,
    committedIndex: 0,
    appliedIndex: 0,
    ...setting.raft,
  };
  let nextId = 100n;
  const changes = new MembershipChanges(
    { localId: LOCAL, strictReconfigCheck: true, timeoutMs: TIMEOUT_MS, ...setting.options },
    {
      scope: clock.scope,
      logger: silentLogger,
      cluster,
      ids: { nextFull: () => nextId++ },
      driver: {
        get isLeader() {
          return raft.isLeader;
        },
        get committedIndex() {
          return raft.committedIndex;
        },
        proposeConfChange(change) {
          if (!raft.hasLeader) throw new ProposalDroppedError('no-leader');
          proposed.push(change as ConfChange);
        },
      },
      node: {
        matchIndex(id) {
          if (cluster.member(id) === undefined) return undefined;
          return id === LOCAL ? 100 : raft.match;
        },
        isReplicating: () => raft.areReplicating,
      },
      backend: {
        get consistentIndex() {
          return raft.appliedIndex;
        },
      },
      timeouts: { error: () => new EtcdError('Timeout') },
      wal: {
        sync: (done) => (setting.syncs === undefined ? done(null) : setting.syncs.push(done)),
      },
      peers: {
        activeSinceMs(id) {
          // There is no connection with itself, nor with one that is no member.
          if (id === LOCAL || cluster.member(id) === undefined) return undefined;
          if (!setting.connectedForMs?.has(id)) return 0;
          const durationMs = setting.connectedForMs.get(id);
          return durationMs === undefined ? undefined : clock.nowMs() - durationMs;
        },
      },
      leadership: { takeFrom: () => Promise.resolve(setting.whileTakingOver?.()) },
      forwarder: {
        promote(id, deadlineMs) {
          forwarded.push([id, deadlineMs]);
          return Promise.resolve([started(2n)]);
        },
      },
    },
  );
  let index = 0;
  /** Applies a change as all members do, and has Raft hear of it. */
  const decide = (change: ConfChange): void => {
    index++;
    const meaning = toMembershipChange(change);
    let error: Error | null = null;
    try {
      cluster.validate(meaning);
      cluster.apply(meaning);
    } catch (refusal) {
      error = refusal as Error;
    }
    const members = cluster.members();
    const confState = EMPTY_CONF_STATE;
    const changed = error === null ? meaning : undefined;
    const rest = { confState, removedSelf: false, members };
    changes.applied(index, { changeId: change.id, change: changed, error, ...rest });
    changes.advanced(index);
  };
  return { clock, cluster, changes, proposed, forwarded, raft, decide };
}

/** Lets everything run that waits for no timer. */
const settled = () => new Promise<void>((resolve) => setImmediate(resolve));

/** How a promise ended so far. */
function outcomeOf(promise: Promise<unknown>): { text: string } {
  const outcome = { text: 'waits' };
  promise.then(
    () => {
      outcome.text = 'done';
    },
    (error: Error) => {
      outcome.text = error.message;
    },
  );
  return outcome;
}

/** How a request ends if whatever it proposes is carried out at once. */
async function endOf(
  setting: Setting,
  request: (changes: MembershipChanges) => Promise<unknown>,
): Promise<string> {
  const { changes, proposed, decide } = createChanges(setting);
  const outcome = outcomeOf(request(changes));
  await settled();
  for (const change of proposed.splice(0)) decide(change);
  await settled();
  return outcome.text;
}

const NOT_ENOUGH = 'etcdserver: re-configuration failed due to not enough started members';
const UNHEALTHY = 'etcdserver: unhealthy cluster';
const NEW_URL = ['http://127.0.0.1:99'];

describe('MembershipChanges', () => {
  it('add a member under the id that its URLs and the time give', async () => {
    const { clock, changes, proposed, decide } = createChanges();
    const adding = changes.add([' http://b:1', 'http://a:1'], true);
    await settled();
    const [change] = proposed;
    assert.ok(change !== undefined);
    decide(change);
    const { member, members } = await adding;
    const peerUrls = ['http://a:1', 'http://b:1'];
    const id = memberId(peerUrls, '', Math.floor(clock.unixMs() / 1000));
    assert.deepEqual(member, { id, peerUrls, isLearner: true, name: '', clientUrls: [] });
    assert.deepEqual(
      members.map((each) => each.id),
      [LOCAL, id],
    );
  });

  it('refuse a removal if the cluster has become unhealthy while the leadership moved', async () => {
    const connectedForMs = new Map<bigint, number | undefined>();
    const setting: Setting = {
      members: [started(1n), started(2n), started(3n)],
      connectedForMs,
      whileTakingOver: () => void connectedForMs.set(3n, undefined),
    };
    assert.equal(await endOf(setting, (changes) => changes.remove(2n)), UNHEALTHY);
  });

  it('refuse bad URLs before anything is proposed', async () => {
    const { changes, proposed } = createChanges();
    await assert.rejects(changes.add(['bad'], false), { message: /URLs are invalid/ });
    await assert.rejects(changes.update(LOCAL, ['http://a:1/path']), {
      message: /URLs are invalid/,
    });
    await assert.rejects(changes.update(LOCAL, []), { message: /URLs are invalid/ });
    assert.equal(proposed.length, 0);
  });

  it('tell why the members refused', async () => {
    const notFound = 'etcdserver: member not found';
    assert.equal(await endOf({}, (changes) => changes.remove(5n)), notFound);
    assert.equal(await endOf({}, (changes) => changes.update(5n, NEW_URL)), notFound);
    assert.equal(await endOf({}, (changes) => changes.promote(5n)), notFound);
    assert.equal(
      await endOf({}, (changes) => changes.promote(LOCAL)),
      'etcdserver: can only promote a learner member',
    );
    assert.equal(
      await endOf({}, (changes) => changes.add(['http://127.0.0.1:1'], true)),
      'etcdserver: Peer URLs already exists',
    );
  });

  it('are not repeated after a snapshot, which may contain them', async () => {
    const { clock, changes, proposed } = createChanges();
    const adding = outcomeOf(changes.add(NEW_URL, true));
    await settled();
    changes.installed();
    await settled();
    assert.equal(adding.text, 'etcdserver: request timed out');
    clock.advance(TIMEOUT_MS);
    assert.equal(proposed.length, 1);
  });

  it('answer only when Raft knows the change to be applied', async () => {
    const { changes, proposed } = createChanges();
    const adding = outcomeOf(changes.add(NEW_URL, true));
    await settled();
    const changeId = proposed[0]?.id ?? 0n;
    const outcome = { changeId, error: null, confState: EMPTY_CONF_STATE, removedSelf: false };
    changes.applied(5, { ...outcome, change: undefined, members: [] });
    changes.advanced(4);
    await settled();
    assert.equal(adding.text, 'waits');
    changes.advanced(5);
    await settled();
    assert.equal(adding.text, 'done');
  });

  it('answer only when a crash can no longer undo what this member knows of them', async () => {
    const syncs: AppendCallback[] = [];
    const { changes, proposed, decide } = createChanges({ syncs });
    const removing = outcomeOf(changes.add(NEW_URL, false));
    await settled();
    decide(proposed[0] as ConfChange);
    await settled();
    assert.equal(removing.text, 'waits');
    for (const done of syncs) done(null);
    await settled();
    assert.equal(removing.text, 'done');
  });

  it('contain one learner more only as far as etcd allows it in a cluster of that version', async () => {
    for (const [version, limit] of [
      ['3.5.0', 1],
      ['3.6.0', 3],
      ['3.0.0', 3],
    ] as const) {
      const { changes, cluster, proposed } = createChanges({ maxLearners: 3 });
      cluster.setVersion(version);
      void changes.add(NEW_URL, true);
      await settled();
      const context = Buffer.from(proposed[0]?.context ?? '').toString();
      assert.match(context, new RegExp(`"maxLearners":${limit}}$`), version);
    }
  });

  it('go one after another, each checked when its turn comes', async () => {
    const { changes, proposed, decide } = createChanges();
    const first = outcomeOf(changes.add(['http://a:1'], false));
    const second = outcomeOf(changes.add(['http://b:1'], false));
    await settled();
    assert.equal(proposed.length, 1);
    for (const change of proposed) decide(change);
    await settled();
    // One of two members runs now, and would be one of three.
    assert.deepEqual([first.text, second.text], ['done', NOT_ENOUGH]);
    assert.equal(proposed.length, 1);
  });

  it('are proposed again under the same id until there is an answer', async () => {
    const { clock, changes, proposed, decide } = createChanges();
    const removing = outcomeOf(changes.remove(5n));
    await settled();
    clock.advance(600);
    assert.equal(proposed.length, 2);
    const [first, second] = proposed;
    assert.ok(first !== undefined && second !== undefined);
    assert.deepEqual(first, second);
    decide(second);
    decide(first);
    clock.advance(TIMEOUT_MS);
    await settled();
    assert.equal(removing.text, 'etcdserver: member not found');
    assert.equal(proposed.length, 2);
  });

  it('do not make a learner of a member that is promoted while its update waits', async () => {
    const { changes, proposed, decide } = createChanges({ members: [started(LOCAL), learner(2n)] });
    const promoting = outcomeOf(changes.promoteLocally(2n));
    const updating = outcomeOf(changes.update(2n, NEW_URL));
    const decided: MembershipChange[] = [];
    for (let change = 0; change < 2; change++) {
      await settled();
      for (const one of proposed.splice(0)) {
        decided.push(toMembershipChange(one));
        decide(one);
      }
    }
    await settled();
    assert.deepEqual([promoting.text, updating.text], ['done', 'done']);
    const update = { kind: 'update', id: 2n, peerUrls: NEW_URL, isLearner: false };
    assert.deepEqual(decided[1], update);
  });

  it('repeat no update that was taken: the copy could undo a later one', async () => {
    const { clock, changes, proposed } = createChanges();
    const updating = outcomeOf(changes.update(LOCAL, NEW_URL));
    await settled();
    clock.advance(TIMEOUT_MS);
    await settled();
    assert.equal(proposed.length, 1);
    assert.equal(updating.text, 'etcdserver: request timed out');
  });

  it('wait for a leader, but not forever', async () => {
    const { clock, changes, proposed, raft, decide } = createChanges({
      raft: { hasLeader: false },
    });
    const updating = outcomeOf(changes.update(LOCAL, NEW_URL));
    await settled();
    clock.advance(3000);
    raft.hasLeader = true;
    clock.advance(600);
    for (const change of proposed) decide(change);
    await settled();
    assert.equal(updating.text, 'done');
    raft.hasLeader = false;
    const second = outcomeOf(changes.update(LOCAL, NEW_URL));
    const third = outcomeOf(changes.remove(5n));
    await settled();
    clock.advance(TIMEOUT_MS);
    await settled();
    const timedOut = 'etcdserver: request timed out';
    assert.deepEqual([second.text, third.text], [timedOut, timedOut]);
    assert.equal(proposed.length, 1);
  });

  it('end with the member', async () => {
    const { clock, changes } = createChanges();
    const first = outcomeOf(changes.remove(5n));
    const second = outcomeOf(changes.remove(6n));
    await settled();
    clock.scope.close();
    await settled();
    const stopped = 'etcdserver: server stopped';
    assert.deepEqual([first.text, second.text], [stopped, stopped]);
  });
});

describe('strict checks of a change', () => {
  const add = (changes: MembershipChanges) => changes.add(NEW_URL, false);
  const addLearner = (changes: MembershipChanges) => changes.add(NEW_URL, true);
  const three = [started(1n), started(2n), started(3n)];

  it('let a single member be joined by one more, though that does not run yet', async () => {
    assert.equal(await endOf({}, add), 'done');
    assert.equal(await endOf({ members: [started(1n), unstarted(2n)] }, add), NOT_ENOUGH);
    // Only voters count.
    assert.equal(await endOf({ members: [started(1n), learner(2n)] }, add), 'done');
    // A member that has not published itself yet.
    assert.equal(await endOf({ members: [unstarted(1n)] }, add), NOT_ENOUGH);
    assert.equal(await endOf({ members: [unstarted(1n)] }, addLearner), 'done');
  });

  it('want a quorum of what the cluster will be, connected for 5 s', async () => {
    const down = (...ids: bigint[]) =>
      new Map<bigint, number | undefined>(ids.map((id) => [id, undefined]));
    assert.equal(await endOf({ members: three }, add), 'done');
    for (const [durationMs, end] of [
      [undefined, UNHEALTHY],
      [5000, UNHEALTHY],
      [5001, 'done'],
    ] as const) {
      const connectedForMs = new Map([[3n, durationMs]]);
      assert.equal(await endOf({ members: three, connectedForMs }, add), end);
      assert.equal(await endOf({ members: three, connectedForMs }, addLearner), end);
    }
    const five = [...three, started(4n), started(5n)];
    assert.equal(await endOf({ members: five, connectedForMs: down(5n) }, add), 'done');
    assert.equal(await endOf({ members: five, connectedForMs: down(4n, 5n) }, add), UNHEALTHY);
  });

  it('keep a quorum of what remains after a removal', async () => {
    const remove = (id: bigint) => (changes: MembershipChanges) => changes.remove(id);
    assert.equal(await endOf({}, remove(1n)), NOT_ENOUGH);
    assert.equal(await endOf({ members: three }, remove(3n)), 'done');
    const two = [started(1n), started(2n)];
    assert.equal(await endOf({ members: two }, remove(2n)), 'done');
    const justConnected = { members: two, connectedForMs: new Map([[2n, 4000]]) };
    assert.equal(await endOf(justConnected, remove(2n)), UNHEALTHY);
    const connectedForMs = new Map([[3n, undefined]]);
    assert.equal(await endOf({ members: three, connectedForMs }, remove(2n)), UNHEALTHY);
    assert.equal(await endOf({ members: three, connectedForMs }, remove(1n)), UNHEALTHY);
    // What is down, and a learner, may always go.
    assert.equal(await endOf({ members: three, connectedForMs }, remove(3n)), 'done');
    const withLearner = [started(1n), unstarted(2n), learner(3n)];
    assert.equal(await endOf({ members: withLearner }, remove(3n)), 'done');
    const halfStarted = [started(1n), unstarted(2n), started(3n)];
    assert.equal(await endOf({ members: halfStarted }, remove(3n)), NOT_ENOUGH);
  });

  it('can be switched off', async () => {
    const options = { strictReconfigCheck: false };
    const members = [started(1n), unstarted(2n)];
    assert.equal(await endOf({ members, options }, add), 'done');
    assert.equal(await endOf({ members, options }, (changes) => changes.remove(1n)), 'done');
  });
});

describe('promotion of a learner', () => {
  const members = [started(1n), learner(2n)];
  const promote = (changes: MembershipChanges) => changes.promote(2n);

  it('wants nine tenths of the log of the leader', async () => {
    const withMatch = (match: number): Setting => ({ members, raft: { match } });
    assert.equal(await endOf(withMatch(90), promote), 'done');
    assert.equal(
      await endOf(withMatch(89), promote),
      'etcdserver: can only promote a learner member which is in sync with leader',
    );
  });

  it('wants it to be reachable: it counts for the quorum at once', async () => {
    const connectedForMs = new Map([[2n, undefined]]);
    assert.equal(
      await endOf({ members, raft: { match: 100 }, connectedForMs }, promote),
      'etcdserver: can only promote a learner member which is in sync with leader',
    );
  });

  it('wants it to need no snapshot, which may take minutes', async () => {
    assert.equal(
      await endOf({ members, raft: { match: 95, areReplicating: false } }, promote),
      'etcdserver: can only promote a learner member which is in sync with leader',
    );
  });

  it('wants most voters to have started', async () => {
    assert.equal(
      await endOf({ members: [started(1n), unstarted(3n), unstarted(4n), learner(2n)] }, promote),
      NOT_ENOUGH,
    );
  });

  it('waits a second for what is committed to be applied', async () => {
    const { clock, changes, proposed, raft } = createChanges({
      members,
      raft: { committedIndex: 1 },
    });
    const first = outcomeOf(changes.promote(2n));
    for (let waited = 0; waited < 1000; waited += 10) {
      await settled();
      clock.advance(10);
    }
    await settled();
    assert.match(first.text, /waiting for the applied index took too long/);
    outcomeOf(changes.promote(2n));
    await settled();
    // Under load, something is always committed and not applied yet.
    raft.committedIndex = 2;
    raft.appliedIndex = 1;
    clock.advance(10);
    await settled();
    assert.equal(proposed.length, 1);
    clock.scope.close();
  });

  it('finds a new leader if this member loses the leadership while it waits', async () => {
    const { changes, proposed, forwarded, raft, decide } = createChanges({ members });
    const adding = outcomeOf(changes.add(NEW_URL, false));
    const promoting = outcomeOf(changes.promote(2n));
    await settled();
    assert.deepEqual([adding.text, promoting.text], ['waits', 'waits']);
    raft.isLeader = false;
    for (const change of proposed) decide(change);
    await settled();
    assert.deepEqual([adding.text, promoting.text, forwarded[0]?.[0]], ['done', 'done', 2n]);
  });

  it('goes to the leader, unless it came from another member', async () => {
    const { clock, changes, forwarded } = createChanges({ members, raft: { isLeader: false } });
    assert.deepEqual(await changes.promote(2n), [started(2n)]);
    assert.deepEqual(forwarded, [[2n, clock.nowMs() + TIMEOUT_MS]]);
    await assert.rejects(changes.promoteLocally(2n), { message: 'etcdserver: not leader' });
  });
});
