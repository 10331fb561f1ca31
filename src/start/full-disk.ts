import { causesOf, errorText, isNoSpace, isOverDiskQuota } from '../base/errors.js';
import { layoutOf } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import type { Scope } from '../base/scope.js';
import type { Member } from '../membership/index.js';
import { type KvorumServer, OUT_OF_SERVICE } from '../server/index.js';
import type { ServerOptions } from '../server/options.js';
import type { Disk } from '../storage/disk.js';
import { freeSpaceIn } from '../storage/free-bytes.js';
import type { Work } from '../storage/space-budget.js';

const CHECK_MS = 250;
/** A little free space may be enough for a start. It is tried as often as a supervisor would. */
const RETRY_MS = 5000;

/**
 * A member that has not seen its disk fill in time, or starts on a full one, cannot keep its data open. If it has
 * peers, it is out of service until there is space, and then starts again. A single member ends, as etcd does.
 */
export class FullDisk {
  readonly #disk: Disk;
  readonly #logger: Logger;
  #options: ServerOptions | undefined;
  /** As of the last run in this process. */
  #members: readonly Member[] | undefined;
  #hadNoAuth = false;
  /** The free space does not show the quota of a user, so only another start can find out whether it allows more. */
  #isQuotaHidden = false;

  constructor(dependencies: { readonly disk: Disk; readonly logger: Logger }) {
    this.#disk = dependencies.disk;
    this.#logger = dependencies.logger;
  }

  /** Whether authentication was off in the last run in this process. Closed data does not say. */
  get hadNoAuth(): boolean {
    return this.#hadNoAuth;
  }

  /** The members at the end of the last run in this process; undefined if there was none. */
  get lastMembers(): readonly Member[] | undefined {
    return this.#members;
  }

  /** The names in `--initial-cluster`. */
  get initialNames(): string[] {
    return this.#options?.initialMembers.map(({ name }) => name) ?? [];
  }

  /** Opens the member, and notes where its data is and whether it has peers. */
  async open<Server extends KvorumServer>(
    options: ServerOptions,
    open: () => Promise<Server>,
  ): Promise<Server> {
    this.#options = options;
    const server = await open();
    void server.stopped.then(() => {
      this.#members = server.cluster.members();
      this.#hadNoAuth = !server.auth.isEnabled;
    });
    return server;
  }

  /** Whether waiting can help. It cannot if inodes have run out, or the member has no data yet. */
  async isCauseOf(failure: unknown): Promise<boolean> {
    if (this.#options === undefined || !causesOf(failure).some(isNoSpace)) return false;
    const { dataDir, initialMembers, initialClusterState } = this.#options;
    const byFlags = initialClusterState === 'existing' ? Infinity : initialMembers.length;
    if ((this.#members?.length ?? byFlags) < 2) return false;
    const { backendPath } = layoutOf(dataDir);
    if (!(await this.#disk.exists(backendPath))) return false;
    const hasSpace = await this.#hasSpace('rewrite');
    if (hasSpace && !causesOf(failure).some(isOverDiskQuota)) return false;
    this.#isQuotaHidden = hasSpace;
    const fields = { 'data-dir': dataDir, error: errorText(failure) };
    this.#logger.error(`${OUT_OF_SERVICE}: free space or enlarge the volume`, fields);
    return true;
  }

  /** Resolves when another start is worth trying. Rejects when the scope closes. */
  async wait(scope: Scope): Promise<void> {
    if (this.#isQuotaHidden) return await scope.sleep(RETRY_MS);
    for (let waitedMs = CHECK_MS; ; waitedMs += CHECK_MS) {
      await scope.sleep(CHECK_MS);
      if (await this.#hasSpace(waitedMs < RETRY_MS ? 'rewrite' : 'alarm')) return;
    }
  }

  async #hasSpace(work: Work): Promise<boolean> {
    const { dataDir = '', walDir } = this.#options ?? {};
    const freeSpaces = [dataDir, walDir || dataDir].map((path) =>
      freeSpaceIn(this.#disk, path, work),
    );
    return Math.min(...(await Promise.all(freeSpaces))) > 0;
  }
}
