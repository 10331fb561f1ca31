/**
 * Raft messages between members in etcd's peer protocol. {@link PeerTransport} is one member's end of it.
 * {@link ClusterQueries} asks other members for what a new member must know before it has a transport.
 */
export {
  ClusterQueries,
  type ListedCluster,
  type ListedMember,
  type MemberHash,
  parseMembers,
} from './cluster-queries.js';
export { NodePeerConnector, type PeerTls } from './connector.js';
export { PeerRequestError, PeerUrlError } from './errors.js';
export { callOf, parseId } from './headers.js';
export { LINK_PATH, linkTestAnswer } from './link-test.js';
export {
  encodeFacts,
  type MemberFacts,
  type SharedSettings,
  type StorePosition,
  type WitnessReport,
} from './member-facts.js';
export { HttpPeerNetwork, type PeerNetwork, type RaftTransport } from './network.js';
export type { Call } from './options.js';
export type { PeerUrl } from './peer-url.js';
export type { ClockOffset } from './prober.js';
export { decodeReplacementRequest, type ReplacementRequest } from './replacement-request.js';
export type { Answer } from './request-scope.js';
export { decodeResizeRequest, type ResizeRequest } from './resize-request.js';
export { compareMinor, parseVersion, type SemanticVersion } from './semantic-version.js';
export { PEER_SERVER_OPTIONS } from './server-options.js';
export { ASK_BACK, type SpaceReport, type SpaceState } from './space-report.js';
export {
  type CommittedEntry,
  encodeStanding,
  questionOf,
  type Standing,
  type StandingQuestion,
} from './standing.js';
export {
  decodePieceRequest,
  decodeStateRequest,
  encodeStateOffer,
  fetchState,
  type PieceRequest,
  STATE_PATH,
  STATE_PIECE_PATH,
  STATE_REFUSAL,
  STATE_TIMEOUT_MS,
  type StateOffer,
  type StateRequest,
} from './state-transfer.js';
export { isRefusal } from './stream-reader.js';
export { type PeerStatistics, PeerTransport } from './transport.js';
