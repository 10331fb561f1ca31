/** Scripts search etcd's log for Raft's lines, which have their values in the message. */
import type { LogFields } from '../base/logger.js';
import { MessageType } from '../proto/generated/raftpb.js';
import type { RaftCore } from './core.js';
import { formatNodeId } from './types.js';

export function logAsEtcd(core: RaftCore, text: string, fields?: LogFields): void {
  core.logger.info(`${formatNodeId(core.id)} ${text}`, { logger: 'raft', ...fields });
}

const NAMES = new Map<number, string>(
  Object.entries(MessageType).map(([name, type]) => [type, name]),
);

/** For example `MsgVote`. */
export const messageName = (type: number): string => NAMES.get(type) ?? String(type);
