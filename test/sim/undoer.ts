import assert from 'node:assert/strict';
import { GrpcCode } from '../../src/base/errors.js';
import { CallError } from '../../src/cli/etcdctl/connection.js';
import { applyPlan } from '../../src/cli/transfer/apply.js';
import { Cluster, HistoryState, PresentState } from '../../src/cli/transfer/cluster.js';
import { Plan } from '../../src/cli/transfer/plan.js';
import { FileSpool } from '../../src/cli/transfer/spool.js';
import { keysIn, newerKeys, rangeOfPrefix } from '../../src/cli/transfer/state.js';
import { changedKeys } from '../../src/cli/transfer/undo-plan.js';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../support/dice.js';
import type { GrpcError } from '../support/grpc.js';
import { FIRST_REVISION, type Revisions } from '../support/workload/revisions.js';
import type { SimClient } from './client.js';
import { Life } from './life.js';
import type { Scheduler } from './scheduler.js';

const PREFIX = '~undo/';
const KEYS = ['a', 'b', 'c', 'd'].map((name) => PREFIX + name);
const LONGEST_PAUSE_MS = 300;
const LONGEST_PAST = 30;
const TIMEOUT_MS = 1000;

export const isOfUndoer = (key: string): boolean => key.startsWith(PREFIX);

interface Run {
  readonly past: number;
  /** Later changes must stay. */
  readonly present: number;
  /** A revision after its last write, if it has succeeded. */
  end?: number;
}

/** Runs `undo` on a few keys, each call at any member, while somebody else writes and deletes them. */
export class Undoer {
  readonly #clients: () => readonly SimClient[];
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #cluster: Cluster;
  readonly #runs: Run[] = [];
  readonly #ended: Promise<unknown>;
  #written = 0;
  #isStopped = false;
  failure: unknown;

  constructor(clients: () => readonly SimClient[], dice: Dice, scheduler: Scheduler) {
    this.#clients = clients;
    this.#dice = dice;
    this.#scheduler = scheduler;
    const connection: Cluster['connection'] = {
      unary: (method, request) => this.#call(method, request),
      serverStream() {
        throw new CallError(GrpcCode.unimplemented, '');
      },
    };
    this.#cluster = new Cluster(
      connection,
      TIMEOUT_MS,
      new Life({ rate: 1, unixOriginMs: 0 }, scheduler),
    );
    this.#ended = Promise.all([
      this.#repeat(() => this.#scribble()),
      this.#repeat(() => this.#undo()),
    ]);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#ended;
  }

  /** `whole` must be complete. */
  checkAll(whole: Revisions): void {
    const seen = new Set<string>();
    for (let revision = FIRST_REVISION + 1; revision <= whole.last; revision++) {
      for (const { key, stored } of whole.at(revision)) {
        if (stored === undefined || !isOfUndoer(key)) continue;
        const replaced = whole.valueAt(key, revision - 1)?.modRevision ?? 0;
        const explains = ({ past, present }: Run) =>
          whole.valueAt(key, past)?.value === stored.value &&
          replaced <= present &&
          present < revision;
        assert.ok(
          !seen.has(stored.value) || this.#runs.some(explains),
          `revision ${revision} undoes too much`,
        );
        seen.add(stored.value);
      }
    }
    for (const { past, present, end } of this.#runs) {
      if (end === undefined) continue;
      const changes = Array.from({ length: end - present }, (_, at) =>
        whole.at(present + 1 + at),
      ).flat();
      for (const key of KEYS) {
        const wanted = whole.valueAt(key, past)?.value;
        if (wanted === undefined || changes.some((change) => change.key === key)) continue;
        assert.equal(
          whole.valueAt(key, end)?.value,
          wanted,
          `${key} is not back at revision ${end}`,
        );
      }
    }
  }

  readonly #call: SimClient['call'] = async (method, request) => {
    const client = this.#dice.pick(this.#clients());
    if (client === undefined) throw new CallError(GrpcCode.unavailable, 'no members');
    return client.call(method, request, { timeoutMs: TIMEOUT_MS }).catch((error: GrpcError) => {
      throw new CallError(error.code, error.details);
    });
  };

  #pause(): Promise<void> {
    return this.#scheduler.sleep(this.#dice.below(LONGEST_PAUSE_MS));
  }

  async #repeat(work: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      await this.#pause();
      await work().catch((error: unknown) => {
        if (!(error instanceof CallError)) this.failure ??= error;
      });
    }
  }

  async #scribble(): Promise<void> {
    const key = Buffer.from(this.#dice.pick(KEYS) ?? '');
    if (this.#dice.chance(25)) await this.#call(KV.methods.deleteRange, { key });
    else await this.#call(KV.methods.put, { key, value: Buffer.from(`${this.#written++}`) });
  }

  async #undo(): Promise<void> {
    const cluster = this.#cluster;
    const range = rangeOfPrefix(Buffer.from(PREFIX));
    const { revision: newest } = await cluster.head(range.key);
    const past = Math.max(FIRST_REVISION, newest - this.#dice.below(LONGEST_PAST));
    // Every second run has `--until`, as the lines of `history` do.
    const until = this.#runs.length % 2 === 1 ? Math.ceil((past + newest) / 2) : undefined;
    const run: Run = { past, present: until ?? newest };
    this.#runs.push(run);
    // So small a plan never reaches the disk.
    const options = { since: run.present, endedLeases: 'skip' } as const;
    const plan = new Plan(new PresentState(cluster, newest), options, new FileSpool(''));
    const start = new HistoryState(cluster, past);
    if (until === undefined) await plan.addWanted(keysIn(start, [range]), () => {});
    else {
      const end = new HistoryState(cluster, until);
      await plan.addWanted(changedKeys({ rangesIn: async () => [range] }, start, end), () => {});
      await plan.addUnwanted(newerKeys(start, end, [range], true), start);
    }
    await this.#pause();
    await applyPlan(plan, () => {});
    run.end = (await cluster.head(range.key)).revision;
  }
}
