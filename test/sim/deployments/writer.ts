import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import type { Site } from './site.js';

const PAUSE_MS = [1000, 4000] as const;

export interface Write {
  readonly key: string;
  /** Its entry has no later term and index. */
  readonly term: number;
  readonly index: number;
}

export function hasKey({ server }: SimMachine, key: string): boolean {
  return server?.store.isReadable === true && server.store.range({ start: key, end: '' }).count > 0;
}

/**
 * Writes at every machine all the time, as an API server beside each would. A member that acknowledges
 * a write must have all earlier ones, so neither an empty store nor a second cluster serves unnoticed.
 */
export class Writer {
  /** Without those whose loss the operator has accepted. */
  owed: readonly Write[] = [];
  /** Whether the manual says that nothing can keep this member from serving without those writes. */
  isExcused: (machine: SimMachine) => boolean = () => false;
  /** Called before a member's keys are checked. */
  onServing: (machine: SimMachine) => void = () => {};
  failure: Error | undefined;
  readonly #site: Site;
  #count = 0;

  constructor(site: Site) {
    this.#site = site;
    for (const machine of site.machines) void this.#visit(machine);
  }

  /** Those that stay are in every later log. */
  keepOnly(isKept: (write: Write) => boolean): void {
    this.owed = this.owed.filter(isKept).map(({ key }) => ({ key, term: 0, index: 0 }));
  }

  /** Whether the member has acknowledged a write, and has all earlier ones. */
  async write(machine: SimMachine): Promise<boolean> {
    const { server, service, life } = machine;
    if (server === undefined || service === undefined) return false;
    const key = `ledger/${this.#count++};`;
    const before = new Set(this.owed.map((write) => write.key));
    const client = new SimClient(machine, this.#site.scheduler);
    const answer = await client
      .call(KV.methods.put, { key: Buffer.from(key) })
      .catch(() => undefined);
    if (answer === undefined || machine.server !== server || !server.store.isReadable) return false;
    this.onServing(machine);
    const lost = this.owed.filter((write) => before.has(write.key) && !hasKey(machine, write.key));
    if (lost.length === 0)
      this.owed = [...this.owed, { key, term: server.term, index: server.appliedIndex }];
    else if (!this.isExcused(machine)) {
      const lack = `${lost.length} of ${before.size} acknowledged writes, first ${lost[0]?.key}`;
      this.failure ??= new Error(`${life} has acknowledged a write, but lacks ${lack}`);
    }
    return lost.length === 0;
  }

  async #visit(machine: SimMachine): Promise<void> {
    const { scheduler, dice } = this.#site;
    for (;;) {
      await scheduler.sleep(dice.between(...PAUSE_MS));
      await this.write(machine);
    }
  }
}
