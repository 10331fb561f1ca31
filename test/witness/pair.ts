/** Clusters of two with a witness, and what their members say about it. */
import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import type { WitnessStatus } from '../../src/server/index.js';
import type { Cluster, ClusterOptions } from '../cluster/support/cluster.js';
import type { ClusterMember } from '../cluster/support/cluster-member.js';
import type { Cleanup } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { type Program, serverUnderTest } from '../support/programs.js';
import { waitUntil } from '../support/wait.js';

/** Whoever serves `/readyz` and `/metrics`. */
type Monitored = Pick<ClusterMember, 'clientAddress'>;

export const directoryUrl = (cleanup: Cleanup): string =>
  pathToFileURL(temporaryDirectory(cleanup)).href;

/** The server under test, with more variables in its environment. */
export function serverWith(variables: Readonly<Record<string, string>>): Program {
  const { command, leadingArguments, label } = serverUnderTest();
  const settings = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  return { command: 'env', leadingArguments: [...settings, command, ...leadingArguments], label };
}

export function pairAt(url: string, ...flags: string[]): ClusterOptions {
  return { size: 2, flags: [`--witness-url=${url}`, ...flags] };
}

export async function httpText({ clientAddress }: Monitored, path: string): Promise<string> {
  return (await fetch(`http://${clientAddress}${path}`)).text();
}

export async function metricOf(member: Monitored, series: string): Promise<number> {
  const lines = (await httpText(member, '/metrics')).split('\n');
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length));
}

/** Waits until a member tells this state, with such a reason. */
export async function untilState(
  member: Monitored,
  state: WitnessStatus['state'],
  reason = /./,
): Promise<void> {
  let text = '';
  await waitUntil(`the state ${state}`, async () => {
    text = await httpText(member, '/readyz/witness?verbose').catch(String);
    const [, told, why = ''] = /^\[\+\]witness \w+: (\w+): (.*)/.exec(text) ?? [];
    return told === state && reason.test(why);
  }).catch((error: Error) => assert.fail(`${error.message} ${reason}: ${text}`));
}

/** Waits until either member may be lost. The leader is asked last: it knows best. */
export async function untilReady(cluster: Cluster): Promise<Roles> {
  const leader = await cluster.waitForLeader();
  const follower = cluster.others(leader)[0] ?? assert.fail('there is no other member');
  await untilState(follower, 'ready');
  await untilState(leader, 'ready');
  return { leader, follower };
}

export interface Roles {
  readonly leader: ClusterMember;
  readonly follower: ClusterMember;
}

/** Makes a member's next start take the flags that its list in `memberFlags` has now. */
export function rereadFlags(cluster: Cluster, member: ClusterMember): void {
  member.create(cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(), 'new');
}
