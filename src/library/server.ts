import { backgroundClock, systemClock } from '../base/clock.js';
import { type FlagSettings, reachable } from '../config/index.js';
import type { RunningServer } from '../embed/index.js';
import { stayAwake } from './awake.js';
import { type OpenLog, openLog } from './log.js';
import { checkOptions, type WithSizes } from './options.js';
import { FREE_URL, type LogLevel, settingsOf } from './settings.js';
import { makeTemporaryDirectory, removeTemporaryDirectory } from './temporary-directory.js';

export interface ServerOptions {
  /** Port for clients on 127.0.0.1. Default: a free port. */
  readonly port?: number | undefined;
  /**
   * A directory for data that should be kept; it is created if necessary. With this option, the server waits
   * for the disk before it acknowledges a write, and keeps the process alive until {@link Server.stop}.
   *
   * Default: a temporary directory, which is deleted with the server.
   */
  readonly dataDir?: string | undefined;
  /** Log lines of at least this level go to standard error. Default: no log. */
  readonly log?: LogLevel | undefined;
  /** Flags of the `etcd` command by name: `{ 'auto-compaction-retention': '1h' }`. */
  readonly flags?: FlagSettings | undefined;
}

/** A server that runs in this process. With `await using`, it stops at the end of the block. */
export interface Server {
  /** URL for clients, for example `http://127.0.0.1:41233`. */
  readonly url: string;
  /**
   * Empties the store for the next test: deletes keys, leases, users, roles and alarms, and disables
   * authentication.
   *
   * Clients stay connected, and open watches receive the deletions. Revisions continue to increase, because
   * clients may rely on that. The history is compacted, so reads at older revisions fail. A test that needs
   * revision 1 must start its own server.
   */
  reset(): Promise<void>;
  /** Stops the server and deletes its temporary directory. Repeated calls have no effect. */
  stop(): Promise<void>;
  /**
   * Resolves when the server has stopped; rejects if it stopped because of an error, for example a full disk.
   */
  readonly stopped: Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

const OPTION_NAMES: readonly (keyof ServerOptions)[] = ['port', 'dataDir', 'log', 'flags'];

/** `startServer(options)`: see index.ts. */
export function startWithOptions(options: WithSizes<ServerOptions>): Promise<Server> {
  return stayAwake(async () => {
    checkOptions('startServer', options, OPTION_NAMES);
    const { port = 0, flags, log } = options;
    const dataDir = options.dataDir ?? flags?.['data-dir'];
    if (dataDir === '') throw new Error('dataDir must not be empty');
    const directory = dataDir === undefined ? makeTemporaryDirectory() : undefined;
    const url = `http://127.0.0.1:${port}`;
    let opened: OpenLog | undefined;
    const cleanUp = async (): Promise<void> => {
      await opened?.close();
      if (directory !== undefined) await removeTemporaryDirectory(directory);
    };
    try {
      const defaults = {
        name: 'kvorum',
        'data-dir': dataDir ?? directory,
        'listen-client-urls': url,
        'listen-peer-urls': FREE_URL,
        'unsafe-no-fsync': directory !== undefined,
      };
      const settings = await settingsOf(defaults, { flags, log });
      opened = await openLog(settings);
      const isBackground = directory !== undefined;
      const embed = await import('../embed/index.js');
      const member = await embed.startServer(settings.config, {
        logger: opened.logger,
        writeAudit: opened.writeAudit,
        clock: isBackground ? backgroundClock : systemClock,
        isBackground,
        settle: settings.settle,
      });
      return new EmbeddedServer(member, cleanUp);
    } catch (error) {
      await cleanUp();
      throw error;
    }
  });
}

class EmbeddedServer implements Server {
  readonly url: string;
  readonly stopped: Promise<void>;
  readonly #member: RunningServer;
  readonly #cleanUp: () => Promise<void>;
  #stopping: Promise<void> | undefined;

  constructor(member: RunningServer, cleanUp: () => Promise<void>) {
    this.url = reachable(member.clientUrls[0] ?? '');
    this.stopped = member.stopped;
    this.#member = member;
    this.#cleanUp = cleanUp;
  }

  reset(): Promise<void> {
    return stayAwake(() => this.#member.empty());
  }

  stop(): Promise<void> {
    this.#stopping ??= stayAwake(async () => {
      await this.#member.stop();
      await this.#cleanUp();
    });
    return this.#stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
