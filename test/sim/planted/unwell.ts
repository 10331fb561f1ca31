/** Bugs that show only under faults that last. */
import { Lessor } from '../../../src/lease/index.js';
import { OwnIntake } from '../../../src/server/intake.js';
import { Lapses } from '../../../src/server/leadership/lapses.js';
import { ServiceState } from '../../../src/server/service-state.js';
import { IncomingSnapshots } from '../../../src/server/snapshots/index.js';
import type { FixedTitle } from '../unwell/fixed.js';
import { all, getterOf, instead, type Plant } from './plant.js';

/** A bug that the judge of the scenes has to find. */
export interface SceneBug {
  readonly plant: Plant;
  readonly scene: FixedTitle;
  /** The rule that is made for it has to find it, whatever the others say. */
  readonly complaint: RegExp;
}

const { tick } = OwnIntake.prototype;
const { report } = ServiceState.prototype;
const { note } = Lapses.prototype;
const { save } = IncomingSnapshots.prototype;

const returnsLate: Plant = () => {
  let goodTicks = 0;
  return instead(ServiceState.prototype, 'report', {
    value(this: ServiceState, ...[cause, fitness]: Parameters<typeof report>) {
      const isDistrusted =
        cause === 'link' && fitness === 'follows' && this.isOut && ++goodTicks < 30;
      report.call(this, cause, isDistrusted ? 'unwell' : fitness);
    },
  })();
};

const leasesWaitForAll: Plant = () => {
  const hasDue = getterOf(Lessor.prototype, 'hasDue');
  let areAllWell = true;
  return all(
    instead(Lapses.prototype, 'note', {
      value(this: Lapses, ...parameters: Parameters<typeof note>) {
        note.apply(this, parameters);
        const [members] = parameters;
        areAllWell &&= members.every(({ id }) => this.isWell(id));
      },
    }),
    instead(Lessor.prototype, 'hasDue', {
      get(this: Lessor) {
        return areAllWell && hasDue.call(this);
      },
    }),
  )();
};

const nextSnapshotIsThrownAway: Plant = () => {
  let hasFailed = false;
  return instead(IncomingSnapshots.prototype, 'save', {
    async value(this: IncomingSnapshots, ...[expected, database]: Parameters<typeof save>) {
      if (hasFailed) {
        hasFailed = false;
        await Array.fromAsync(database);
        throw new Error('the snapshot is thrown away');
      }
      await save.call(this, expected, database).catch((error: unknown) => {
        hasFailed = true;
        throw error;
      });
    },
  })();
};

export const SCENE_BUGS: Readonly<Record<string, SceneBug>> = {
  'a follower takes the bytes of a snapshot for no progress': {
    plant: instead(OwnIntake.prototype, 'tick', {
      value(this: OwnIntake, ...parameters: Parameters<typeof tick>) {
        tick.apply(this, parameters);
        this.arrivedBytes = 0;
      },
    }),
    scene:
      'a follower stays in service and catches up when the leadership moves during its snapshot',
    complaint: /2 leaves service, although it got/,
  },
  'a follower distrusts its link for 3 s after entries arrive again': {
    plant: returnsLate,
    scene: 'a follower returns when entries arrive again, although no new connection can be made',
    complaint: /1 stays out of service, although it has followed/,
  },
  'members forget whom they have missed': {
    plant: all(
      instead(Lapses.prototype, 'isWell', { value: () => true }),
      instead(Lapses.prototype, 'patienceMs', { value: () => 0 }),
    ),
    scene: 'the leadership rests while a follower loses its links to the others in turn',
    complaint: /the leadership leaves a well leader/,
  },
  'no lease ends once a member has been missed': {
    plant: leasesWaitForAll,
    scene: 'the leadership rests, and a lease expires, while a follower stutters',
    complaint: /that nobody renews is there/,
  },
  'the snapshot after one that was ended is thrown away': {
    plant: nextSnapshotIsThrownAway,
    scene:
      'a follower stays in service and catches up when the leadership moves during its snapshot',
    complaint: /2 catches up (never|only)/,
  },
};
