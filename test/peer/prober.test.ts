import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clockDifferences } from '../../src/findings/clocks.js';
import { Prober, type ProberDependencies } from '../../src/peer/prober.js';

/** One probe of a peer whose clock is `aheadMs` ahead. Returns the finding and the log's warnings. */
async function probe(aheadMs: number, { thereMs = 1, backMs = 1 }) {
  let nowMs = 1e12;
  const warnings: string[] = [];
  const probes: Promise<void>[] = [];
  const parts: Record<keyof ProberDependencies, object> = {
    context: {
      clock: { nowMs: () => nowMs, unixMs: () => nowMs },
      settings: { memberId: 1n },
      limitedLog: { warnAbout: (_: string, message: string) => warnings.push(message) },
    },
    listener: {},
    picker: { pick: () => ({}) },
    scope: {
      every: (_: number, run: () => Promise<void>) => probes.push(run()),
      async exchange() {
        const Now = new Date(nowMs + thereMs + aheadMs);
        nowMs += thereMs + backMs;
        return { status: 200, body: Buffer.from(JSON.stringify({ OK: true, Now })) };
      },
    },
  };
  const prober = new Prober(2n, parts as ProberDependencies);
  prober.start();
  await Promise.all(probes);
  const offset = prober.clockOffset ?? assert.fail(warnings.join());
  const own = { name: 'a', minMs: 0, maxMs: 0 };
  return [clockDifferences([own, { name: 'b', ...offset }]), ...warnings];
}

test('a slow question or answer is not taken for a wrong clock', async () => {
  assert.deepEqual(await probe(0, { thereMs: 8000 }), [false]);
  assert.deepEqual(await probe(0, { backMs: 8000 }), [false]);
});

test('a wrong clock is found, also by a slow answer', async () => {
  const warning = 'prober found high clock drift';
  assert.deepEqual(await probe(2000, {}), ['b is about 2 s ahead of a', warning]);
  assert.deepEqual(await probe(-600_000, { backMs: 8000 }), [
    'a is about 10 min ahead of b',
    warning,
  ]);
});
