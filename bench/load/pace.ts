/** When the streams of a load make their calls; without any of these, each as soon as its last one is answered. */
export interface Pacing {
  /** Each stream waits so long after an answer. */
  pauseMs?: number;
  /** Each stream has a call due every so often. One that is behind catches up, one call at a time. */
  intervalMs?: number;
}

/** Whether the streams of such a load ever wait. */
export function isPaced({ pauseMs = 0, intervalMs = 0 }: Pacing): boolean {
  return pauseMs > 0 || intervalMs > 0;
}

/** The timetable of one stream. */
export class Pace {
  private readonly pacing: Pacing;
  /** So that the streams of a load do not all call at the same moment. */
  private readonly offsetMs: number;
  private dueMs: number | undefined;

  /** `phase`, from 0 to 1, is the part of an interval by which this stream follows the first one. */
  constructor(pacing: Pacing, phase: number) {
    this.pacing = pacing;
    this.offsetMs = phase * (pacing.intervalMs ?? 0);
  }

  /** How long the stream waits before its next call; `nowMs` is the wall clock's. */
  nextWaitMs(nowMs: number): number {
    const { pauseMs = 0, intervalMs } = this.pacing;
    if (this.dueMs === undefined) this.dueMs = nowMs + this.offsetMs;
    else this.dueMs = intervalMs === undefined ? nowMs + pauseMs : this.dueMs + intervalMs;
    return Math.max(0, this.dueMs - nowMs);
  }
}
