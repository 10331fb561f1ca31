import {
  decodeMember,
  encodeAddition,
  encodeMember,
  encodeMove,
  encodePromotion,
  encodeUpdate,
  type MembershipChange,
} from '../../membership/index.js';
import { type ConfChange, ConfChangeType, EMPTY_BYTES } from '../../raft/index.js';

/** The content of a configuration change contradicts itself. Every member refuses it. */
export class MalformedConfChangeError extends Error {
  override readonly name = 'MalformedConfChangeError';
}

/** Converts a change of the membership to its form in the log. */
export function toConfChange(id: bigint, change: MembershipChange): ConfChange {
  switch (change.kind) {
    case 'add': {
      const { addNode, addLearnerNode } = ConfChangeType;
      const type = change.member.isLearner ? addLearnerNode : addNode;
      const context = utf8(encodeAddition(change.member, change.maxLearners));
      return { id, type, nodeId: change.member.id, context };
    }
    case 'promote': {
      const context = utf8(encodePromotion(change.id));
      return { id, type: ConfChangeType.addNode, nodeId: change.id, context };
    }
    case 'update': {
      const { id: nodeId, peerUrls, isLearner = false } = change;
      const member = { id: nodeId, peerUrls, isLearner, name: '', clientUrls: [] };
      const context = utf8(encodeUpdate(member, change.clusterSize));
      return { id, type: ConfChangeType.updateNode, nodeId, context };
    }
    case 'move': {
      const { id: nodeId, peerUrls, isLearner } = change;
      const member = { id: nodeId, peerUrls, isLearner, name: '', clientUrls: [] };
      return {
        id,
        type: ConfChangeType.updateNode,
        nodeId,
        context: utf8(encodeMove(member, change)),
      };
    }
    case 'witness': {
      const { id: nodeId, peerUrls, witness } = change;
      const member = { id: nodeId, peerUrls, isLearner: false, name: '', clientUrls: [], witness };
      return { id, type: ConfChangeType.updateNode, nodeId, context: utf8(encodeMember(member)) };
    }
    case 'remove':
      return { id, type: ConfChangeType.removeNode, nodeId: change.id, context: EMPTY_BYTES };
  }
}

/**
 * Converts a configuration change from the log to a change of the membership.
 * @throws MalformedConfChangeError if its context cannot be read or describes another member
 */
export function toMembershipChange(confChange: ConfChange): MembershipChange {
  const { type, nodeId } = confChange;
  if (type === ConfChangeType.removeNode) return { kind: 'remove', id: nodeId };
  const { isPromote, maxLearners, move, clusterSize, ...member } = decodeContext(confChange);
  if (member.id !== nodeId) throw new MalformedConfChangeError('a change of two members at once');
  if (type === ConfChangeType.updateNode) {
    const { peerUrls, isLearner, witness } = member;
    if (move !== undefined) return { kind: 'move', id: nodeId, peerUrls, isLearner, ...move };
    if (witness !== undefined) return { kind: 'witness', id: nodeId, peerUrls, witness };
    return { kind: 'update', id: nodeId, peerUrls, isLearner, ...(clusterSize && { clusterSize }) };
  }
  if (isPromote) return { kind: 'promote', id: nodeId };
  return { kind: 'add', member, maxLearners };
}

function decodeContext({ context }: ConfChange) {
  try {
    return decodeMember(Buffer.from(context).toString('utf8'));
  } catch (error) {
    throw new MalformedConfChangeError('a change with an unreadable context', { cause: error });
  }
}

const utf8 = (text: string): Buffer => Buffer.from(text, 'utf8');
