/** What a kvorum says about its disks at `GET /kvorum/room`, in JSON. */
import { PeerRequestError } from './errors.js';
import { objectFields, parseJson } from './json.js';

/** `ample`: it has plenty of free space. `tight`: its puts may have to wait. `full`: it has only its reserve. */
const STATES = ['ample', 'tight', 'full'] as const;
export type SpaceState = (typeof STATES)[number];

export interface SpaceReport {
  readonly state: SpaceState;
  readonly appliedIndex: number;
  /** The largest snapshot that it has free space for. */
  readonly snapshotBytes: number;
  readonly isOutOfService: boolean;
  /** It is out of service, but not for lack of space. */
  readonly isSlow: boolean;
  /** The cause for which it is out of service. */
  readonly cause?: string | undefined;
  /** It leads, and refuses puts although it cannot log the alarm. */
  readonly refusesPuts: boolean;
  /** It falls behind because puts come faster than it frees its dead records. */
  readonly asksToWait: boolean;
}

/** The query of an asker whose own report concerns members with free space, too. */
export const ASK_BACK = '?ask-back';

/** @throws PeerRequestError */
export function decodeSpaceReport(text: string): SpaceReport {
  const fields = objectFields(parseJson(text));
  const state = STATES.find((each) => each === fields.get('state'));
  const appliedIndex = fields.get('appliedIndex');
  const snapshotBytes = fields.get('snapshotBytes');
  const isOutOfService = fields.get('isOutOfService') === true;
  const isSlow = fields.get('isSlow') === true;
  const refusesPuts = fields.get('refusesPuts') === true;
  const asksToWait = fields.get('asksToWait') === true;
  const cause = fields.get('cause');
  if (state === undefined || typeof appliedIndex !== 'number' || typeof snapshotBytes !== 'number')
    throw new PeerRequestError('not a report about disks');
  const service = { isOutOfService, isSlow, ...(typeof cause === 'string' && { cause }) };
  return { state, appliedIndex, snapshotBytes, ...service, refusesPuts, asksToWait };
}
