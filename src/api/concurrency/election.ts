import { KeyValue } from '../../proto/generated/mvccpb.js';
import {
  CampaignRequest,
  CampaignResponse,
  Election,
  type LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
} from '../../proto/generated/v3electionpb.js';
import type { KvorumServer } from '../../server/index.js';
import type { RpcMethod } from '../../transport/index.js';
import type { Limits } from '../limits/limits.js';
import type { ResponseHeaders } from '../response-header.js';
import { CallerRequests, innerError } from './caller-requests.js';
import { asyncUnary, type CancellableHandler, cancellableUnary } from './cancellable-call.js';
import type { Candidates } from './candidates.js';
import { Line } from './line.js';
import { ObserveCall } from './observe.js';

/**
 * The Election service. The leader is the candidate with the oldest key; the key's value is what the leader
 * has proclaimed.
 */
export function electionMethods(
  server: KvorumServer,
  candidates: Candidates,
  headers: ResponseHeaders,
  { watches, leases }: Limits,
): RpcMethod[] {
  const { campaign, proclaim, leader, observe, resign } = Election.methods;
  return [
    cancellableUnary(campaign.path, campaignHandler(candidates, headers, leases)),
    asyncUnary(proclaim.path, async (bytes, call, responder) => {
      const request = ProclaimRequest.decode(bytes);
      const requests = new CallerRequests(server, call, responder);
      const revision = await proclaimValue(requests, given(request.leader), request.value, leases);
      return ProclaimResponse.encode({ header: headers.message(revision) });
    }),
    asyncUnary(leader.path, async (bytes, call) => {
      const requests = new CallerRequests(server, call);
      const { store } = server;
      const line = new Line(store, LeaderRequest.decode(bytes).name);
      await requests.upToDate();
      requests.checkReader(line);
      const { revision } = store;
      const first = await line.first(revision);
      const record = first === undefined ? undefined : store.recordOf(first.key, { revision });
      if (record === undefined) throw innerError(new Error('election: no leader'));
      const header = headers.message(revision);
      return LeaderResponse.encode({ header, kv: KeyValue.decode(record) });
    }),
    {
      kind: 'server',
      path: observe.path,
      accessLevel: 'byKey',
      open: (call) => new ObserveCall(server, headers, watches, call),
    },
    asyncUnary(resign.path, async (bytes, call, responder) => {
      const { key, rev } = given(ResignRequest.decode(bytes).leader);
      const requests = new CallerRequests(server, call, responder);
      const resigned = { requestDeleteRange: { key } };
      const { revision } = await requests.txn({ key, createRevision: rev }, [resigned]);
      return ResignResponse.encode({ header: headers.message(revision) });
    }),
  ];
}

/** The header has the revision of the campaign's first request, however long it took to win, as in etcd. */
function campaignHandler(
  candidates: Candidates,
  headers: ResponseHeaders,
  leases: Limits['leases'],
): CancellableHandler {
  return async (bytes, caller) => {
    const request = CampaignRequest.decode(bytes);
    const { name, value } = request;
    const { candidate } = await candidates.compete(request, caller, async (entered, requests) => {
      const { known, key, createRevision: rev, lease } = entered;
      if (known === undefined || known.value.equals(value)) return;
      await proclaimValue(requests, { name, key, rev, lease }, value, leases);
    });
    const { revision, key, createRevision: rev, lease } = candidate;
    const leader = { name, key, rev, lease };
    return CampaignResponse.encode({ header: headers.message(revision), leader });
  };
}

/** Changes a candidate's value, if its key still exists. */
async function proclaimValue(
  requests: CallerRequests,
  { key, rev, lease: givenLease }: LeaderKey,
  value: Buffer,
  limit: Limits['leases'],
): Promise<number> {
  // Revision 0 stands for a key that does not exist; no leader has it.
  if (key.length > 0 && rev === 0) throw innerError(new Error('election: not leader'));
  const lease = await requests.leaseOrNew(givenLease, limit);
  const { succeeded, revision } = await requests.txn({ key, createRevision: rev }, [
    { requestPut: { key, value, lease } },
  ]);
  if (!succeeded) throw innerError(new Error('election: not leader'));
  return revision;
}

function given(leader: LeaderKey | undefined): LeaderKey {
  if (leader === undefined) throw innerError(new Error('"leader" field must be provided'));
  return leader;
}
