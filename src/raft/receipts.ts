import type { RaftCore } from './core.js';
import { receiptOf } from './extensions.js';
import { type Progress, ProgressState } from './tracker/progress.js';
import type { Message } from './types.js';

/**
 * A follower whose disk hangs acknowledges nothing, so its leader would soon stop sending to it. Its heartbeat
 * responses therefore have a *receipt*: how far its log in memory matches the leader's. A crash can take that back,
 * so it decides only what is sent next, and never what is committed.
 */

export function ownReceipt({ options, matchedIndex }: RaftCore): number {
  return options.appliesAhead ? matchedIndex : 0;
}

export function handleReceipt(core: RaftCore, progress: Progress, response: Message): void {
  const index = receiptOf(response);
  if (!core.options.appliesAhead || index > core.log.lastIndex()) return;
  // The follower has restarted. Without this probe the leader would go back to `match`, which may still be 0.
  const isTakenBack = index < progress.received && progress.match < progress.received;
  if (isTakenBack && progress.state === ProgressState.replicate) progress.becomeProbe();
  progress.received = index;
  if (progress.state === ProgressState.replicate) progress.inflights.receivedUpTo(index);
  else if (progress.state === ProgressState.probe && index > 0 && index >= progress.next - 1) {
    progress.becomeReplicate();
  }
}
