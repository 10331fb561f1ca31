import assert from 'node:assert/strict';
import { type Cluster, type ClusterMember, startCluster } from 'kvorum';
import { greet } from './greet.cjs';

async function timelineOf({ url }: ClusterMember): Promise<string> {
  for (;;) {
    const response = await fetch(`${url}/findings`);
    const { position } = (await response.json()) as { position?: { timeline?: { id?: string } } };
    if (position?.timeline?.id) return position.timeline.id;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

const cluster: Cluster = await startCluster({ members: 1 });
const member = await cluster.leader();
const timeline = await timelineOf(member);
await member.restart();
assert.equal(await timelineOf(member), timeline);
await greet(member.url);
await cluster.stop();
