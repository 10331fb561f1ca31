/** Bugs of members whose disks are full or slow, and of those who have lost their leader. */
import { RequestKind } from '../../../src/proto/internal-request.js';
import { Proposals } from '../../../src/server/replication/proposals.js';
import { ServiceState } from '../../../src/server/service-state.js';
import { FreeSpace } from '../../../src/server/space/free-space.js';
import { Backend } from '../../../src/storage/backend/index.js';
import { AHEAD_OF_DISKS, CUTS, FULL_DISKS } from '../themes.js';
import { instead, type PlantedBug } from './plant.js';

const { takeRefusal } = FreeSpace.prototype;
const { report } = ServiceState.prototype;
const { submit, termApplied } = Proposals.prototype;

export const STORE_IS_AHEAD = instead(Backend.prototype, 'follow', { value() {} });

/** It does not wait until its name is published. */
export const SERVES_AT_ONCE = instead(Proposals.prototype, 'submit', {
  value(this: Proposals, ...request: Parameters<typeof submit>) {
    const [kind, , , callback] = request;
    if (kind === RequestKind.clusterMemberAttrSet) callback(null, undefined);
    submit.apply(this, request);
  },
});

export const SERVICE_BUGS: Readonly<Record<string, PlantedBug>> = {
  'a member leaves service for entries that nobody has committed': {
    plant: instead(FreeSpace.prototype, 'takeRefusal', {
      value(this: FreeSpace, _: number, lastIndex: number) {
        return takeRefusal.call(this, Number.MAX_SAFE_INTEGER, lastIndex);
      },
    }),
    bias: FULL_DISKS,
  },
  'a member that has caught up stays out of service': {
    plant: instead(ServiceState.prototype, 'report', {
      value(this: ServiceState, ...[cause, fitness]: Parameters<typeof report>) {
        report.call(this, cause, fitness === 'follows' ? 'unwell' : fitness);
      },
    }),
    bias: FULL_DISKS,
  },
  'the store is written ahead of the WAL': { plant: STORE_IS_AHEAD, bias: AHEAD_OF_DISKS },
  'a member serves before it has caught up': { plant: SERVES_AT_ONCE, bias: AHEAD_OF_DISKS },
  'a write is repeated before its term is over': {
    plant: instead(Proposals.prototype, 'termApplied', {
      value(this: Proposals, term: number) {
        termApplied.call(this, term + 1);
      },
    }),
    bias: { ...CUTS, writers: 8, server: { ...CUTS.server, stampsProposals: true } },
  },
};
