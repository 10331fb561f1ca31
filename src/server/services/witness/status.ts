import type { NodeId } from '../../../raft/index.js';
import type { StoredRecord } from './stored-record.js';

/** What a member with `--witness-url` reports to the operator. */
export interface WitnessStatus {
  /**
   * - `unused`: the cluster does not use the witness, or not yet.
   * - `ready`: either member can go on without the other.
   * - `alone`: only this member is listed; its writes are on one disk.
   * - `behind`: only the other member is listed.
   * - `unusable`: nobody can begin to go on alone.
   */
  readonly state: 'unused' | 'ready' | 'alone' | 'behind' | 'unusable';
  readonly reason: string;
  /** How often this process has replaced the record. */
  readonly writes: number;
}

/** The result of the last read of the witness. */
export type Finding =
  | { readonly kind: 'unread' | 'missing' | 'unreadable' | 'ignoresConditions' }
  /** Records of another cluster; `abandoned` if it has not answered a knock. */
  | { readonly kind: 'foreign' | 'abandoned'; readonly record: StoredRecord }
  | { readonly kind: 'away'; readonly cause: string }
  /** Records of this cluster: of its epoch, of an earlier or later one, or older than one seen before. */
  | {
      readonly kind: 'current' | 'earlier' | 'later' | 'rolledBack';
      readonly record: StoredRecord;
    };

export type Verdict = Omit<WitnessStatus, 'writes'>;

export const IGNORES_CONDITIONS =
  'the witness accepts writes whose conditions (If-Match, If-None-Match) do not hold, so both ' +
  'members could go on alone: use another service';
const RENEWAL = 'it is set up again when both members are well, and name the same witness';

const PROBLEMS = {
  ignoresConditions: IGNORES_CONDITIONS,
  missing: `the witness has no record; ${RENEWAL}`,
  earlier: `the record of the witness is outdated; ${RENEWAL}`,
  rolledBack: `the record of the witness was replaced by an older one; ${RENEWAL}`,
  unreadable: 'the record of the witness cannot be read: delete it while both members are well',
  foreign:
    'the witness has the record of another cluster, or of this one before a restore: it is replaced ' +
    'within seconds unless that cluster answers; if it does, name another place, or stop it and ' +
    'delete the record',
} as const;

export const SETTING_UP: Verdict = { state: 'unused', reason: 'the witness is not set up yet' };

export const ALONE: Verdict = {
  state: 'alone',
  reason: 'this member runs alone: its writes are on one disk until the other has caught up',
};

export const OTHER_TROUBLED: Verdict = {
  state: 'unusable',
  reason:
    'the other member cannot use the witness, so it could not go on alone: see its status, and ' +
    'check that both name the same witness',
};

const BEHIND: Verdict = {
  state: 'behind',
  reason:
    'the other member has gone on alone, so this one may lack writes, and does not lead until it ' +
    'has caught up; if the other is lost for good and you accept the loss of those writes, start ' +
    'this member again, and then with --force-new-cluster-once set to the "force-token" in its log',
};

export function verdictOn(finding: Finding, localId: NodeId): Verdict {
  switch (finding.kind) {
    case 'unread':
    case 'abandoned':
      return SETTING_UP;
    case 'away':
      return { state: 'unusable', reason: `a call to the witness has failed: ${finding.cause}` };
    case 'later':
      return BEHIND;
    case 'current': {
      const { members } = finding.record;
      if (members.length === 0) return SETTING_UP;
      if (members.length === 1) return members[0] === localId ? ALONE : BEHIND;
      return { state: 'ready', reason: 'either member can go on without the other' };
    }
    default:
      return { state: 'unusable', reason: PROBLEMS[finding.kind] };
  }
}
