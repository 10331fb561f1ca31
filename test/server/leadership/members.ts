import {
  type MemberHealth,
  newMemberHealth,
  WalSpeed,
} from '../../../src/proto/generated/healthpb.js';

/** A voter that is well, and has passed the tests of its WAL and of its links to `others`. */
export const well = (
  id: bigint,
  others: readonly bigint[],
  changes: Partial<MemberHealth> = {},
): MemberHealth => ({
  ...newMemberHealth(),
  id,
  isHeard: true,
  isReported: true,
  mayLead: true,
  wal: WalSpeed.QUICK,
  freeSpace: 2,
  logTerm: 1,
  logIndex: 10,
  connected: [...others],
  reached: [...others],
  storing: [...others],
  ...changes,
});
