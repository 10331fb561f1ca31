/** The end of a run with features: what `/readyz` says must be true. */
import assert from 'node:assert/strict';
import type { SimMachine } from '../member.js';
import type { Simulation } from '../simulation.js';
import { Promotion, Restore } from './commands.js';
import type { Ledger } from './ledger.js';

const RETRY_MS = 250;
/** Until a standby has read what is saved, also of a new timeline. */
const FOLLOW_MS = 15_000;

/** Resolves when all members are ready, and one says that the backup has every write. */
export async function untilReady(simulation: Simulation, ledger: Ledger): Promise<void> {
  const { machines, bucket, scheduler } = simulation;
  const isSaved = (text = ''): boolean => text.includes('[+]backup ok: 0.0 s behind');
  for (;;) {
    await scheduler.sleep(RETRY_MS);
    const answers = await Promise.all(machines.map((machine) => machine.askReady()));
    if (!answers.includes(undefined) && (bucket === undefined || answers.some(isSaved))) break;
  }
  for (const machine of machines) assert.ok(await ledger.checkAt(machine, 'is ready'));
}

/** The cluster has ended. The backup and a standby give every write, at the first attempt. */
export async function drill(simulation: Simulation, ledger: Ledger): Promise<void> {
  const { bucket, standbys, scheduler, dice } = simulation;
  if (bucket === undefined) return;
  const check = async (machine: SimMachine, claim: string): Promise<void> => {
    machine.losePower();
    await scheduler.sleep(RETRY_MS);
    machine.start();
    while (!(await ledger.checkAt(machine, claim))) {
      if (machine.failure !== undefined) throw machine.failure;
      await scheduler.sleep(RETRY_MS);
    }
    machine.kill();
  };
  const spare = simulation.spareMachine();
  await new Restore(bucket).run(spare);
  await check(spare, 'was restored from a backup that is "ok"');
  const standby = dice.pick(standbys);
  if (standby === undefined) return;
  await scheduler.sleep(FOLLOW_MS);
  const isPromoted = await new Promotion(bucket).run(standby, standby.options);
  assert.ok(isPromoted, `${standby.name} has no store: ${String(standby.failure)}`);
  await check(standby, 'was promoted');
}
