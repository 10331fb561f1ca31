/** `etcdctl snapshot save` and `etcdutl snapshot restore`. */
import {
  Maintenance,
  SnapshotRequest,
  SnapshotResponse,
} from '../../../src/proto/generated/etcdserverpb.js';
import { restoreSnapshot } from '../../../src/recovery/restore/index.js';
import type { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import { mountFiles } from '../recovery/first-files.js';
import { memberAt } from './site.js';

const SOURCE = { snapshotPath: '/snapshot.db', skipHashCheck: true, revisionBump: 0 };

export function saveSnapshot(client: SimClient): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const blobs: Buffer[] = [];
    const stream = client.open(Maintenance.methods.snapshot.path, {
      take: (message) => void blobs.push(SnapshotResponse.decode(message).blob),
      ended: (reason) =>
        reason === '' ? resolve(Buffer.concat(blobs)) : reject(new Error(reason)),
    });
    if (stream === undefined) reject(new Error(`no member serves a snapshot`));
    stream?.send(SnapshotRequest.encode({}));
  });
}

/** Empties the machine, and restores it as one of these members, with the token that it has. */
export async function restoreOn(
  machine: SimMachine,
  snapshot: Buffer,
  members: readonly SimMachine[],
): Promise<void> {
  machine.loseDisk();
  machine.mounts.set(SOURCE.snapshotPath, snapshot);
  mountFiles(machine);
  const options = { ...machine.options, ...SOURCE, initialMembers: members.map(memberAt) };
  await machine.runCommand('snapshot restore', (tools) => restoreSnapshot(options, tools));
}
