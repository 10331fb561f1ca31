import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { SingleWriter } from '../../../src/backup/single-writer.js';
import { type Logger, silentLogger } from '../../../src/base/logger.js';
import { BlankPeerHandler } from '../../../src/http/index.js';
import type { Message } from '../../../src/raft/index.js';
import { BootstrapError } from '../../../src/server/errors.js';
import { OwnBackupSearch } from '../../../src/start/own-backup.js';
import type { KnownPeer } from '../../../src/start/peer-timelines.js';
import { StopReasons } from '../../../src/start/stop-reasons.js';
import { TimelineGuard } from '../../../src/start/timeline-guard.js';
import { TimelineKeeper } from '../../../src/start/timeline-keeper.js';
import { runCommand } from '../../support/command.js';
import { sized } from '../../support/size.js';
import { TreeDisk } from '../file-tree.js';
import { all, instead, methodOf, type Plant } from '../planted/plant.js';
import { ALL_CASES, describeCase } from './cases.js';
import { playCase } from './play.js';

/** Primes, so that the samples have every recipe and fate. */
const STRIDE = sized({ quick: 419, full: 29, long: 2 });

for (const [at, flags] of [[], ['--random-clocks']].entries()) {
  const options = [`--part=${at + 1}/${STRIDE}`, ...flags];
  test(`each case of ${options.join(' ')} ends in one healthy cluster`, async () => {
    const program = join(import.meta.dirname, 'main.js');
    const { exitCode, stdout, stderr } = await runCommand(
      process.execPath,
      ['--enable-source-maps', program, ...options],
      { timeoutMs: 0 },
    );
    assert.equal(exitCode, 0, stdout + stderr);
    assert.equal(stdout, `${Math.ceil((ALL_CASES.length - at) / STRIDE)} cases, 0 failed\n`);
  });
}

test('a start that is refused just before a restore is not judged by the restored data', async () => {
  const description =
    'unit, backup, aged, all replaced; kept up, kept off, kept off: restore, writes: both';
  const played = ALL_CASES.find((each) => describeCase(each) === description);
  assert.ok(played);
  assert.ifError(await playCase(played, 2664, { loggerOf: () => silentLogger }));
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

const checkRemoval = methodOf(StopReasons.prototype, 'checkRemoval');
const checkCall = methodOf(StopReasons.prototype, 'checkCall');
/** A member believes a claim of its removal from an id that it does not list. */
const UNLISTED_ID = 1n;

const stoppingFor = (isReason: (peer: KnownPeer) => boolean | undefined): Plant =>
  instead(StopReasons.prototype, 'checkRemoval', {
    value(this: StopReasons, peer: KnownPeer) {
      if (isReason(peer)) this.removedBy(UNLISTED_ID);
      else checkRemoval.call(this, peer);
    },
  });

const takingCallersFor = (role: 'leaders' | 'candidates'): Plant =>
  instead(StopReasons.prototype, 'checkCall', {
    value(this: StopReasons, caller: KnownPeer) {
      checkCall.call(this, caller, role === 'leaders');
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
    verdict: /had to stop: removed/,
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
  'members that yield to a restore stop a healthy cluster': {
    cases: /^unit.*over a trial restore/,
    verdict: /stops for good without a reason/,
    plant: stoppingFor(
      ({ isOther, answer }) => isOther && answer?.standing.timeline?.kind === 'restore',
    ),
  },
  'members that obey any removal stop for a forced clone': {
    cases: /^unit.*over a forced clone/,
    verdict: /stops for good without a reason/,
    plant: stoppingFor(({ answer }) => answer?.standing.history?.hasRemovedAsker),
  },
  'a majority that ignores its removal serves beside the forced member': {
    cases: /^unit.*go on, returning unseen, writes: both/,
    verdict: /had to stop: removed/,
    plant: instead(StopReasons.prototype, 'checkRemoval', { value() {} }),
  },
  'a reverted member that obeys a candidate leaves nobody who serves': {
    cases: /kept off, gone.*copied before it grew/,
    verdict: /stops for good without a reason/,
    plant: takingCallersFor('leaders'),
  },
  'a reverted member that ignores its leader serves old data': {
    cases: /kept up, kept up.*copied before it grew/,
    verdict: /had to stop: old copy/,
    plant: takingCallersFor('candidates'),
  },
  'a member that overlooks the writes in its backup begins empty': {
    cases: /^kubeadm init.*begin anew beside the backup/,
    verdict: /serves the bootstrap at \d+, which nobody has asked for/,
    plant: instead(OwnBackupSearch.prototype, 'readData', { value: async () => undefined }),
  },
  'a copy that does not ask saves beside its original': {
    cases: /^kubeadm init.*rehearse,/,
    verdict: /whether the copy has saved/,
    plant: instead(SingleWriter.prototype, 'mayBegin', { value: async () => true }),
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
