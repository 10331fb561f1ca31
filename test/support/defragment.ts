import { setTimeout as pause } from 'node:timers/promises';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import type { EtcdClient } from './etcd-client.js';

/** Defragments a member, and waits until the work has ended, which may be after the answer. */
export async function defragmentFully(client: EtcdClient, metricsUrl: string): Promise<void> {
  await client.call(Maintenance.methods.defragment, {});
  const metrics = async (): Promise<string> => (await fetch(`${metricsUrl}/metrics`)).text();
  while (!/^etcd_disk_defrag_inflight 0$/m.test(await metrics())) await pause(50);
}
