import type { LogFields } from './logger.js';

/** Marks the lines to which other code reacts, so that their texts are free to change. */
export type LogEvent =
  | 'start-plan'
  | 'waiting-for-members'
  | 'waiting-for-quorum'
  | 'start-failed'
  | 'stopped'
  | 'single-port'
  | 'default-setting';

const EVENT = Symbol('event');

/** The event is not enumerable, so neither the output nor a user's logger shows it. A copy of the fields loses it. */
export function eventFields(event: LogEvent | undefined, fields: LogFields = {}): LogFields {
  return Object.defineProperty({ ...fields }, EVENT, { value: event });
}

export const eventOf = (fields: LogFields = {}): LogEvent | undefined => Reflect.get(fields, EVENT);
