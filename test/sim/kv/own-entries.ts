/**
 * Entries that no call of a simulated client leads to. Passwords are checked in threads, which the simulation does
 * not have, and only old members log reads. These are proposed as those members do it.
 */
import assert from 'node:assert/strict';
import { GrpcCode, RpcError } from '../../../src/base/errors.js';
import {
  AuthUserAddRequest,
  AuthUserGetRequest,
  InternalAuthenticateRequest,
  RangeRequest,
} from '../../../src/proto/generated/etcdserverpb.js';
import { RequestKind } from '../../../src/proto/internal-request.js';
import type { ApplyResult } from '../../../src/server/kv/results.js';
import { GrpcError } from '../../support/grpc.js';
import type { SimMachine } from '../member.js';
import type { Scheduler } from '../scheduler.js';
import { WAY_MS } from '../stream.js';
import { TIMEOUT } from './calls.js';
import { PREFIX } from './keys.js';

const ROOT = { address: '', commonName: 'root' };
const USER = 'visitor';
/** The member has begun to ask for users since the proposal, or they have changed. */
const ASK_AGAIN = /user name is empty|revision of auth store is old/;

/** Rejects with `GrpcError`. */
function propose(
  machine: SimMachine,
  kind: RequestKind,
  body: Buffer,
  scheduler: Scheduler,
): Promise<ApplyResult | undefined> {
  const { process, server } = machine;
  return new Promise((resolve, reject) => {
    scheduler.after(TIMEOUT.timeoutMs, () =>
      reject(new GrpcError(GrpcCode.deadlineExceeded, 'deadline exceeded')),
    );
    process?.later(WAY_MS, () =>
      server?.propose(
        kind,
        body,
        server.callers.of({ metadata: () => undefined, client: ROOT }),
        (error, result) => {
          if (error === null) resolve(result);
          else if (!(error instanceof RpcError)) reject(error);
          else
            reject(
              new GrpcError(
                ASK_AGAIN.test(error.message) ? GrpcCode.unavailable : error.code,
                error.message,
              ),
            );
        },
      ),
    );
  });
}

/** A read in the log is applied without an effect. */
export async function logReads(machine: SimMachine, scheduler: Scheduler): Promise<void> {
  const reads = [
    [RequestKind.range, RangeRequest.encode({ key: Buffer.from(PREFIX) })],
    [RequestKind.authUserGet, AuthUserGetRequest.encode({ name: USER })],
  ] as const;
  for (const [kind, body] of reads)
    assert.equal((await propose(machine, kind, body, scheduler))?.kind, 'plain');
}

/** A user whose password was right gets a token that names it. The member must ask for users. */
export async function logIn(
  machine: SimMachine,
  secret: string,
  scheduler: Scheduler,
): Promise<void> {
  const { server } = machine;
  if (server?.auth.hasUser(USER) === false) {
    const user = AuthUserAddRequest.encode({ name: USER, hashedPassword: btoa('hash') });
    await propose(machine, RequestKind.authUserAdd, user, scheduler).catch((error: unknown) => {
      if (!String(error).includes('already exists')) throw error;
    });
  }
  if (machine.server !== server) return;
  const login = InternalAuthenticateRequest.encode({ name: USER, simpleToken: secret });
  const result = await propose(machine, RequestKind.authenticate, login, scheduler);
  assert.equal(result?.kind, 'login');
  const caller = server?.callers.of({
    client: ROOT,
    metadata: (name) => (name === 'token' ? result.token : undefined),
  });
  assert.equal(caller?.userName, USER, 'a token names its user');
}
