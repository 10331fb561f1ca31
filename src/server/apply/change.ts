import type { RequestAccess } from '../../auth/index.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import type { ApplyResult } from '../kv/results.js';
import type { MemberState } from '../state/state.js';

/**
 * The changes for one committed entry, after the decision. The request was checked against the current state,
 * so it can no longer be refused; all members have decided the same.
 */
export interface Change {
  /**
   * Changes the state. It cannot refuse the request. An exception is an error of this member, which then has
   * to stop and apply the entry again. Returns a promise if the work takes several turns of the event loop;
   * until it resolves, all readers see the previous state.
   */
  commit(): Promise<void> | undefined;
  /**
   * Creates the response for the client, if it is on this member. Reads the state right after the entry, at
   * once or over several turns. An error affects only this call.
   */
  answer(): ApplyResult | Promise<ApplyResult>;
  /**
   * The entry was applied although the backend exceeds its quota: it was accepted before others had
   * filled it. All full members raise the alarm. The client receives the result; with etcd it
   * receives `NoSpace`, and concludes that nothing was written.
   */
  readonly exceedsQuota: boolean;
}

/** The state that decisions read and changes modify. */
export interface ApplyContext extends MemberState {
  readonly logger: Logger;
  /** Checks the requester's permissions. */
  readonly access: RequestAccess;
  /** Lets other work run. */
  readonly nextTurn: () => Promise<void>;
}

/**
 * Keys that a large change processes per turn: some milliseconds. Changes of fewer keys are made in one step.
 */
export const KEYS_PER_TURN = knob('change.KEYS_PER_TURN', 4096, [1, 1, 2, 5]);
