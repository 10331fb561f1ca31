import { tokenOf } from '../auth/index.js';
import type { Member } from '../membership/index.js';
import {
  Cluster,
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  MemberPromoteRequest,
  MemberPromoteResponse,
  MemberRemoveRequest,
  MemberRemoveResponse,
  MemberUpdateRequest,
  MemberUpdateResponse,
} from '../proto/generated/etcdserverpb.js';
import type { KvorumServer } from '../server/index.js';
import type { MembershipChanges } from '../server/membership/index.js';
import type { RpcMethod } from '../transport/index.js';
import type { ResponseHeaders } from './response-header.js';
import { settle, unary } from './rpc.js';

/** The parts of a member that the Cluster service uses. */
export interface ClusterSource {
  readonly cluster: Pick<KvorumServer['cluster'], 'members'>;
  readonly linearizableRead: KvorumServer['linearizableRead'];
  readonly membershipChanges: Pick<MembershipChanges, 'add' | 'remove' | 'update' | 'promote'>;
}

/** The Cluster service. Its responses have no revision. */
export function clusterMethods(server: ClusterSource, headers: ResponseHeaders): RpcMethod[] {
  const { memberList, memberAdd, memberRemove, memberUpdate, memberPromote } = Cluster.methods;
  const list = unary(memberList.path, 'authenticated', (bytes, reply) => {
    const { linearizable } = MemberListRequest.decode(bytes);
    const answer = (): void => {
      const members = server.cluster.members().map(toMessage);
      reply(null, MemberListResponse.encode({ header: headers.message(0), members }));
    };
    if (!linearizable) {
      answer();
      return;
    }
    server.linearizableRead((error) => {
      if (error !== null) reply(error);
      else answer();
    });
  });
  const changes = server.membershipChanges;
  return [
    list,
    unary(memberAdd.path, 'admin', (bytes, reply) => {
      const { peerUrls, isLearner } = MemberAddRequest.decode(bytes);
      settle(changes.add(peerUrls, isLearner), reply, ({ member, members }) =>
        MemberAddResponse.encode({
          header: headers.message(0),
          member: toMessage(member),
          members: members.map(toMessage),
        }),
      );
    }),
    unary(memberRemove.path, 'admin', (bytes, reply) => {
      const { id } = MemberRemoveRequest.decode(bytes);
      settle(changes.remove(id), reply, (members) =>
        MemberRemoveResponse.encode({
          header: headers.message(0),
          members: members.map(toMessage),
        }),
      );
    }),
    unary(memberUpdate.path, 'admin', (bytes, reply) => {
      const { id, peerUrls } = MemberUpdateRequest.decode(bytes);
      settle(changes.update(id, peerUrls), reply, (members) =>
        MemberUpdateResponse.encode({
          header: headers.message(0),
          members: members.map(toMessage),
        }),
      );
    }),
    unary(memberPromote.path, 'admin', (bytes, reply, context) => {
      const { id } = MemberPromoteRequest.decode(bytes);
      settle(changes.promote(id, tokenOf(context)), reply, (members) =>
        MemberPromoteResponse.encode({
          header: headers.message(0),
          members: members.map(toMessage),
        }),
      );
    }),
  ];
}

/** A member as in responses. A member that has not started yet has neither a name nor client URLs. */
function toMessage(member: Member) {
  const { id, name, isLearner } = member;
  return {
    id,
    name,
    isLearner,
    peerUrls: [...member.peerUrls],
    clientUrls: [...member.clientUrls],
  };
}
