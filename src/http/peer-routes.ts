/**
 * Who may call a route, among those that reach the peer port. Ids are not secret, so only
 * `--peer-client-cert-auth` keeps out a client that poses as a member.
 */
export type PeerCaller =
  | 'anybody'
  /** Names this cluster's id, as in etcd (`peer/request-handler.ts`). */
  | 'cluster'
  /** Names another member, one that is not running (`StateDonor`, `Replacements`). */
  | 'absentMember'
  /** Knows the random name of the transfer that was offered (`StateDonor`). */
  | 'receiver'
  /** With authentication: has root's token, or a member confirms the request (`PromotionAccess`). */
  | 'root';

/** The peer port serves only these paths. One that ends with a slash is a prefix. */
export const PEER_ROUTES = {
  '/version': 'anybody',
  '/members': 'anybody',
  '/members/hashkv': 'anybody',
  '/downgrade/enabled': 'anybody',
  '/leases': 'anybody',
  '/leases/internal': 'anybody',
  '/raft/probing': 'anybody',
  '/kvorum/member': 'anybody',
  '/kvorum/has-had-leader': 'anybody',
  '/kvorum/standing': 'anybody',
  '/kvorum/room': 'anybody',
  '/kvorum/link': 'anybody',
  '/kvorum/check-state': 'anybody',
  '/kvorum/leases': 'anybody',
  '/raft': 'cluster',
  '/raft/snapshot': 'cluster',
  '/raft/snapshot/files': 'cluster',
  '/raft/stream/': 'cluster',
  '/kvorum/resize': 'cluster',
  '/kvorum/replace-member': 'absentMember',
  '/kvorum/state': 'absentMember',
  '/kvorum/state/piece': 'receiver',
  '/members/promote/': 'root',
} as const satisfies Record<string, PeerCaller>;

export type PeerRoute = keyof typeof PEER_ROUTES;

const ROUTES = Object.keys(PEER_ROUTES) as PeerRoute[];

export function peerRouteOf(path: string): PeerRoute | undefined {
  return ROUTES.find((route) => (route.endsWith('/') ? path.startsWith(route) : path === route));
}
