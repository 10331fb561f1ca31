/** A peer's certificate has only names, and the name server leaves some questions unanswered. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { test } from 'node:test';
import { sleep } from '../../src/base/clock.js';
import { checkAddress, type NameService } from '../../src/transport/tls/certificate-rules.js';
import { selfSignedCertificate } from '../../src/transport/tls/self-signed.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns } from '../support/wait.js';

const { cert } = selfSignedCertificate(['one.test:1', 'two.test:1'], 0, 1000);
const ADDRESS = '10.0.0.2';

/** A question without an entry times out after 10 s. */
async function check(answers: Readonly<Record<string, string[] | Error>>) {
  const clock = new ManualClock();
  const asked: string[] = [];
  const ask = async (name: string): Promise<string[]> => {
    asked.push(name);
    const answer = answers[name];
    if (Array.isArray(answer)) return answer;
    if (answer === undefined) await sleep(clock, 10_000);
    throw answer ?? new Error('timeout');
  };
  const names: NameService = { reverse: ask, lookup: ask };
  const startMs = clock.nowMs();
  const verdict = checkAddress(new X509Certificate(cert), ADDRESS, names, clock)
    .then(() => 'admitted', String)
    .then((text) => `${text} after ${clock.nowMs() - startMs} ms`);
  for (let step = 0; step < 400; step++) await turns().then(() => clock.advance(100));
  return { verdict: await verdict, asked };
}

test('a name that leads to the peer admits it, while other questions are open', async () => {
  assert.equal((await check({ 'one.test': [ADDRESS] })).verdict, 'admitted after 100 ms');
  assert.equal((await check({ 'two.test': [ADDRESS] })).verdict, 'admitted after 200 ms');
});

test('after a match, nothing more is asked', async () => {
  assert.deepEqual((await check({ [ADDRESS]: ['two.test.'] })).asked, [ADDRESS]);
});

test('a refusal waits for all answers, and names the timeout', async () => {
  const { verdict } = await check({ 'one.test': ['10.0.0.1'], 'two.test': new Error('no host') });
  assert.match(verdict, /does not match any of DNSNames .* \(timeout\) after 10000 ms/);
});
