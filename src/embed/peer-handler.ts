import type { RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import { createPeerHandler } from '../http/index.js';
import type { KvorumServer } from '../server/index.js';
import { DATA_FORMAT } from '../storage/backend/index.js';

/** Handles requests of other members. `onStream` gets the connections on which they receive messages. */
export function peerHandlerOf(
  server: KvorumServer,
  onStream: (socket: Socket) => void = () => {},
): RequestListener {
  return createPeerHandler(server, {
    raft(request, response) {
      const isRaft = server.handlePeerRequest(request, response);
      // Only such a stream begins at once and goes on, and only known members get one.
      if (isRaft && response.headersSent && !response.writableEnded) onStream(request.socket);
      return isRaft;
    },
    async promote(id, token) {
      await server.promotionAccess.check(id, token);
      return await server.membershipChanges.promoteLocally(id);
    },
    forwardedPromotions: () => server.forwardedPromotions,
    replace: (request) => server.replacements.replace(request),
    donor: server.donor,
    checkState: (revision) => server.stateCheck.checkSelf(revision),
    get standing() {
      return server.standing;
    },
    hashKv: async (revision) => ({
      ...(await server.store.hashByRevision(revision)),
      currentRevision: server.store.revision,
    }),
    get hasHadLeader() {
      return server.hasHadLeader;
    },
    leaderPriority: server.options.leaderPriority,
    get witnessReport() {
      return server.witnessReport;
    },
    storeTraits: {
      dataFormat: DATA_FORMAT,
      comparesHashes: server.options.compactHashCheckTimeMs > 0,
    },
    reachableMembers: () =>
      [...server.peerStatistics].flatMap(([id, { activeSinceMs }]) =>
        activeSinceMs === undefined ? [] : [id],
      ),
    isDowngradeEnabled: () => server.downgrades.isEnabled(),
    leases: server.leases.peerAnswers,
  });
}
