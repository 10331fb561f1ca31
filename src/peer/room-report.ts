/** What a kvorum says about its disks at `GET /kvorum/room`, in JSON. */
import { PeerRequestError } from './errors.js';
import { objectFields, parseJson } from './json.js';

/** `ample`: it has room. `tight`: its puts may have to wait. `full`: it takes none. */
const STATES = ['ample', 'tight', 'full'] as const;
export type RoomState = (typeof STATES)[number];

export interface RoomReport {
  readonly state: RoomState;
  readonly appliedIndex: number;
}

/** @throws PeerRequestError */
export function decodeRoomReport(text: string): RoomReport {
  const fields = objectFields(parseJson(text));
  const state = STATES.find((each) => each === fields.get('state'));
  const appliedIndex = fields.get('appliedIndex');
  if (state !== undefined && typeof appliedIndex === 'number') return { state, appliedIndex };
  throw new PeerRequestError('not a report about disks');
}
