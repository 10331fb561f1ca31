import assert from 'node:assert/strict';
import { hasWritten, isPut, type KnownLease, type Operation, show } from './operations.js';
import { type Revisions, requireSame } from './revisions.js';

interface HistoryOptions {
  /** The operations were all sent after this revision. */
  readonly after?: number;
  readonly leases?: ReadonlyMap<bigint, KnownLease>;
  /** Such keys have another writer. */
  readonly isForeign?: (key: string) => boolean;
}

/**
 * Checks operations against all revisions of the store. Answers carry the revision at which they
 * happened, so the one possible order is known, and to accept it takes no search:
 *
 * - each revision is exactly the changes of one request, or the end of a lease, which does not come early;
 * - each acknowledged write is there, at the revision of its answer, and only there; one without an answer is there
 *   once or not at all, and a refused one is not;
 * - compares held (or did not) in the state right before, reads show the state of their revision;
 * - what was called after something else had returned happened at no lower revision, a write at a
 *   higher one;
 * - serializable reads of one run of a member never go back.
 *
 * With these, the order of the revisions is a linearization of everything, over all keys at once.
 */
export function checkHistory(
  revisions: Revisions,
  operations: readonly Operation[],
  { after = revisions.first, leases = new Map(), isForeign = () => false }: HistoryOptions,
): void {
  const floors = floorsOf(operations, after);
  const puts = new Map<string, Operation>();
  for (const operation of operations) {
    for (const { key, value } of operation.request.writes) puts.set(`${key}=${value}`, operation);
  }
  const deletes = operations.filter(({ request: { writes } }) => writes[0] && !writes.some(isPut));
  const acknowledged = new Map(deletes.filter(hasWritten).map((of) => [of.answer?.revision, of]));
  const unanswered = deletes.filter(({ answer, isRefused }) => !answer && !isRefused);
  const made = new Map<Operation, number>();

  /** A delete leaves no value that names it. Of those without an answer, one will do that can have made the revision. */
  const deleteBehind = (revision: number): Operation | undefined =>
    acknowledged.get(revision) ??
    unanswered.find((operation) => {
      if (made.has(operation) || revision <= (floors.get(operation) ?? 0)) return false;
      return wantedChanges(revisions, operation, revision - 1) === changesAt(revisions, revision);
    });

  for (let revision = after + 1; revision <= revisions.last; revision++) {
    const changes = revisions.at(revision);
    if (changes.every(({ key }) => isForeign(key))) continue;
    const put = changes.find(({ stored }) => stored !== undefined);
    const operation = put ? puts.get(`${put.key}=${put.stored?.value}`) : deleteBehind(revision);
    if (operation === undefined) {
      checkLeaseEnd(revisions, revision, leases);
      continue;
    }
    expect(!made.has(operation), `applied twice, again at ${revision}`, operation);
    made.set(operation, revision);
    checkWrite(revisions, operation, revision, leases);
  }
  for (const operation of operations) {
    const [{ answer }, revision] = [operation, made.get(operation)];
    if (hasWritten(operation)) {
      expect(revision === answer?.revision, `not at its revision, but at ${revision}`, operation);
    } else checkRead(revisions, operation);
    const seen = revision === undefined ? (answer?.revision ?? Infinity) : revision - 1;
    const floor = floors.get(operation) ?? 0;
    expect(seen >= floor, `goes back behind revision ${floor}, which had been answered`, operation);
  }
}

/** Throws if a lease that is gone at `atMs` should have been there. */
export function requireMayBeGone(lease: KnownLease, atMs: number): void {
  const aliveMs = atMs - lease.startedAtMs;
  if (lease.isRevokeRequested || aliveMs >= lease.ttlSeconds * 1000) return;
  assert.fail(`lease ${lease.id} of ${lease.ttlSeconds} s was gone after ${aliveMs} ms`);
}

function expect(holds: boolean, failure: string, operation: Operation): void {
  if (!holds) assert.fail(`${failure}: ${show(operation)}`);
}

function changesAt(revisions: Revisions, revision: number): string {
  const changes = revisions.at(revision);
  return changes
    .map(({ key, stored }) => (stored ? [key, stored.value, stored.lease] : key))
    .join();
}

