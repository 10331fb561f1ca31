import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { waitUntil } from '../../test/support/wait.js';
import { callOnce } from '../call.js';
import type { BenchServer } from '../server.js';

export interface Roles {
  readonly leader: BenchServer;
  readonly follower: BenchServer;
  /** Of the third member. */
  readonly otherId: bigint;
  readonly term: bigint;
}

/** Waits until three members name the same leader. */
export function findRoles(servers: readonly BenchServer[]): Promise<Roles> {
  return waitUntil('a leader', async () => {
    const members = await Promise.all(
      servers.map(async (server) => {
        const { clientPort, tls } = server;
        const status = await callOnce(clientPort, Maintenance.methods.status, {}, { tls });
        return { server, status, id: status.header?.memberId ?? 0n };
      }),
    );
    const leader = members.find(({ id }) => members.every(({ status }) => status.leader === id));
    const [follower, other] = members.filter((member) => member !== leader);
    if (leader === undefined || follower === undefined || other === undefined) return undefined;
    const term = BigInt(leader.status.raftTerm);
    return { leader: leader.server, follower: follower.server, otherId: other.id, term };
  });
}
