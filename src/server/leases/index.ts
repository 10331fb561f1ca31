export type { LeaseRequests } from './lease-requests.js';
export { MemberLeases } from './member-leases.js';
export type { PeerAnswer } from './peer-lease-answers.js';
export type { LeaseTime } from './primary-leases.js';
