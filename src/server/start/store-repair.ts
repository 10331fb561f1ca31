import { join } from 'node:path';
import { sleep } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { backendFolder } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import {
  ClusterQueries,
  fetchState,
  PeerRequestError,
  STATE_REFUSAL,
  type StateOffer,
  type StateRequest,
} from '../../peer/index.js';
import { NO_NODE } from '../../raft/index.js';
import { assertNotInUse, Backend, Bucket, DATA_FORMAT } from '../../storage/backend/index.js';
import { type Disk, promised } from '../../storage/disk.js';
import { Snapshotter } from '../../storage/snap/index.js';
import {
  type LogContent,
  newestSnapshotEntry,
  openWal,
  readLog,
  startingSnapshot,
  type WalSnapshot,
  walExists,
} from '../../storage/wal/index.js';
import type { ServerDependencies, ServerOptions } from '../options.js';
import { IncomingSnapshots, StagingFolder } from '../snapshots/index.js';
import { parseConfState } from '../state/conf-state.js';
import { replaceAdvice, restoreAdvice } from './advice.js';
import type { MemberFolders } from './data-directory.js';
import { DataDirectoryError } from './directory/errors.js';
import { decodeMetadata } from './directory/log-metadata.js';
import { isOnlyMember, knownPeerUrls } from './known-peers.js';

const QUERY_TIMEOUT_MS = 2000;
/** The pause after a round in which no member has sent its state doubles up to the longest. */
const FIRST_PAUSE_MS = 250;
const LONGEST_PAUSE_MS = 10_000;
/** Answers that the same member would give again. */
const FINAL_STATUSES: readonly (number | undefined)[] = [
  404,
  STATE_REFUSAL.removed,
  STATE_REFUSAL.otherCluster,
];

export type StoreRepairDependencies = ServerDependencies & { readonly disk: Disk };

/**
 * Replaces a damaged or missing backend while the member is closed. Its log and vote stay, so it keeps its
 * id and all that it has acknowledged.
 *
 * 1. If the log still begins with the first entry, the backend is set aside and built again from it.
 * 2. Otherwise another member sends its state, which is verified and staged like a leader's snapshot. What a
 *    member has applied is committed, so any one will do that has reached the start of this log.
 * 3. If the log lacks the state's last entry, it is told of the state as of a leader's snapshot.
 * 4. The damaged backend is set aside, in place of the one before, and the new one takes its place.
 *
 * After a crash at any step the next start finds damage again, or a whole member.
 */
export class StoreRepair {
  readonly #options: ServerOptions;
  readonly #folders: MemberFolders;
  readonly #dependencies: StoreRepairDependencies;
  readonly #logger: Logger;
  readonly #path: string;
  readonly #staging: StagingFolder;
  readonly #snapshotter: Snapshotter;

