import type { LogFields, Logger } from '../../src/base/logger.js';
import { OUT_OF_SERVICE } from '../../src/server/index.js';
import type { SimMachine } from './member.js';
import { Coverage } from './recovery/coverage.js';

/** What a member logs in a rare situation, and what we call that. */
const BY_MESSAGE: ReadonlyMap<string, string> = new Map([
  ['repairing a torn WAL segment', 'a torn record is cut off the log'],
  ['created a new WAL segment', 'the log goes on in a new file'],
  ['installed a snapshot', "a leader's snapshot is installed"],
  ['completed the installation of a snapshot', 'a start completes the installation of a snapshot'],
  ['failed to send a database snapshot', 'a snapshot does not get through'],
  ['failed to read a snap file, renaming it', 'a damaged snap file is set aside'],
  ['cannot mark the end of the WAL', 'the mark of the log cannot be written'],
  ['the store is damaged', 'a running member finds damage'],
  ['repaired the store', 'a store is repaired'],
  ['sending the state to a member whose store is damaged', 'a member helps with a repair'],
  ['ignored snapshot', 'a snapshot brings nothing new'],
  ['replace the unstable entries', 'entries are replaced before they are durable'],
  ['found conflict', 'entries of a former leader are replaced'],
  ['the disk hangs: a write to the WAL does not finish', 'a member notices that its disk hangs'],
  [
    'transferring the leadership, because the disk hangs',
    'a leader hands over, since its disk hangs',
  ],
  ['the leader has stopped: its machine refuses connections', 'a leader is given up at once'],
  ['leadership transfer finished', 'the leadership is handed over'],
  ['resume scheduled compaction', 'a start goes on with a compaction'],
  ['wrote a checkpoint of the index', 'a checkpoint is written'],
  [
    'reading all records, since the checkpoint of the index cannot be used',
    'a checkpoint is refused',
  ],
  ['failed to write a checkpoint of the index', 'a checkpoint fails'],
  ['cannot read past entries from the WAL', 'the log on disk cannot be read'],
  ['compaction failed', 'a compaction fails'],
  ['cannot read past events for watchers', 'watchers cannot read their events'],
  ['rejecting promote learner: learner is not ready', 'a learner is not ready for a vote'],
  [
    'Validation on configuration change failed',
    'a change of the membership is refused when applied',
  ],
  ['ignored vote request: lease is not expired', 'a vote is refused, since there is a leader'],
  ['backend write failed', 'a write of the database fails'],
  ['WAL write failed', 'a write of the log fails'],
  ['slow fdatasync', 'a sync takes long'],
  [`${OUT_OF_SERVICE}: free space or enlarge the volume`, 'a member goes out of service'],
  [`${OUT_OF_SERVICE.replace('full', 'too slow')}: check the disk`, 'a slow disk ends the service'],
  ['going on alone', 'a member goes on alone'],
  ['no election: waiting for the witness', 'a candidate waits for the witness'],
  ['transfer is in progress already', 'a handover is asked for twice'],
]);

const FORWARDED = 'a leader changes while others have passed requests on';
const WHILE_COMPACTING = 'a snapshot is installed while a compaction runs';
const LACKS_QUORUM = 'a leader steps down without a quorum';
const GUEST_LEADS = 'a guest leads';

/** Counts rare situations: one that a long run never reaches needs a scenario. */
export class Situations {
  readonly counts = new Map<string, number>(
    [...BY_MESSAGE.values(), FORWARDED, WHILE_COMPACTING, LACKS_QUORUM, GUEST_LEADS].map((name) => [
      name,
      0,
    ]),
  );
  readonly coverage = new Coverage();
  /** The last compaction that each machine has finished. */
  readonly #compacted = new Map<SimMachine, unknown>();

  add(other: Situations): void {
    this.coverage.add(other.coverage);
    for (const [name, count] of other.counts) this.#count(name, count);
  }

  /** What a machine logs goes on to `logger`. */
  listen(machine: SimMachine, machines: () => readonly SimMachine[], logger: Logger): Logger {
    const hear =
      (level: 'debug' | 'info' | 'warn' | 'error') =>
      (message: string, fields?: LogFields): void => {
        const name = BY_MESSAGE.get(message);
        if (name !== undefined) this.#count(name, 1);
        this.#combine(message, fields, machine, machines);
        logger[level](message, fields);
      };
    const heard: Logger = {
      debug: hear('debug'),
      info: hear('info'),
      warn: hear('warn'),
      error: hear('error'),
      child: () => heard,
    };
    return heard;
  }

  #combine(
    message: string,
    fields: LogFields | undefined,
    machine: SimMachine,
    machines: () => readonly SimMachine[],
  ): void {
    if (message === 'finished scheduled compaction') this.#compacted.set(machine, fields?.revision);
    else if (message === 'start plan') {
      machine.plan = String(fields?.plan);
      machine.asksForHelp ||= ['wait', 'refuse'].includes(machine.plan);
      this.coverage.began(machine, machine.plan);
      if (machine.plan === 'set-aside') machine.setsDataAside();
      const [, occasion, term, index] =
        /cluster-once=(\w+@(\d+)\.(\d+)\S*)/.exec(String(fields?.reason)) ?? [];
      if (occasion === undefined) return;
      machine.logEnd = { term: Number(term), index: Number(index), occasion };
      machine.waitsToMove = true;
    } else if (message === 'restarting local member') {
      machine.logEnd = {
        term: Number(fields?.['last-term']),
        index: Number(fields?.['last-index']),
        occasion: String(fields?.['force-token']),
      };
    } else if (message === 'log starts to restore snapshot') {
      const revision = machine.server?.store.compactedRevision ?? 0;
      const isCompacting = revision > 0 && revision !== this.#compacted.get(machine);
      if (isCompacting) this.#count(WHILE_COMPACTING, 1);
    } else if (message.endsWith('since quorum is not active')) this.#count(LACKS_QUORUM, 1);
    else if (message.includes('became leader at term')) {
      if (machine.name === 'guest') this.#count(GUEST_LEADS, 1);
      const others = machines().filter((other) => other !== machine);
      if (others.some(({ server }) => (server?.raft.proposals.waitingCount ?? 0) > 0)) {
        this.#count(FORWARDED, 1);
      }
    }
  }

  #count(name: string, count: number): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + count);
  }
}
