import type { ClusterQueries, MemberFacts } from '../../src/peer/index.js';

export const FACTS: MemberFacts = {
  version: '0.2.0',
  id: 0x1dn,
  standing: { clusterId: 1n, stage: 'running', origin: '' },
  hasHadLeader: true,
  leader: 0x8e9e05c52164694dn,
  followers: [1n],
  leaderPriority: 3,
  witness: { appliedIndex: 9, lineage: '12e4', epoch: 7, isTroubled: false },
  store: { dataFormat: 1, comparesHashes: false },
  position: { appliedIndex: 9, revision: 2, compactedRevision: -1 },
  reachable: [0x8e9e05c52164694dn, 1n],
  promoting: [],
  uiUrls: ['https://[::]:2382'],
  settings: { 'backup-url': 'not set' },
};

type Told = { [Name in keyof MemberFacts]?: MemberFacts[Name] | undefined };

/** Queries to members that tell these facts. */
export function telling(tell: (url: string) => Promise<Told>): Pick<ClusterQueries, 'fact'> {
  const first = (all: AggregateError) => Promise.reject(all.errors[0]);
  return {
    fact: async (urls, name) =>
      ((await Promise.any(urls.map(tell)).catch(first)) as MemberFacts)[name],
  };
}
