import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compareSync } from 'bcryptjs';
import { PasswordWork } from '../../src/auth/index.js';
import { LoginThrottle } from '../../src/auth/login-throttle.js';
import { MAX_WAITING } from '../../src/auth/password-work.js';
import { systemClock } from '../../src/base/clock.js';
import { isEtcdError } from '../../src/base/errors.js';
import { Scope } from '../../src/base/scope.js';
import { scopeOf } from '../support/cleanup.js';
import { ManualClock } from '../support/manual-clock.js';
import { refuseThreads } from '../support/threads.js';

describe('passwords', () => {
  it('are hashed in the form that etcd writes, and compared', async (test) => {
    const passwords = new PasswordWork({ scope: scopeOf(test) });
    const hash = await passwords.hash('secret', 4);
    assert.match(hash, /^\$2a\$04\$[./A-Za-z0-9]{53}$/);
    assert.ok(compareSync('secret', hash));
    assert.equal(await passwords.isCorrect('secret', hash), true);
    assert.equal(await passwords.isCorrect('wrong', hash), false);
    assert.equal(await passwords.isCorrect('secret', 'no hash at all'), false);
    assert.equal(await passwords.isCorrect('', ''), false);
  });

  it('of more than 72 bytes cannot be set', async (test) => {
    const passwords = new PasswordWork({ scope: scopeOf(test) });
    const hash = await passwords.hash('é'.repeat(36), 4);
    // What is longer is compared as far as it counts.
    assert.equal(await passwords.isCorrect(`${'é'.repeat(36)}x`, hash), true);
    await assert.rejects(passwords.hash('x'.repeat(73), 4), {
      message: 'bcrypt: password length exceeds 72 bytes',
    });
  });

  it('beyond what can be done in time are refused, and the end answers all', async () => {
    const scope = new Scope(systemClock);
    const passwords = new PasswordWork({ scope });
    const results = Array.from({ length: MAX_WAITING + 100 }, () =>
      passwords.hash('secret', 20).then(
        () => 'hashed',
        (error: unknown) => (isEtcdError(error, 'Stopped') ? 'stopped' : String(error)),
      ),
    );
    const first = await Promise.race(results);
    assert.match(first, /too many requests/);
    scope.close();
    assert.ok((await Promise.all(results)).includes('stopped'));
  });

  it('are compared again as soon as the system allows threads', async (test) => {
    const passwords = new PasswordWork({ scope: scopeOf(test) });
    const allowThreads = refuseThreads(test);
    // More attempts than threads that may run at the same time.
    for (let attempt = 0; attempt < 5; attempt++) {
      await assert.rejects(passwords.hash('secret', 4), /EAGAIN/);
    }
    allowThreads();
    assert.equal(await passwords.isCorrect('secret', await passwords.hash('secret', 4)), true);
  });
});

describe('who guesses passwords', () => {
  /** Lets what waits for promises alone go on. */
  const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

  it('has to wait longer and longer, but nobody else', async () => {
    const clock = new ManualClock();
    const throttle = new LoginThrottle({ scope: clock.scope });
    for (let failures = 0; failures < 8; failures++) throttle.failed('1.2.3.4', 'root');
    let begun = 0;
    for (let attempt = 0; attempt < 3; attempt++) {
      void throttle.turn('1.2.3.4', 'root').then(() => begun++);
    }
    await throttle.turn('5.6.7.8', 'root');
    await throttle.turn('1.2.3.4', 'jim');
    await settle();
    assert.equal(begun, 0);
    for (const expected of [1, 2, 3]) {
      clock.advance(1600);
      await settle();
      assert.equal(begun, expected);
    }
    throttle.succeeded('1.2.3.4', 'root');
    await throttle.turn('1.2.3.4', 'root');
  });

  it('is refused once many attempts wait', async () => {
    const throttle = new LoginThrottle({ scope: new ManualClock().scope });
    for (let failures = 0; failures < 8; failures++) throttle.failed('', 'root');
    for (let attempt = 0; attempt < 10; attempt++) void throttle.turn('', 'root');
    await assert.rejects(throttle.turn('', 'root'), /too many requests/);
  });
});
