/** What main.ts, outside the node, and the programs inside it agree on. */
import { parseArgs } from 'node:util';

const SCENARIOS = ['upgrade', 'sizes', 'losses', 'snapshot', 'move', 'aliases'] as const;
export const REPOSITORY = 'registry.example.com/kvorum';
export const TAG = 'current';
/** Releases of this commit's chart must upgrade in place. It is also the tag of its image. */
export const EARLIER_COMMIT = '9d2e589a';

// Paths in the node.
export const EARLIER_CHART = '/opt/earlier-chart';
export const REAL_ETCD = '/opt/etcd';
export const DNS_CACHE_FILE = '/run/dns-cache-seconds';
export const volumeDirectory = (claimUid: string): string => `/mnt/volumes/${claimUid}`;

export function readOptions() {
  const { values } = parseArgs({
    options: {
      only: { type: 'string' },
      'dns-cache': { type: 'string' },
      keep: { type: 'boolean' },
      base: { type: 'string' },
      'same-image': { type: 'boolean' },
    },
  });
  const names = values.only === 'none' ? [] : (values.only?.split(',') ?? SCENARIOS);
  const only = names.map((name) => {
    const scenario = SCENARIOS.find((each) => each === name);
    if (scenario === undefined) throw new Error(`--only takes none, or some of ${SCENARIOS}`);
    return scenario;
  });
  const dnsCacheSeconds = values['dns-cache'] ?? '30';
  if (!/^\d+$/.test(dnsCacheSeconds)) throw new Error('--dns-cache takes a number of seconds');
  return { ...values, only, dnsCacheSeconds };
}
