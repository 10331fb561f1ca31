/** What a member's process holds. It lets go of a connection some turns after its client has. */
import { readdirSync } from 'node:fs';
import { type Census, censusOf } from '../../support/census.js';
import type { Member } from '../../support/member.js';
import { waitUntil } from '../../support/wait.js';

/** How many sockets, files and so on a process has open. */
export function openFiles(member: Member): number {
  return readdirSync(`/proc/${member.pid}/fd`).length;
}

export async function untilFilesAtMost(member: Member, count: number): Promise<void> {
  await waitUntil(
    () => `${count} open files, not ${openFiles(member)}`,
    () => openFiles(member) <= count,
  );
}

/** Waits until a member holds at most `allowed` more than it did `before`. */
export async function untilHoldsAtMost(member: Member, before: Census, allowed: Census) {
  let more = allowed;
  await waitUntil(
    () => `a growth of at most ${JSON.stringify(allowed)}, not ${JSON.stringify(more)}`,
    async () => {
      more = await growthOf(member, before);
      return more.objects <= allowed.objects && more.bufferBytes <= allowed.bufferBytes;
    },
  );
  return more;
}

export async function growthOf(member: Member, before: Census): Promise<Census> {
  const { objects, bufferBytes } = await censusOf(member);
  return { objects: objects - before.objects, bufferBytes: bufferBytes - before.bufferBytes };
}
