import type { RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import { KVORUM_VERSION } from '../base/version.js';
import { createPeerHandler } from '../http/index.js';
import type { MemberFacts } from '../peer/index.js';
import type { GuardedServer } from '../start/index.js';
import { DATA_FORMAT } from '../storage/backend/index.js';

/** What a member reports of its configuration. */
export type ConfiguredFacts = Pick<MemberFacts, 'uiUrls' | 'settings'>;

/** Handles requests of other members. `onStream` gets the connections on which they receive messages. */
export function peerHandlerOf(
  server: GuardedServer,
  onStream: (socket: Socket) => void = () => {},
  configured: ConfiguredFacts = { uiUrls: [], settings: {} },
): RequestListener {
  return createPeerHandler(server, {
    raft(request, response) {
      const isRaft = server.raft.peers.handle(request, response);
      // Only a Raft stream sends its headers at once and stays open, and only known members get
      // one.
      if (isRaft && response.headersSent && !response.writableEnded) onStream(request.socket);
      return isRaft;
    },
    async promote(id, token) {
      await server.promotionAccess.check(id, token);
      return await server.membershipChanges.promoteLocally(id);
    },
    facts: () => factsOf(server, configured),
    freeSpace: (asksBack) => server.raft.space.answer(asksBack),
    linkTested: () => server.raft.tests.linkTested(),
    standing: (question) => server.standingAnswers.answer(question),
    replace: (request) => server.replacements.replace(request),
    resize: (request) => server.replacements.resize(request),
    donor: server.donor,
    checkState: () => server.stateCheck.checkSelf(),
    hashKv: async (revision) => ({
      ...(await server.store.hashByRevision(revision)),
      currentRevision: server.store.revision,
    }),
    isDowngradeEnabled: () => server.downgrades.isEnabled(),
    leases: server.leases.peerAnswers,
  });
}

function factsOf(server: GuardedServer, configured: ConfiguredFacts): MemberFacts {
  const { options, appliedIndex } = server;
  const { isReadable, revision, compactedRevision } = server.store;
  return {
    version: KVORUM_VERSION,
    id: server.memberId,
    standing: server.standingAnswers.standing,
    hasHadLeader: server.hasHadLeader,
    leader: server.leaderId,
    followers: server.followers ?? null,
    leaderPriority: options.leaderPriority,
    witness: server.witness?.report ?? null,
    store: { dataFormat: DATA_FORMAT, comparesHashes: options.compactHashCheckTimeMs > 0 },
    position: isReadable ? { appliedIndex, revision, compactedRevision } : null,
    reachable: [...server.peerStatistics].flatMap(([id, { activeSinceMs }]) =>
      activeSinceMs === undefined ? [] : [id],
    ),
    promoting: server.promotionForwarder.learnerIds,
    ...configured,
  };
}
