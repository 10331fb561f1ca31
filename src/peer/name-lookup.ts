import type { LookupAddress } from 'node:dns';
import type { Clock } from '../base/clock.js';
import type { Resolve } from '../base/go/net.js';
import { type Logger, silentLogger } from '../base/logger.js';

/** If the system takes longer than this to resolve a name, the last known addresses are used. */
const PATIENCE_MS = 500;
/** Warn of a slow lookup at about the time when a dial times out, because the dial's error does not mention DNS. */
const WARN_AFTER_MS = 2000;

export interface NameLookupDependencies {
  readonly clock: Clock;
  readonly logger?: Pick<Logger, 'warn'>;
  /** Asks the system for all addresses of a name. */
  readonly resolve: Resolve;
}

/**
 * Finds the addresses of members for new connections. The system looks up only a few names at a time, and a lookup cannot be
 * cancelled. If a site is lost together with its name server, repeated attempts to connect with it would keep the names of the
 * others waiting. So there is one query per name at a time, and the last known addresses are used while it hangs or if it
 * fails.
 */
export class NameLookup {
  readonly #clock: Clock;
  readonly #logger: Pick<Logger, 'warn'>;
  readonly #resolve: Resolve;
  /** Names whose last lookup was slow. They have been reported. */
  readonly #slow = new Set<string>();
  readonly #known = new Map<string, readonly LookupAddress[]>();
  readonly #pending = new Map<string, Promise<readonly LookupAddress[]>>();

  constructor({ clock, logger = silentLogger, resolve }: NameLookupDependencies) {
    this.#logger = logger;
    this.#clock = clock;
    this.#resolve = resolve;
  }

  readonly resolve: Resolve = async (name, family) => {
    const key = `${name} ${family}`;
    const query = this.#pending.get(key) ?? this.#ask(key, name, family);
    const known = this.#known.get(key);
    if (known === undefined) return await query;
    const { promise: patience, resolve } = Promise.withResolvers<readonly LookupAddress[]>();
    const cancel = this.#clock.setTimeout(() => resolve(known), PATIENCE_MS);
    return await Promise.race([query.catch(() => known), patience]).finally(cancel);
  };

  #ask(key: string, name: string, family: number): Promise<readonly LookupAddress[]> {
    const wasSlow = this.#slow.delete(name);
    const cancelWarning = this.#clock.setTimeout(() => {
      this.#slow.add(name);
      if (!wasSlow) this.#logger.warn('DNS does not answer for the name of a peer', { host: name });
    }, WARN_AFTER_MS);
    const query = this.#resolve(name, family)
      .then((addresses) => {
        this.#known.set(key, addresses);
        return addresses;
      })
      .finally(() => {
        cancelWarning();
        this.#pending.delete(key);
      });
    this.#pending.set(key, query);
    return query;
  }
}
