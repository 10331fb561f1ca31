import { EtcdError, type EtcdErrorName } from '../base/errors.js';
import { knob } from '../base/knob.js';
import {
  AlarmRequest,
  AuthDisableRequest,
  AuthRoleDeleteRequest,
  AuthUserDeleteRequest,
  CompactionRequest,
  DeleteRangeRequest,
  LeaseRevokeRequest,
} from '../proto/generated/etcdserverpb.js';
import { RequestKind } from '../proto/internal-request.js';
import type { KvorumServer } from '../server/index.js';
import { promised } from '../storage/disk.js';

/** The member to empty; any member of the cluster will do. */
export type EmptiedMember = Pick<
  KvorumServer,
  'propose' | 'linearizableRead' | 'auth' | 'lessor' | 'alarms' | 'store'
>;

/** Leases revoked at a time. */
const LEASES_AT_ONCE = knob('empty-store.LEASES_AT_ONCE', 1000, [2]);
/** The range of all keys. */
const ALL_KEYS = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
const DISARM = 2;

/**
 * Deletes everything that clients have stored, and its history. Revisions continue to increase, because
 * clients may still have watches.
 */
export async function emptyStore(member: EmptiedMember): Promise<void> {
  const { auth, lessor, alarms, store } = member;
  const ask = (kind: RequestKind, body: Buffer): Promise<void> => request(member, kind, body);
  await promised((done) => member.linearizableRead(done));
  // This comes first: users and roles can only be deleted while authentication is disabled.
  if (auth.isEnabled) await ask(RequestKind.authDisable, AuthDisableRequest.encode({}));
  for (const { name } of auth.users()) {
    const body = AuthUserDeleteRequest.encode({ name: name.toString() });
    await ask(RequestKind.authUserDelete, body);
  }
  for (const { name } of auth.roles()) {
    const body = AuthRoleDeleteRequest.encode({ role: name.toString() });
    await ask(RequestKind.authRoleDelete, body);
  }
  const leases = lessor.idsByExpiry();
  for (let first = 0; first < leases.length; first += LEASES_AT_ONCE.value) {
    const bodies = leases
      .slice(first, first + LEASES_AT_ONCE.value)
      .map((id) => LeaseRevokeRequest.encode({ id }));
    await Promise.all(bodies.map((body) => ask(RequestKind.leaseRevoke, body)));
  }
  await ask(RequestKind.deleteRange, DeleteRangeRequest.encode(ALL_KEYS));
  for (const { memberId, type } of alarms.list(0)) {
    const alarm = type as AlarmRequest['alarm'];
    const body = AlarmRequest.encode({ action: DISARM, memberId, alarm });
    await ask(RequestKind.alarm, body);
  }
  const { revision } = store;
  if (store.compactedRevision < revision) {
    await ask(RequestKind.compaction, CompactionRequest.encode({ revision, physical: false }));
  }
}

/** Other clients may delete the same things at the same time; then these errors can be ignored. */
const REMOVED_ALREADY: ReadonlySet<EtcdErrorName> = new Set([
  'LeaseNotFound',
  'UserNotFound',
  'RoleNotFound',
  'Compacted',
]);

function request(member: EmptiedMember, kind: RequestKind, body: Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    member.propose(kind, body, member.auth.ownRequester, (error) => {
      const isGone = error instanceof EtcdError && REMOVED_ALREADY.has(error.error);
      if (error === null || isGone) resolve();
      else reject(error);
    });
  });
}
