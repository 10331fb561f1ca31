import { decodeMember } from '../../membership/index.js';
import {
  ConfChangeType,
  confChangeOfEntry,
  isConfChangeV2,
  type NodeId,
} from '../../raft/index.js';
import { decodeV2Members, type Snapshotter } from '../../storage/snap/index.js';
import type { LogContent, LogEntry, WalSnapshot } from '../../storage/wal/index.js';
import type { ServerOptions } from '../options.js';
import { asEntry } from './directory/log-metadata.js';

/**
 * The peer URLs of other members, without the backend: from the log, the newest snapshot file and
 * `--initial-cluster`, the newest first. Some may be outdated.
 */
export async function knownPeerUrls(
  options: Pick<ServerOptions, 'name' | 'initialMembers' | 'advertisePeerUrls'>,
  log: { readonly memberId: NodeId; readonly entries: readonly LogEntry[] },
  snapshotter: Snapshotter,
): Promise<string[]> {
  const members = [...membersIn(log.entries).reverse(), ...(await membersInFile(snapshotter))];
  const urls = [
    ...members.filter(({ id }) => id !== log.memberId),
    ...options.initialMembers.filter(({ name }) => name !== options.name),
  ].flatMap(({ peerUrls }) => peerUrls);
  return [...new Set(urls)].filter((url) => !options.advertisePeerUrls.includes(url));
}

/** Whether the log proves that the cluster has no other member, whatever `--initial-cluster` says. */
export function isOnlyMember(
  memberId: NodeId,
  { confState }: WalSnapshot,
  { entries, hardState }: Pick<LogContent, 'entries' | 'hardState'>,
): boolean {
  if (confState === undefined) return false;
  const ids = new Set([...confState.voters, ...confState.votersOutgoing, ...confState.learners]);
  for (const entry of entries) {
    const change = confChangeOfEntry(asEntry(entry));
    if (change === undefined) continue;
    if (isConfChangeV2(change)) return false;
    if (change.type !== ConfChangeType.removeNode) ids.add(change.nodeId);
    else if (entry.index <= hardState.commit) ids.delete(change.nodeId);
  }
  return ids.size === 1 && ids.has(memberId);
}

interface Listed {
  readonly id: NodeId;
  readonly peerUrls: readonly string[];
}

function membersIn(entries: readonly LogEntry[]): Listed[] {
  return entries.flatMap((entry) => {
    try {
      const change = confChangeOfEntry(asEntry(entry));
      if (change === undefined || isConfChangeV2(change)) return [];
      const { peerUrls } = decodeMember(Buffer.from(change.context).toString('utf8'));
      return [{ id: change.nodeId, peerUrls }];
    } catch {
      // A removal names no member.
      return [];
    }
  });
}

async function membersInFile(snapshotter: Snapshotter): Promise<Listed[]> {
  const snapshot = await snapshotter.loadNewest();
  return snapshot === undefined ? [] : decodeV2Members(snapshot.data);
}
