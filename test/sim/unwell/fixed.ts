/** Scenes that no seed has to draw, by what they show. */
import { between, from, type Plan, type Trouble, to } from './plan.js';

/** Just long enough for the judge to ask that writes have resumed. */
const DURATION_MS = 35_000;

function scene(size: Plan['size'], troubles: Trouble[], rest: Partial<Plan> = {}): Plan {
  return { seed: 1, size, troubles, loadAt: 'all', durationMs: DURATION_MS, ...rest };
}

const NO_NEW_CONNECTIONS: Trouble = {
  kind: 'no new connections',
  links: [...between(0, [1, 2]), ...between(1, [2])],
};

/** As on a machine that swaps. */
const stutter = (member: number): Trouble => ({
  kind: 'stutter',
  members: [member],
  rhythm: { onMs: 2000, offMs: 300 },
});

export const FIXED_PLANS = {
  'no call fails when the link between the leader and a follower is cut': scene(
    3,
    [{ kind: 'cut', links: from(0, [1]) }],
    { spared: [0, 1, 2] },
  ),
  'no call fails when that cut raises no error': scene(
    3,
    [{ kind: 'silent cut', links: from(0, [1]) }],
    { spared: [0, 1, 2] },
  ),
  'no call fails when that cut is among five members': scene(
    5,
    [{ kind: 'silent cut', links: from(0, [1]) }],
    { spared: [0, 1, 2, 3, 4] },
  ),
  'a member with priority does not take the leadership back behind a cut': scene(
    3,
    [{ kind: 'silent cut', links: from(0, [1]) }],
    { spared: [0, 1, 2], preferred: 0, durationMs: 120_000 },
  ),
  'no call fails at the followers when the leader has a wrong MTU': scene(
    3,
    [{ kind: 'wrong MTU', links: between(0, [1, 2]) }],
    { spared: [1, 2] },
  ),
  'no call fails at the followers when the leader has a wrong MTU, with TLS': scene(
    3,
    [{ kind: 'wrong MTU with TLS', links: between(0, [1, 2]) }],
    { spared: [1, 2] },
  ),
  'no call fails at the followers when only large messages from the leader are lost': scene(
    3,
    [{ kind: 'wrong MTU', links: from(0, [1, 2]) }],
    { spared: [1, 2] },
  ),
  'a leader with a wrong MTU is replaced although only its own clients write': scene(
    3,
    [{ kind: 'wrong MTU', links: between(0, [1, 2]) }],
    { loadAt: 'leader' },
  ),
  'a leader with a hung disk is replaced with the vote of a member that it does not reach': scene(
    3,
    [
      { kind: 'cut', links: from(0, [2]) },
      { kind: 'disks', members: [0], flushMs: Infinity },
    ],
  ),
  'a leader with a wrong MTU is replaced with the vote of a member that it does not reach': scene(
    3,
    [
      { kind: 'cut', links: from(0, [1]) },
      { kind: 'wrong MTU', links: between(0, [2]) },
    ],
    { loadAt: 'leader' },
  ),
  'one of two members goes on with the witness when the MTU between them is wrong': scene(2, [
    { kind: 'wrong MTU', links: between(0, [1]) },
  ]),
  'a follower that gets heartbeats but no entries leaves service, and returns': scene(
    3,
    [{ kind: 'wrong MTU', links: to(1, [0, 2]) }],
    { spared: [0, 2] },
  ),
  'a follower returns soon after its snapshots have been lost for minutes': scene(
    3,
    [{ kind: 'wrong MTU with TLS', links: to(1, [0, 2]) }],
    { spared: [0, 2], durationMs: 180_000 },
  ),
  'a follower that hears nobody stays in service': scene(
    3,
    [{ kind: 'dead', links: to(1, [0, 2]) }],
    { spared: [0, 2] },
  ),
  'the leader stays and serves reads when all links lose large messages': scene(
    3,
    [{ kind: 'wrong MTU', links: [...between(0, [1, 2]), ...between(1, [2])] }],
    { loadAt: 'leader' },
  ),
  'the leader stays and serves reads when it and a follower have slow disks': scene(3, [
    { kind: 'disks', members: [0, 1], flushMs: 1500 },
  ]),
  'nothing changes when all disks are equally slow': scene(3, [
    { kind: 'disks', members: [0, 1, 2], flushMs: 2000 },
  ]),
  'nothing changes when both members with a witness have slow disks': scene(2, [
    { kind: 'disks', members: [0, 1], flushMs: 1500 },
  ]),
  'no follower leaves service when all stores are equally far behind': scene(
    3,
    [{ kind: 'disks', members: [0, 1, 2], flushMs: 200, storeStallMs: 12_000 }],
    // The load fills the memory for unwritten records in nine seconds.
    { limits: { 'open-store.DEFAULT_MAX_UNFLUSHED_BYTES': 160_000 } },
  ),
  'nothing changes when the links of the leader are slow': scene(3, [
    { kind: 'slow link', links: between(0, [1, 2]) },
  ]),
  'nothing changes when the link to one follower is slow': scene(3, [
    { kind: 'slow link', links: between(0, [1]) },
  ]),
  'a follower that pauses once stays in service although no new connection can be made': scene(
    3,
    [
      NO_NEW_CONNECTIONS,
      { kind: 'stutter', members: [1], rhythm: { onMs: 900, offMs: DURATION_MS } },
    ],
    { spared: [0, 1, 2] },
  ),
  'a follower returns when entries arrive again, although no new connection can be made': scene(
    3,
    [
      NO_NEW_CONNECTIONS,
      { kind: 'wrong MTU', links: to(1, [0, 2]), rhythm: { onMs: 12_000, offMs: DURATION_MS } },
    ],
    { spared: [0, 2] },
  ),
  'the leadership rests while a follower loses its links to the others in turn': scene(
    3,
    [
      { kind: 'cut', links: from(2, [0]), rhythm: { onMs: 4000, offMs: 4000 } },
      { kind: 'cut', links: from(2, [1]), rhythm: { onMs: 3000, offMs: 4000 } },
    ],
    { spared: [0, 1], loadAt: 'leader', durationMs: 60_000 },
  ),
  'the leadership rests while a link of the member with priority comes and goes': scene(
    3,
    [{ kind: 'cut', links: from(0, [1]), rhythm: { onMs: 3000, offMs: 3000 } }],
    { preferred: 0, loadAt: 'leader', durationMs: 140_000 },
  ),
  'the leadership rests, and a lease expires, while a follower stutters': scene(3, [stutter(2)], {
    spared: [0, 1],
    leaseSeconds: 30,
    durationMs: 75_000,
  }),
  'the leadership rests while a follower loses a third of its packets': scene(
    3,
    [{ kind: 'packet loss', links: between(2, [0, 1]), percent: 33 }],
    { spared: [0, 1], leaseSeconds: 30, durationMs: 75_000 },
  ),
  'a follower stays in service and catches up when the leadership moves during its snapshot': scene(
    3,
    [],
    {
      behind: { member: 2, snapshotMs: 30_000 },
      transfersAtMs: [3000],
      loadAt: 'leader',
      durationMs: 50_000,
    },
  ),
  'one of five members gets a snapshot of a minute while another stutters': scene(5, [stutter(3)], {
    behind: { member: 4, snapshotMs: 60_000 },
    loadAt: 'leader',
    durationMs: 85_000,
  }),
} satisfies Readonly<Record<string, Plan>>;

export type FixedTitle = keyof typeof FIXED_PLANS;
