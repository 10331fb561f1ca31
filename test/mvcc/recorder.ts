import assert from 'node:assert/strict';
import type { WatchSink } from '../../src/mvcc/index.js';
import { describeEvent } from './support.js';

/** Writes down what it is told, one line a response. */
export class Recorder implements WatchSink {
  readonly lines: string[] = [];
  /** Event responses it takes before it says that it is full. */
  capacity = Number.POSITIVE_INFINITY;

  events(watchId: bigint, revision: number, events: readonly Buffer[], sizeBytes: number): boolean {
    assert.equal(
      sizeBytes,
      events.reduce((sum, event) => sum + event.length, 0),
    );
    this.lines.push(`${watchId} at ${revision}: ${events.map(describeEvent).join(', ')}`);
    return --this.capacity > 0;
  }

  progress(watchId: bigint, revision: number): void {
    this.lines.push(`${watchId} at ${revision}`);
  }

  failed(watchId: bigint): void {
    this.lines.push(`${watchId} failed`);
  }

  compacted(watchId: bigint, compactRevision: number): void {
    this.lines.push(`${watchId} compacted at ${compactRevision}`);
  }

  take(): string[] {
    return this.lines.splice(0);
  }
}
