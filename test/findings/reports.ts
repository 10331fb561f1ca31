/** What members answer to `status`, for tests without a cluster. Ids and names are the letters a to f. */
import type { EndpointReport } from '../../src/cli/etcdctl/output/result.js';
import { type Found, listOf } from '../../src/findings/index.js';
import { StatusResponse } from '../../src/proto/generated/etcdserverpb.js';
import type { Position, Timeline } from '../../src/proto/generated/kvorumpb.js';

export const timeline = (id: string, kind = 'bootstrap', parentId = ''): Timeline => ({
  id,
  kind,
  parentId,
  revision: 5,
  unixMs: Date.parse('2026-12-17T09:30:00.123Z'),
});

export interface Differences extends Partial<Position> {
  /** One letter for each member. */
  readonly listed?: string;
  readonly ignored?: string;
  readonly learner?: string;
  readonly found?: Found;
}

/** By default a member of a, b and c on the timeline "old", which a leads. */
export function answer(id: string, differences: Differences = {}): EndpointReport {
  const { listed = 'abc', ignored = '', learner = '', found = {}, ...more } = differences;
  const members = [...listed].map((id) => ({
    id,
    name: id,
    clientUrls: [],
    isLearner: id === learner,
    hasOtherHistory: ignored.includes(id),
  }));
  const position = {
    clusterId: '7',
    memberId: id,
    leaderId: 'a',
    members,
    logEnd: undefined,
    timeline: timeline('old'),
    peerUrls: [],
    others: [],
    lacksEntriesOf: '',
    ...more,
  };
  const header = { clusterId: BigInt(position.clusterId), memberId: BigInt(`0x${id}`) };
  const leader = BigInt(`0x0${position.leaderId}`);
  return {
    endpoint: `${id}:2379`,
    name: id,
    position,
    restricted: false,
    verdict: 'a verdict',
    findings: listOf(found),
    status: StatusResponse.decode(StatusResponse.encode({ header, leader })),
  };
}
