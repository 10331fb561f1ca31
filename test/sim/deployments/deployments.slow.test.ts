import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Logger, silentLogger } from '../../../src/base/logger.js';
import { BlankPeerHandler } from '../../../src/http/index.js';
import type { Message } from '../../../src/raft/index.js';
import { BootstrapError } from '../../../src/server/errors.js';
import { TimelineGuard } from '../../../src/start/timeline-guard.js';
import { TimelineKeeper } from '../../../src/start/timeline-keeper.js';
import { runCommand } from '../../support/command.js';
import { sized } from '../../support/size.js';
import { TreeDisk } from '../file-tree.js';
import { all, instead, methodOf, type Plant } from '../planted/plant.js';
import { ALL_CASES, describeCase } from './cases.js';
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

const admit = methodOf(TimelineGuard.prototype, 'admit');
const trustedForGood = new WeakSet<object>();

const trustingEmptyMembers = instead(TimelineGuard.prototype, 'admit', {
  value(this: TimelineGuard, messages: readonly Message[]) {
    return messages.flatMap((message) => {
      const peer = this.known.of(message.from);
      const isOneEmpty = peer.answer?.relation === 'no-data' || this.label.id === '';
      if (isOneEmpty) trustedForGood.add(peer);
      return trustedForGood.has(peer) ? message : admit.call(this, [message]);
    });
  },
});

/** `joinCluster` is no method, so its warning becomes the refusal that etcd has in that place. */
const refusingOldLists: Logger = {
  ...silentLogger,
  warn(message) {
    if (message.startsWith('--initial-cluster is outdated')) throw new BootstrapError(message);
  },
};

interface Bug {
  /** The descriptions of the cases in which it shows soon. */
  readonly cases: RegExp;
  readonly verdict: RegExp;
  readonly plant?: Plant;
  readonly logger?: Logger;
}

const PLANTED: Readonly<Record<string, Bug>> = {
  'a control plane that does not listen for calls founds an empty cluster': {
    cases: /^kubeadm upgrade(?!, backup).*; lost up, kept up, kept up/,
    verdict: /serves the bootstrap at \d+, which nobody has asked for/,
    plant: instead(BlankPeerHandler.prototype, 'calls', { get: () => [] }),
  },
  'initial members that forget that they have served bootstrap an empty cluster': {
    cases: /^unit(?!, backup)[,;](?=.*kept up)(.*lost (up|late)){2}/,
    verdict: /serves the bootstrap at \d+, which nobody has asked for/,
    plant: overlooking('known-cluster'),
  },
  'members that forget their removal serve old data': {
    cases: /^unit(?!, backup)[,;](?=.*kept up)(.*kept (off|paused|cut off)){2}.*writes: n/,
    verdict: /which had to yield to the force/,
    plant: overlooking('removed'),
  },
  'a replaced member that insists on its old list never joins': {
    cases: /^kubeadm join.*; kept up, lost (up|late), kept up.*: go on/,
    verdict: /a dead end: m2 does not join/,
    logger: refusingOldLists,
  },
  'without ids, a forgotten member overwrites a new cluster': {
    cases: /^unit, aged.*begin again, writes: (new|both)/,
    verdict: /has lost \d+ acknowledged writes/,
    plant: all(
      instead(TimelineKeeper.prototype, 'check', { value() {} }),
      instead(TimelineKeeper.prototype, 'tookOver', { value() {} }),
    ),
  },
  'a survivor that trusts empty members for good applies their entries': {
    cases: /^unit(?!, aged).* 2\d+ ms late/,
    verdict: /has mixed in the data of/,
    plant: trustingEmptyMembers,
  },
};

for (const [name, { cases, verdict, plant, logger = silentLogger }] of Object.entries(PLANTED)) {
  test(`the cases show that ${name}`, async (context) => {
    if (plant !== undefined) context.after(plant());
    const chosen = [...ALL_CASES.entries()].filter(([, each]) => cases.test(describeCase(each)));
    const verdicts: string[] = [];
    for (const [number, played] of chosen) {
      const error = await playCase(played, number, { loggerOf: () => logger });
      verdicts.push(`${number}: ${error?.cause ?? 'passes'}`);
      if (verdict.test(String(error?.cause))) return context.diagnostic(verdicts.join('; '));
    }
    assert.fail(`it does not show in these cases:\n${verdicts.join('\n')}`);
  });
}
