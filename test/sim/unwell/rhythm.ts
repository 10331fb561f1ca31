/** Faults that come and go. */
import type { Dice } from '../../support/dice.js';
import type { Scheduler } from '../scheduler.js';

/** A fault is there for `onMs`, and then away for `offMs`. */
export interface Rhythm {
  readonly onMs: number;
  readonly offMs: number;
  /** Each period is from a third to three times as long. */
  readonly isIrregular?: boolean;
}

/** How long a stuttering process stands still, and how long it runs. */
export const STUTTER_MS = [30, 12_000] as const;

export function drawRhythm(dice: Dice, periodsMs: readonly [number, number]): Rhythm {
  const drawMs = (): number => Math.round(dice.exponential(periodsMs));
  return { onMs: drawMs(), offMs: drawMs(), isIrregular: dice.chance(50) };
}

export const describeRhythm = ({ onMs, offMs, isIrregular }: Rhythm): string =>
  `for ${isIrregular ? 'about ' : ''}${onMs} ms in ${onMs + offMs}`;

/** Turns a fault on now, and then off and on. The returned function ends that, and leaves the fault as it is. */
export function follow(
  { onMs, offMs, isIrregular }: Rhythm,
  { scheduler, dice }: { readonly scheduler: Scheduler; readonly dice: Dice },
  set: (isOn: boolean) => void,
): () => void {
  let cancel: () => void;
  const turn = (isOn: boolean): void => {
    set(isOn);
    const stretch = isIrregular ? dice.exponential([1 / 3, 3]) : 1;
    cancel = scheduler.after(stretch * (isOn ? onMs : offMs), () => turn(!isOn));
  };
  turn(true);
  return () => cancel();
}
