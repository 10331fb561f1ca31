/** The phases that power failures are aimed at, and the evidence that a failure has hit one. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { backendDirectory, METADATA_DIRECTORY } from '../../../src/base/layout.js';
import { Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import { SCRATCH } from '../../../src/storage/backend/level-start.js';
import type { GrpcCallOptions } from '../../support/grpc.js';
import { until, waitUntil } from '../../support/wait.js';
import type { PoweredMachine } from './machine.js';

export interface Phase {
  /** Whether it is part of a start. Otherwise the members serve, and clients write. */
  readonly isInStart: boolean;
  /** The power fails at a random moment within this time after `begin`. */
  readonly windowMs: number;
  /** Resolves when the machine has entered the phase, or cannot enter it any more. */
  begin(machine: PoweredMachine, login: GrpcCallOptions): Promise<void>;
  /** After the failure and the remount: whether the machine had entered the phase, and had not left it. */
  wasHit(machine: PoweredMachine, others: readonly PoweredMachine[]): boolean | Promise<boolean>;
}

const READY = 'ready to serve client requests';
const TAKE_OVER = '"plan":"take-over"';
const NEW_SEGMENT = 'created a new WAL segment';
const DEFRAGMENTED = 'finished defragment';
const DISK_FULL = 'the disk is full';
/** Too little for puts, but enough for deletions and compactions. */
const FULL_DISK_FREE_BYTES = 20 << 20;

/** The last write that a member with a slow disk has acknowledged before the power failed. */
let lastAnswered = Buffer.alloc(0);

const start: Phase = {
  isInStart: true,
  windowMs: 150,
  begin: (machine) => untilInStart(machine, () => machine.hasOpenData()),
  wasHit: (machine) => !machine.hasLogged(READY),
};

export const PHASES = {
  'first start': start,
  'creation of the store': {
    isInStart: true,
    windowMs: 40,
    begin: (machine) => untilInStart(machine, () => backendHas(machine, 'CURRENT')),
    wasHit: (machine) => !machine.hasLogged('kvstore restored'),
  },
  restart: start,
  'migration from etcd': {
    isInStart: true,
    windowMs: 200,
    begin: (machine) => untilInStart(machine, () => machine.hasLogged(TAKE_OVER)),
    wasHit: (machine) =>
      machine.hasLogged(TAKE_OVER) && !machine.hasLogged('converted the data of etcd'),
  },
  'migration of the format': {
    isInStart: true,
    windowMs: 200,
    begin: (machine) => untilInStart(machine, () => isMigrating(machine) && machine.hasOpenData()),
    // An early failure can take the scratch directory with it.
    wasHit: (machine) =>
      !machine.hasLogged(READY) &&
      (isMigrating(machine) || !backendHas(machine, METADATA_DIRECTORY)),
  },
  defragmentation: {
    isInStart: false,
    windowMs: 200,
    begin: beginDefragmentation,
    wasHit: (machine) => !machine.hasLogged(DEFRAGMENTED),
  },
  'new WAL segment': {
    isInStart: false,
    windowMs: 100,
    begin: fillSegment,
    wasHit: (machine) => machine.hasLogged(NEW_SEGMENT),
  },
  'full disk': {
    isInStart: false,
    windowMs: 500,
    begin: fillDisk,
    wasHit: (machine) => machine.hasLogged(DISK_FULL),
  },
  'answers ahead of the disk': {
    isInStart: false,
    windowMs: 20,
    begin: (machine) => {
      lastAnswered = Buffer.from(randomUUID());
      return machine.writeToWal(lastAnswered);
    },
    wasHit: (machine, others) =>
      !machine.hasInWal(lastAnswered) && others.every((other) => other.hasInWal(lastAnswered)),
  },
  writes: { isInStart: false, windowMs: 500, begin: async () => {}, wasHit: () => true },
} as const satisfies Record<string, Phase>;

export type PhaseName = keyof typeof PHASES;

function untilInStart(machine: PoweredMachine, hasBegun: () => boolean): Promise<void> {
  return until(() => hasBegun() || machine.hasLogged(READY) || !machine.member.isRunning);
}

async function beginDefragmentation(
  machine: PoweredMachine,
  login: GrpcCallOptions,
): Promise<void> {
  // The power failure usually takes the answer.
  machine.call(Maintenance.methods.defragment, {}, login).catch(() => {});
  await waitUntil(`${machine.name} to defragment`, async () => {
    const metrics = await (await fetch(`http://${machine.clientAddress}/metrics`)).text();
    return /^etcd_disk_defrag_inflight 1$/m.test(metrics) || machine.hasLogged(DEFRAGMENTED);
  });
}

/** The clients would take minutes to fill a segment. */
async function fillSegment(machine: PoweredMachine): Promise<void> {
  const count = (): number => machine.readLog().split(NEW_SEGMENT).length;
  for (let mebibytes = 0, before = count(); count() === before; mebibytes++) {
    assert.ok(mebibytes < 200, `${machine.name} begins no new segment`);
    await machine.writeToWal(Buffer.alloc(1 << 20, 1));
  }
}

/** Another program takes the space, and also what the member frees. */
async function fillDisk(machine: PoweredMachine): Promise<void> {
  await waitUntil(`${machine.name} to find its disk full`, () => {
    machine.disk.take(Math.max(1, machine.disk.readFreeBytes() - FULL_DISK_FREE_BYTES));
    return machine.hasLogged(DISK_FULL);
  });
}

function backendHas({ dataDirectory }: PoweredMachine, name: string): boolean {
  return existsSync(join(backendDirectory(dataDirectory), name));
}

function isMigrating(machine: PoweredMachine): boolean {
  return backendHas(machine, SCRATCH);
}
