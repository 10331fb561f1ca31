import type { LookupAddress } from 'node:dns';
import type { Clock } from '../base/clock.js';
import type { Resolve } from '../base/go/net.js';

/** If the system takes longer than this to resolve a name, the last known addresses are used. */
const PATIENCE_MS = 500;

export interface NameLookupDependencies {
  readonly clock: Clock;
  /** Asks the system for all addresses of a name. */
  readonly resolve: Resolve;
}

/**
 * Finds the addresses of members for new connections. The system looks up only two names at a time, and a lookup cannot be
 * cancelled. If a site is lost together with its name server, repeated attempts to connect with it would keep the names of the
 * others waiting. So there is one query per name at a time, and the last known addresses are used while it hangs or if it
 * fails.
 */
export class NameLookup {
  readonly #clock: Clock;
  readonly #resolve: Resolve;
  readonly #known = new Map<string, readonly LookupAddress[]>();
  readonly #pending = new Map<string, Promise<readonly LookupAddress[]>>();

  constructor({ clock, resolve }: NameLookupDependencies) {
    this.#clock = clock;
    this.#resolve = resolve;
  }

  readonly resolve: Resolve = async (name, family) => {
    const key = `${name} ${family}`;
    const query = this.#pending.get(key) ?? this.#ask(key, name, family);
    const known = this.#known.get(key);
    if (known === undefined) return await query;
    let cancel = (): void => {};
    const patience = new Promise<readonly LookupAddress[]>((resolve) => {
      cancel = this.#clock.setTimeout(() => resolve(known), PATIENCE_MS);
    });
    try {
      return await Promise.race([query.catch(() => known), patience]);
    } finally {
      cancel();
    }
  };

  #ask(key: string, name: string, family: number): Promise<readonly LookupAddress[]> {
    const query = this.#resolve(name, family)
      .then((addresses) => {
        this.#known.set(key, addresses);
        return addresses;
      })
      .finally(() => this.#pending.delete(key));
    this.#pending.set(key, query);
    return query;
  }
}
