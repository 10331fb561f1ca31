import { AlarmMember } from '../../proto/generated/etcdserverpb.js';
import type { Alarm } from '../kv/results.js';

export const AlarmType = { none: 0, noSpace: 1, corrupt: 2 } as const;

/** The store of the alarms: the backend's alarm bucket, with the encoded AlarmMember as the key. */
export interface AlarmRecords {
  putAlarm(key: Buffer): void;
  deleteAlarm(key: Buffer): void;
}

const recordKey = (alarm: Alarm): Buffer =>
  AlarmMember.encode({
    memberId: alarm.memberId,
    // Like etcd, store unknown numbers unchanged.
    alarm: alarm.type as AlarmMember['alarm'],
  });

/** The active alarms. This is replicated state: it changes only when log entries are applied. */
export class Alarms {
  readonly #records: AlarmRecords;
  /** The key is the encoded alarm as a latin1 string. */
  readonly #alarms = new Map<string, Alarm>();

  constructor(records: AlarmRecords) {
    this.#records = records;
  }

  /** Restores a persisted alarm. */
  restore(key: Buffer): void {
    const decoded = AlarmMember.decode(key);
    this.#alarms.set(key.toString('latin1'), { memberId: decoded.memberId, type: decoded.alarm });
  }

  /** Clears all alarms in memory before they are restored again; persists nothing. */
  reset(): void {
    this.#alarms.clear();
  }

  /** Activates an alarm and returns it. Has no effect if it is already active. */
  activate(alarm: Alarm): Alarm {
    const key = recordKey(alarm);
    const name = key.toString('latin1');
    if (!this.#alarms.has(name)) {
      this.#alarms.set(name, alarm);
      this.#records.putAlarm(key);
    }
    return alarm;
  }

  /** Clears an alarm and returns it; undefined if it was not active. */
  deactivate(alarm: Alarm): Alarm | undefined {
    const key = recordKey(alarm);
    if (!this.#alarms.delete(key.toString('latin1'))) return undefined;
    this.#records.deleteAlarm(key);
    return alarm;
  }

  /** The active alarms of a type; all alarms for NONE. */
  list(type: number): Alarm[] {
    const all = [...this.#alarms.values()];
    return type === AlarmType.none ? all : all.filter((alarm) => alarm.type === type);
  }

  has(alarm: Alarm): boolean {
    return this.#alarms.has(recordKey(alarm).toString('latin1'));
  }

  /** Whether any alarm is active. Every request checks this first. */
  get areRaised(): boolean {
    return this.#alarms.size > 0;
  }

  isRaised(type: number): boolean {
    for (const alarm of this.#alarms.values()) if (alarm.type === type) return true;
    return false;
  }
}