  constructor(
    options: ServerOptions,
    folders: MemberFolders,
    dependencies: StoreRepairDependencies,
  ) {
    const { disk, clock } = dependencies;
    const logger = dependencies.logger.child('server/repair');
    this.#options = options;
    this.#folders = folders;
    this.#dependencies = dependencies;
    this.#logger = logger;
    this.#path = backendFolder(options.dataDir);
    this.#staging = new StagingFolder(join(options.dataDir, 'member'), disk);
    this.#snapshotter = new Snapshotter(
      { directory: folders.snapFolder, maxSnapshots: options.maxSnapshots },
      { disk, clock, logger },
    );
  }

  /**
   * Waits as long as the other members are away.
   * @throws DataDirectoryError if there is nobody who could help; the log's errors
   */
  async run(damage: Error): Promise<void> {
    const { disk, clock, repairs } = this.#dependencies;
    const { walFolder } = this.#folders;
    await assertNotInUse(this.#path, disk);
    if (!(await walExists(disk, walFolder))) throw this.#refusal(damage, true, false);
    const startMs = clock.nowMs();
    if (repairs !== undefined) repairs.isUnderWay = true;
    let source = 'its own log';
    if ((await startingSnapshot(disk, walFolder, 0)).index === 0) await this.#setAside();
    else source = await this.#fromOthers(damage);
    this.#logger.warn('repaired the store', {
      damage: damage.message,
      source,
      'damaged-files': damagedFolder(this.#path),
      'took-ms': Math.round(clock.nowMs() - startMs),
    });
    if (repairs !== undefined) repairs.completed++;
  }

  /** Returns the URL of the member that has helped. */
  async #fromOthers(damage: Error): Promise<string> {
    const { disk, repairs } = this.#dependencies;
    const start = await newestSnapshotEntry(disk, this.#folders.walFolder);
    const log = await readLog(disk, this.#folders.walFolder, start);
    const ids = decodeMetadata(log.metadata);
    // Former members may live on with the same cluster id, and with another history.
    if (isOnlyMember(ids.memberId, start, log)) throw this.#refusal(damage, false);
    const urls = await knownPeerUrls(this.#options, { ...log, ...ids }, this.#snapshotter);
    if (urls.length === 0 || this.#options.forceNewCluster) throw this.#refusal(damage, false);
    this.#logger.error('the store is damaged; fetching the state of another member', {
      damage: damage.message,
      'peer-urls': urls,
    });
    const queries = new ClusterQueries({ timeoutMs: QUERY_TIMEOUT_MS }, this.#dependencies);
    const close = (): void => queries.close();
    repairs?.signal.addEventListener('abort', close);
    try {
      const request = { ...ids, minIndex: Math.max(start.index, 1), dataFormat: DATA_FORMAT };
      const staged = await this.#stageFromAny(queries, urls, request);
      if (staged === undefined) throw this.#refusal(damage, true);
      await this.#fitLog(staged.offer, start, log);
      await this.#setAside();
      await disk.rename(this.#staging.finishedPath(staged.offer.index), this.#path);
      await disk.syncDirectory(join(this.#path, '..'));
      return staged.url;
    } finally {
      repairs?.signal.removeEventListener('abort', close);
      close();
    }
  }

  /** Undefined if all have refused for good. */
  async #stageFromAny(
    queries: ClusterQueries,
    known: readonly string[],
    request: StateRequest,
  ): Promise<{ url: string; offer: StateOffer } | undefined> {
    const { clock, repairs } = this.#dependencies;
    const urls = new Set(known);
    for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
      const errors: Record<string, string> = {};
      let hasHope = false;
      // The loop also reaches the URLs that are added meanwhile.
      for (const url of urls) {
        repairs?.signal.throwIfAborted();
        try {
          // This also keeps a member that hangs from taking the long time limit of an offer.
          const { clusterId, members } = await queries.members(url);
          for (const { id, peerUrls } of clusterId === request.clusterId ? members : []) {
            if (id !== request.memberId) for (const other of peerUrls) urls.add(other);
          }
          return { url, offer: await this.#stage(queries, url, request) };
        } catch (error) {
          const status = error instanceof PeerRequestError ? error.status : undefined;
          if (status === STATE_REFUSAL.removed) return undefined;
          hasHope ||= !FINAL_STATUSES.includes(status);
          errors[url] = errorText(error);
        }
      }
      this.#logger.warn('no member has sent its state', { errors });
      if (!hasHope) return undefined;
      for (let left = pauseMs; left > 0 && !repairs?.signal.aborted; left -= FIRST_PAUSE_MS) {
        await sleep(clock, FIRST_PAUSE_MS);
      }
    }
  }

  async #stage(queries: ClusterQueries, url: string, request: StateRequest): Promise<StateOffer> {
    const { disk, clock } = this.#dependencies;
    const staging = this.#staging;
    // They may take the space that is needed.
    await disk.removeTree(damagedFolder(this.#path));
    await staging.removeParts();
    await staging.clean();
    const { offer, pieces } = await fetchState(queries, url, request);
    const incoming = new IncomingSnapshots(this.#folders, {
      ...{ staging, disk, clock, logger: this.#logger },
      driver: { awaitsSnapshot: () => false },
    });
    await incoming.save({ ...offer, confState: parseConfState(offer.confState) }, pieces);
    // Its files may be whole and still lack records; two such members would keep mending each other.
    const path = staging.finishedPath(offer.index);
    const staged = await Backend.open({ path }, { disk, clock, logger: this.#logger });
    await staged.visitAll(Bucket.key, () => {}).finally(() => staged.close());
    return offer;
  }

  /** As Raft does with a leader's snapshot: entries that do not lead to a committed one were never committed. */
  async #fitLog(offer: StateOffer, start: WalSnapshot, { entries }: LogContent): Promise<void> {
    const { index, term } = offer;
    if ((index === start.index ? start : entries[index - start.index - 1])?.term === term) return;
    const { disk, clock } = this.#dependencies;
    const confState = parseConfState(offer.confState);
    const { walSegmentBytes } = this.#options;
    const { wal, hardState } = await openWal(
      {
        directory: this.#folders.walFolder,
        ...(walSegmentBytes && { segmentSizeBytes: walSegmentBytes }),
      },
      { disk, clock, logger: this.#logger },
      start,
    );
    try {
      await this.#snapshotter.save({ index, term, confState, data: offer.v2Store });
      await promised((done) => wal.saveSnapshot({ index, term, confState }, done));
      const vote = term > hardState.term ? { term, vote: NO_NODE } : hardState;
      await promised((done) => wal.append({ ...vote, commit: index }, [], done));
      await promised((done) => wal.sync(done));
    } finally {
      await wal.close();
    }
  }

  async #setAside(): Promise<void> {
    const { disk } = this.#dependencies;
    if (!(await disk.exists(this.#path))) return;
    await disk.removeTree(damagedFolder(this.#path));
    await disk.rename(this.#path, damagedFolder(this.#path));
    await disk.syncDirectory(join(this.#path, '..'));
  }

  #refusal(damage: Error, mayHaveOthers: boolean, hasLog = true): DataDirectoryError {
    const situation = { hasLog, unixMs: this.#dependencies.clock.unixMs() };
    const advice = [restoreAdvice(this.#options, situation)];
    if (mayHaveOthers) advice.unshift(replaceAdvice(this.#options, situation));
    return new DataDirectoryError([damage.message, ...advice].join('; '), { cause: damage });
  }
}

const damagedFolder = (backendPath: string): string => `${backendPath}.damaged`;
