import { PeerRequestError } from './errors.js';
import type { Answer } from './request-scope.js';

/**
 * Checks the response to a posted message or snapshot.
 * @throws PeerRequestError unless it was accepted; status 403 means that this member was removed
 */
export function checkPostAnswer(answer: Answer): void {
  if (answer.status === 204) return;
  const body = answer.body.toString('utf8').trimEnd();
  const { status } = answer;
  if (status === 412) throw new PeerRequestError(body, status, body);
  if (status === 403 && tellsRemoval(body)) {
    const removed = 'the member has been permanently removed from the cluster';
    throw new PeerRequestError(removed, status, body);
  }
  throw new PeerRequestError(`unexpected http status ${status} (${body})`, status, body);
}

/** Whether the response says that this member was removed. */
export function isRemovedResponse(error: unknown): boolean {
  return error instanceof PeerRequestError && error.status === 403 && tellsRemoval(error.body);
}

/** A member stores its removal permanently, so the status is not enough: a proxy may answer 403 or 410, too. */
export const tellsRemoval = (body: string): boolean => body.includes('removed member');
