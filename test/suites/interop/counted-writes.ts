import assert from 'node:assert/strict';
import { isOpenOutcome, type Writable } from '../../support/ledger.js';

const INTERVAL_MS = 20;
/** Of one member. More than it collects until a request times out, so the bound holds only a member that hangs. */
const MAX_WAITING = 500;

interface Put {
  readonly key: string;
  readonly member: Writable;
  revision?: number;
  error?: unknown;
}

/**
 * Puts at every member, at a fixed pace. A put does not wait for the one before, so some are under way at any fault, and it
 * waits for the server's own timeout. Each has its own key, so the key's version counts how often it was applied.
 */
export class CountedWrites {
  readonly #prefix: string;
  readonly #puts: Put[] = [];
  readonly #waiting = new Map<Writable, Set<Promise<void>>>();
  readonly #timer: NodeJS.Timeout;

  /** Starts at once. */
  constructor(prefix: string, members: readonly Writable[]) {
    this.#prefix = prefix;
    for (const member of members) this.#waiting.set(member, new Set());
    this.#timer = setInterval(() => this.#sendToAll(), INTERVAL_MS);
  }

  get sentCount(): number {
    return this.#puts.length;
  }

  get acknowledgedCount(): number {
    return this.#puts.filter(isAcknowledged).length;
  }

  /** Leaves out the first `skipped` puts of all members. */
  acknowledgedAt(member: Writable, skipped: number): number {
    return this.#puts.slice(skipped).filter((put) => put.member === member && isAcknowledged(put))
      .length;
  }

  errorsAt(member: Writable): string[] {
    return this.#puts.flatMap((put) =>
      put.member === member && put.error ? [String(put.error)] : [],
    );
  }

  /** Resolves when every put has its answer or its error. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all([...this.#waiting.values()].flatMap((calls) => [...calls]));
  }

  /** The member has applied each acknowledged put once, at the revision of its answer, and each other put once at most. */
  async verify({ name, client }: Writable): Promise<void> {
    const { kvs } = await client.range(this.#prefix);
    const stored = new Map(kvs.map((kv) => [kv.key.toString(), kv]));
    for (const { key, revision, error } of this.#puts) {
      if (error && !isOpenOutcome(error)) throw error;
      const { version = 0, modRevision } = stored.get(key) ?? {};
      assert.ok(version <= 1, `${name} has applied ${key} ${version} times`);
      if (revision === undefined) continue;
      assert.equal(version, 1, `${name} lacks ${key}, which was acknowledged`);
      assert.equal(modRevision, revision, `the revision of ${key} on ${name}`);
    }
  }

  #sendToAll(): void {
    for (const [member, calls] of this.#waiting) {
      if (calls.size >= MAX_WAITING) continue;
      const call: Promise<void> = this.#send(member).then(() => void calls.delete(call));
      calls.add(call);
    }
  }

  async #send(member: Writable): Promise<void> {
    const put: Put = { key: `${this.#prefix}${member.name}/${this.#puts.length}`, member };
    this.#puts.push(put);
    try {
      put.revision = await member.client.put(put.key, 'once');
    } catch (error) {
      put.error = error;
    }
  }
}

const isAcknowledged = ({ revision }: Put): boolean => revision !== undefined;
