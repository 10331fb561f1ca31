import type { MessagePort } from 'node:worker_threads';
import type { BoundUrls, RunningServer } from '../../embed/index.js';
import type { FlagValues } from '../settings.js';

/** The data with which a member's thread starts. */
export interface MemberTask {
  readonly flags: FlagValues;
  readonly log: string | undefined;
  /** Contains {@link PAUSED} while the thread should be frozen, otherwise 0. */
  readonly gate: Int32Array;
  /** Contains 1 once the thread has been told to terminate, and 0 before. */
  readonly terminated: Int32Array;
}

export const PAUSED = 1;

/** Messages that the thread sends unasked, in this order. */
export type MemberReport = BoundUrls | ServingReport;

export type ServingReport = Pick<RunningServer, 'pageUrls'>;

/** Messages to the thread. The first one names the members of the cluster. */
export type MemberOrder =
  { readonly initialCluster: string } | { readonly order: 'stop' } | MemberQuestion;

/** A request to the thread, with the port for its response. */
export interface MemberQuestion {
  readonly order: 'pause' | 'empty' | 'leadership';
  readonly answer: MessagePort;
}

export interface MemberAnswer {
  readonly error?: Error;
  readonly leadership?: RunningServer['leadership'];
}
