import type { LookupAddress, LookupOptions } from 'node:dns';
import type { LookupFunction } from 'node:net';
import type { Clock } from '../base/clock.js';

/** If the system takes longer than this to resolve a name, the last known addresses are used. */
const PATIENCE_MS = 500;

export type ResolveName = (name: string, options: LookupOptions) => Promise<LookupAddress[]>;

export interface NameLookupDependencies {
  readonly clock: Clock;
  /** Asks the system for all addresses of a name. */
  readonly resolve: ResolveName;
}

/**
 * Finds the addresses of members for new connections. The system looks up only two names at a time, and a lookup cannot be
 * cancelled. If a site is lost together with its name server, repeated attempts to connect with it would keep the names of the
 * others waiting. So there is one query per name at a time, and the last known addresses are used while it hangs or if it
 * fails.
 */
export class NameLookup {
  readonly #clock: Clock;
  readonly #resolve: ResolveName;
  readonly #known = new Map<string, LookupAddress[]>();
  readonly #pending = new Map<string, Promise<LookupAddress[]>>();

  constructor({ clock, resolve }: NameLookupDependencies) {
    this.#clock = clock;
    this.#resolve = resolve;
  }

  /** For the option `lookup` of a socket. */
  readonly lookup: LookupFunction = (name, options, callback) => {
    this.#addressesOf(name, options).then(
      (addresses) => {
        const [first] = addresses;
        if (options.all === true) callback(null, addresses);
        else callback(null, first?.address ?? '', first?.family);
      },
      (error: NodeJS.ErrnoException) => callback(error, []),
    );
  };

  async #addressesOf(name: string, options: LookupOptions): Promise<LookupAddress[]> {
    const key = `${name} ${options.family ?? 0}`;
    const query = this.#pending.get(key) ?? this.#ask(key, name, options);
    const known = this.#known.get(key);
    if (known === undefined) return await query;
    let cancel = (): void => {};
    const patience = new Promise<LookupAddress[]>((resolve) => {
      cancel = this.#clock.setTimeout(() => resolve(known), PATIENCE_MS);
    });
    try {
      return await Promise.race([query.catch(() => known), patience]);
    } finally {
      cancel();
    }
  }

  #ask(key: string, name: string, options: LookupOptions): Promise<LookupAddress[]> {
    const query = this.#resolve(name, options)
      .then((addresses) => {
        this.#known.set(key, addresses);
        return addresses;
      })
      .finally(() => this.#pending.delete(key));
    this.#pending.set(key, query);
    return query;
  }
}
