import assert from 'node:assert/strict';
import test from 'node:test';
import { MAX_PAUSE_MS } from '../../src/auth/login-throttle.js';
import {
  MAX_GUESSES,
  MAX_WAITING_BYTES,
  type PasswordAttempt,
  PasswordChecks,
} from '../../src/auth/password-checks.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns } from '../support/wait.js';

const RIGHT = { address: 'a', account: 'root', userName: 'root', password: 'p', hash: '#p' };

function setUp() {
  const clock = new ManualClock();
  const passwords = {
    count: 0,
    async isCorrect(password: string, hash: string): Promise<boolean> {
      passwords.count++;
      await turns();
      return hash === `#${password}`;
    },
  };
  const checks = new PasswordChecks({ scope: clock.scope, passwords });
  const check = (changes: Partial<PasswordAttempt> = {}) =>
    checks.isCorrect({ ...RIGHT, ...changes }).catch((error: Error) => error.message);
  const together = async (length: number, changesOf: (at: number) => Partial<PasswordAttempt>) =>
    new Set(await Promise.all(Array.from({ length }, (_, at) => check(changesOf(at)))));
  return { clock, passwords, check, together };
}

test('a thousand clients with one password cost one comparison a minute', async () => {
  const { clock, passwords, check, together } = setUp();
  assert.deepEqual(await together(1000, (at) => ({ address: `${at}` })), new Set([true]));
  await check();
  assert.equal(passwords.count, 1);
  clock.advance(60_000);
  await check();
  assert.equal(passwords.count, 2);
});

test('a match counts for no other password, and not after a change', async () => {
  const { check } = setUp();
  assert.deepEqual(await Promise.all([check(), check({ password: 'q' })]), [true, false]);
  assert.deepEqual([await check({ password: 'q' }), await check({ hash: '#q' })], [false, false]);
});

test('clients that share their address with a guesser wait once, and all get in', async () => {
  const { clock, check, together } = setUp();
  await check();
  await together(8, (at) => ({ password: `${at}` }));
  const results = together(1000, () => ({}));
  assert.equal(await Promise.race([results, turns(5)]), undefined);
  clock.advance(MAX_PAUSE_MS);
  assert.deepEqual(await results, new Set([true]));
});

test('of a thousand guesses at once, few are compared', async () => {
  const { passwords, together } = setUp();
  const results = await together(1000, (at) => ({ password: `${at}` }));
  assert.deepEqual(results, new Set([false, 'etcdserver: too many requests']));
  assert.equal(passwords.count, MAX_GUESSES);
});

test('waiting logins cannot fill the memory', async () => {
  const { check } = setUp();
  const password = 'x'.repeat(MAX_WAITING_BYTES / 2);
  assert.equal(await check({ password }), 'etcdserver: too many requests');
  assert.equal(await check(), true);
});
