import { setTimeout } from 'node:timers/promises';
import { waitUntil } from '../../test/support/wait.js';
import { Histogram } from '../load/histogram.js';
import type { Measures } from '../measures.js';
import { closedLoad, openLoad, put, read, timeInto } from './calls.js';
import type { Latencies } from './checks.js';
import type { DistantCluster, Member, Roles } from './cluster.js';
import { NETWORK_DISK, type Surroundings } from './surroundings.js';

export interface Turn extends Roles {
  readonly cluster: DistantCluster;
  readonly surroundings: Surroundings;
  readonly durationMs: number;
}

/** What a row does to a cluster in one round. */
export interface Load {
  /** Begins the names of its rows. */
  readonly name: string;
  readonly title: string;
  /** It gets an empty cluster of its own, since a restart takes longer the more was written before. */
  readonly killsMembers?: boolean;
  /** What the network and the disks alone take. */
  limitMs(latencies: Latencies): number;
  run(turn: Turn): Promise<Measures>;
}

/** After a load, so that work which a server has put off counts, and does not meet the next server. */
const REST_MS = 200;
/** At each member. */
const READS_PER_SECOND = 100;
/** Few enough entries to come from the leader's log, and few enough bytes for a round of seconds. */
const BACKLOG = { batches: 10, putsPerBatch: 100, valueBytes: 16_000 };
const BACKLOG_MEGABYTES = (BACKLOG.batches * BACKLOG.putsPerBatch * BACKLOG.valueBytes) / 1e6;
/** Lets the member that was restarted last finish its start. */
const BEFORE_KILL_MS = 1000;
const FAILOVER_PUT_INTERVAL_MS = 10;

const quantileMs = (latencies: Histogram, share: number): number =>
  latencies.quantileUs(share) / 1000;
const oneWriteMs = ({ roundTripMs, durableWriteMs }: Latencies): number =>
  roundTripMs + durableWriteMs;

function writes(name: string, title: string, send: (turn: Turn) => Promise<Histogram>): Load {
  return {
    name,
    title,
    limitMs: oneWriteMs,
    async run(turn) {
      const cpuBeforeMs = turn.cluster.readCpuMs();
      const latencies = await send(turn);
      await setTimeout(REST_MS);
      return {
        p50Ms: quantileMs(latencies, 0.5),
        p99Ms: quantileMs(latencies, 0.99),
        cpuPerWriteMs: (turn.cluster.readCpuMs() - cpuBeforeMs) / latencies.count,
        memberMegabytes: turn.cluster.readMemberMegabytes(),
      };
    },
  };
}

export const CONTROL_PLANE = writes('plane', 'a control plane’s writes, 200 a second', (turn) =>
  turn.cluster.runControlPlane(turn.durationMs),
);
export const PUT_AT_FOLLOWER = writes('put-follower', 'one Put at a time, at a follower', (turn) =>
  closedLoad(1, turn.durationMs, () => put(turn.follower)),
);
export const PUT_AT_LEADER = writes('put-leader', 'one Put at a time, at the leader', (turn) =>
  closedLoad(1, turn.durationMs, () => put(turn.leader)),
);
export const BUSY_LEADER = writes('busy', '128 Puts at a time, at the leader', (turn) =>
  closedLoad(128, turn.durationMs, () => put(turn.leader)),
);
export const FIXED_RATE = writes('rate', '2,000 Puts a second, at the leader', (turn) =>
  openLoad(2000, turn.durationMs, () => put(turn.leader)),
);

export const READS: Load = {
  name: 'reads',
  title: 'reads beside a control plane’s writes',
  limitMs: ({ roundTripMs }) => roundTripMs,
  async run({ cluster, surroundings, durationMs, leader, follower, otherFollower }) {
    const all = new Histogram();
    const readAt = (member: Member): Promise<Histogram> =>
      openLoad(READS_PER_SECOND, durationMs, () => timeInto(all, () => read(member)));
    const [atLeader, atFollower, atOther] = await Promise.all([
      readAt(leader),
      readAt(follower),
      readAt(otherFollower),
      cluster.runControlPlane(durationMs),
    ]);
    await setTimeout(REST_MS);
    const isSlow = surroundings.slowMember === 'follower';
    if (!isSlow) atOther.addAll(atFollower);
    return {
      p50Ms: quantileMs(all, 0.5),
      p99Ms: quantileMs(all, 0.99),
      leaderP50Ms: quantileMs(atLeader, 0.5),
      leaderP99Ms: quantileMs(atLeader, 0.99),
      followerP50Ms: quantileMs(atOther, 0.5),
      followerP99Ms: quantileMs(atOther, 0.99),
      ...(isSlow && {
        slowFollowerP50Ms: quantileMs(atFollower, 0.5),
        slowFollowerP99Ms: quantileMs(atFollower, 0.99),
      }),
    };
  },
};

function kill({ client, server }: Member): Promise<void> {
  client.close();
  return server.kill();
}

export const CATCH_UP: Load = {
  name: 'catch-up',
  title: `a follower starts and catches up on ${BACKLOG_MEGABYTES} MB`,
  killsMembers: true,
  limitMs: (latencies) =>
    oneWriteMs(latencies) + (BACKLOG_MEGABYTES / NETWORK_DISK.megabytesPerSecond) * 1000,
  async run({ leader, follower }) {
    await kill(follower);
    for (let batch = 0; batch < BACKLOG.batches; batch++) {
      await Promise.all(
        Array.from({ length: BACKLOG.putsPerBatch }, () => put(leader, BACKLOG.valueBytes)),
      );
    }
    await setTimeout(REST_MS);
    return { recoveryMs: (await follower.server.start()) * 1000 };
  },
};

export const FAILOVER: Load = {
  name: 'failover',
  title: 'from `kill -9` of the leader to the next write',
  killsMembers: true,
  // A vote, and then the write.
  limitMs: (latencies) => 2 * oneWriteMs(latencies),
  async run({ leader, follower, otherFollower }) {
    await setTimeout(BEFORE_KILL_MS);
    const killedAtMs = performance.now();
    await kill(leader);
    const { answeredAtMs, failedCalls } = await putUntilAnswered([follower, otherFollower]);
    await leader.server.start();
    return { recoveryMs: answeredAtMs - killedAtMs, failedCalls };
  },
};

/** Sends Puts without waiting for them, since one that was forwarded to the dead leader can hang for seconds. */
async function putUntilAnswered(
  members: readonly Member[],
): Promise<{ answeredAtMs: number; failedCalls: number }> {
  const answersMs: number[] = [];
  const puts: Promise<unknown>[] = [];
  const timer = setInterval(() => {
    for (const member of members) {
      puts.push(
        put(member).then(
          () => answersMs.push(performance.now()),
          () => {},
        ),
      );
    }
  }, FAILOVER_PUT_INTERVAL_MS);
  const answeredAtMs = await waitUntil('a write after the kill', () => answersMs[0]).finally(() =>
    clearInterval(timer),
  );
  await Promise.all(puts);
  return { answeredAtMs, failedCalls: puts.length - answersMs.length };
}
