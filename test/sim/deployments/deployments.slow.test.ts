import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { BlankPeerHandler } from '../../../src/http/index.js';
import { runCommand } from '../../support/command.js';
import { sized } from '../../support/size.js';
import { TreeDisk } from '../file-tree.js';
import { instead, methodOf, type Plant } from '../planted/plant.js';
import { ALL_CASES, type Case, type Deployment } from './cases.js';
import { playCase } from './play.js';

/** Primes, so that the sample has every recipe and fate. */
const STRIDE = sized({ quick: 199, full: 13, long: 1 });

test(`one case in ${STRIDE} ends in one healthy cluster`, async () => {
  const program = join(import.meta.dirname, 'main.js');
  const { exitCode, stdout, stderr } = await runCommand(
    process.execPath,
    ['--enable-source-maps', program, `--part=1/${STRIDE}`],
    { timeoutMs: 0 },
  );
  assert.equal(exitCode, 0, stdout + stderr);
  assert.equal(stdout, `${Math.ceil(ALL_CASES.length / STRIDE)} cases, 0 failed\n`);
});

const exists = methodOf(TreeDisk.prototype, 'exists');

const overlooking = (name: string): Plant =>
  instead(TreeDisk.prototype, 'exists', {
    value(this: TreeDisk, path: string) {
      return path.endsWith(`/${name}`) ? Promise.resolve(false) : exists.call(this, path);
    },
  });

const PLANTED: Readonly<Record<string, readonly [Deployment, Plant]>> = {
  'a control plane that does not listen for calls founds an empty cluster': [
    'kubeadm upgrade',
    instead(BlankPeerHandler.prototype, 'calls', { get: () => [] }),
  ],
  'initial members that forget that they have served bootstrap an empty cluster': [
    'unit',
    overlooking('known-cluster'),
  ],
  'members that forget their removal serve old data': ['unit', overlooking('removed')],
};

for (const [name, [deployment, plant]] of Object.entries(PLANTED)) {
  test(`the cases show that ${name}`, async (context) => {
    context.after(plant());
    const cases = ALL_CASES.filter((each) => each.deployment === deployment && !each.hasBackup);
    for (let count = 1; count <= cases.length; count++) {
      // Neighbours are much alike. This step reaches every case.
      const played = cases[(count * 58) % cases.length] as Case;
      const error = await playCase(played, count, () => silentLogger);
      if (error === undefined) continue;
      assert.match(String(error.cause), /has acknowledged a write, but lacks/);
      return context.diagnostic(`in case ${count}: ${error.message.split('\n')[0]}`);
    }
    assert.fail(`nothing shows in ${cases.length} cases`);
  });
}
