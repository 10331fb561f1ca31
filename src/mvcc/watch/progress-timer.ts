import type { Clock } from '../../base/clock.js';
import type { Watcher } from './watcher.js';

/**
 * Periodically sends the current revision to idle watchers that asked for it. All of them share one timer.
 */
export class ProgressTimer {
  private readonly intervalMs: number;
  private readonly clock: Clock;
  private readonly hub: { readonly revision: number; readonly isNotifying: boolean };
  private readonly watchers = new Set<Watcher>();
  private cancel: (() => void) | undefined;
  /** A tick waits for the notifier. */
  private isDue = false;

  constructor(
    intervalMs: number,
    dependencies: {
      readonly clock: Clock;
      readonly hub: { readonly revision: number; readonly isNotifying: boolean };
    },
  ) {
    this.intervalMs = intervalMs;
    this.clock = dependencies.clock;
    this.hub = dependencies.hub;
  }

  add(watcher: Watcher): void {
    if (!watcher.progressNotify) return;
    this.watchers.add(watcher);
    this.cancel ??= this.clock.setInterval(() => this.tick(), this.intervalMs);
  }

  remove(watcher: Watcher): void {
    if (this.watchers.delete(watcher) && this.watchers.size === 0) this.close();
  }

  /** Call it when the notifier has sent all events. */
  resume(): void {
    if (this.isDue) this.tick();
  }

  private close(): void {
    this.cancel?.();
    this.cancel = undefined;
  }

  private tick(): void {
    const { revision, isNotifying } = this.hub;
    // A watcher must not hear of a revision before it has received its events.
    this.isDue = isNotifying;
    if (isNotifying) return;
    // A copy, because a sink may add watchers.
    for (const watcher of [...this.watchers]) {
      const wasBusy = watcher.sentSinceTick;
      watcher.sentSinceTick = false;
      if (!wasBusy) watcher.sendProgress(revision);
    }
  }
}
