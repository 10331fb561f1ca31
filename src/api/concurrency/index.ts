import type { KvorumServer } from '../../server/index.js';
import type { RpcMethod } from '../../transport/index.js';
import type { Limits } from '../limits/limits.js';
import type { ResponseHeaders } from '../response-header.js';
import type { Candidates } from './candidates.js';
import { electionMethods } from './election.js';
import { lockMethods } from './lock.js';

/** The Lock and Election services, which are built on ordinary keys. */
export function concurrencyMethods(
  server: KvorumServer,
  candidates: Candidates,
  headers: ResponseHeaders,
  limits: Limits,
): RpcMethod[] {
  return [
    ...lockMethods(server, candidates, headers),
    ...electionMethods(server, candidates, headers, limits),
  ];
}