/** What a request changes in the store of a revision, in the form of {@link changesAt}. */
function wantedChanges(revisions: Revisions, { request }: Operation, revision: number): string {
  const changes = request.writes.flatMap(({ key, value, lease = 0n, end }) =>
    value === undefined ? revisions.keysInRange(revision, key, end) : [key, value, lease].join(),
  );
  // The ranges of a transaction's deletes may overlap.
  return [...new Set(changes)].join();
}

function comparesHold(revisions: Revisions, { request }: Operation, revision: number): boolean {
  return request.compares.every(
    ({ key, value }) => revisions.valueAt(key, revision)?.value === value,
  );
}

function checkWrite(
  revisions: Revisions,
  operation: Operation,
  revision: number,
  leases: ReadonlyMap<bigint, KnownLease>,
): void {
  const { request, answer, isRefused } = operation;
  const check = (holds: boolean, text: string) => expect(holds, `${revision} ${text}`, operation);
  check(!isRefused && answer?.succeeded !== false, 'was written in spite of the answer');
  check(comparesHold(revisions, operation, revision - 1), 'was written in spite of a compare');
  const changes = changesAt(revisions, revision);
  check(changes === wantedChanges(revisions, operation, revision - 1), `has changed ${changes}`);
  const deletedKeys = revisions.at(revision).filter(({ stored }) => stored === undefined).length;
  check((answer?.deletedKeys ?? deletedKeys) === deletedKeys, `has deleted ${deletedKeys} keys`);
  for (const { lease } of request.writes) {
    const endRevision = (lease && leases.get(lease)?.endRevision) || Infinity;
    check(revision < endRevision, 'has attached a key to a lease that had ended');
  }
}

/** Also a request that was told that it has changed nothing. */
function checkRead(revisions: Revisions, operation: Operation): void {
  if (operation.answer === undefined) return;
  const { revision, read, succeeded } = operation.answer;
  expect(revision <= revisions.last, `the store ends at ${revisions.last}`, operation);
  for (const [key, stored] of read) {
    const where = `a read of ${key} at ${revision} from ${operation.life}`;
    requireSame(stored, revisions.valueAt(key, revision), where);
  }
  if (!succeeded) expect(!comparesHold(revisions, operation, revision), 'compares held', operation);
  else expect(!wantedChanges(revisions, operation, revision), 'keys were there', operation);
}

/** What no request has made must be the end of a lease, which deletes all its keys at once. */
function checkLeaseEnd(
  revisions: Revisions,
  revision: number,
  leases: ReadonlyMap<bigint, KnownLease>,
): void {
  const { changes, seenAtMs } = revisions.get(revision);
  const lease = leases.get(revisions.leaseOf(changes[0]?.key ?? '', revision - 1));
  const failure = `nobody asked for revision ${revision}`;
  if (lease === undefined) assert.fail(`${failure}: ${changesAt(revisions, revision)}`);
  const keys = revisions.keysOfLease(revision - 1, lease.id).join();
  requireSame(changesAt(revisions, revision), keys, `${failure}, and a lease has other keys`);
  lease.endRevision = revision;
  requireMayBeGone(lease, seenAtMs);
}

/**
 * For each operation, the highest revision that had been answered when it was called. Serializable reads count only
 * among those at the same run of a member.
 */
function floorsOf(operations: readonly Operation[], after: number): Map<Operation, number> {
  const floors = new Map<Operation, number>();
  const groups = Map.groupBy(operations, ({ request, life }) => request.isSerializable && life);
  for (const [life, group] of groups) {
    const byReturn = group.filter(({ answer }) => answer);
    byReturn.sort((a, b) => b.returnedAtMs - a.returnedAtMs);
    let floor = life === false ? after : 0;
    for (const operation of group.toSorted((a, b) => a.calledAtMs - b.calledAtMs)) {
      while ((byReturn.at(-1)?.returnedAtMs ?? Infinity) < operation.calledAtMs) {
        floor = Math.max(floor, byReturn.pop()?.answer?.revision ?? 0);
      }
      floors.set(operation, floor);
    }
  }
  return floors;
}
