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

/** A symbol, so the event is passed on with the fields, but never printed. */
const EVENT = Symbol('event');

export const eventFields = (event: LogEvent, fields: LogFields = {}): LogFields => ({
  ...fields,
  [EVENT]: event,
});

export const eventOf = (fields: LogFields = {}): LogEvent | undefined => Reflect.get(fields, EVENT);
