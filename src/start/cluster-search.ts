import { WrongKeyError } from '../backup/index.js';
import { errorText } from '../base/errors.js';
import { formatId } from '../membership/index.js';
import { findUnusedRestores } from '../recovery/directory/neighbours.js';
import type { OwnBackup, SavedCluster } from '../server/options.js';
import { decodeRecord, RECORD_NAME } from '../server/services/witness/stored-record.js';
import { TimedRecords } from '../server/services/witness/timed-records.js';
import { changedSizeOf, initialClusterOf } from '../server/state/initial-cluster.js';
import type { Start } from './context.js';
import { NOTHING, type PeerFacts, type Surroundings } from './facts.js';
import { identify } from './identity.js';
import { findByUrls } from './join.js';
import {
  findUnadvertised,
  type KnownCluster,
  recallCluster,
  rememberCluster,
  withCalls,
  withMembers,
} from './known-cluster.js';
import { OwnBackupSearch } from './own-backup.js';
import { asksFirst, looksForCluster } from './plan.js';
import { readSavedCluster } from './saved-cluster.js';

type Named = Pick<PeerFacts, 'name' | 'peerUrls' | 'namedBy'>;

/**
 * For a member without data: looks for its cluster in the flags, incoming requests, the backup and
 * the witness.
 */
export class ClusterSearch {
  readonly #start: Start;
  readonly #backup: OwnBackupSearch;
  #known = NOTHING;
  #saved: SavedCluster | undefined;
  #remembered: KnownCluster | undefined;
  /**
   * Since we read the backup, every peer has answered and none has had a leader, so it is
   * unchanged.
   */
  #isBackupRead = false;

  constructor(start: Start) {
    this.#start = start;
    this.#backup = new OwnBackupSearch(start);
  }

  #learn(facts: Partial<Surroundings>): void {
    this.#known = { ...this.#known, ...facts };
  }

  async take(): Promise<Surroundings> {
    const start = this.#start;
    const { flags, progress } = start;
    if (looksForCluster(flags)) await this.#lookForCluster();
    if (this.#known.unadvertised) return this.#known;
    if (asksFirst(flags, this.#known)) {
      reportOrigin(progress.origin, start);
      if (!looksForCluster(flags)) return this.#known;
      let isQuiet = await this.#askAll();
      if (isQuiet && !this.#isBackupRead && this.#known.backup !== 'unreadable') {
        await this.#readBackup();
        isQuiet = await this.#askAll();
      }
      this.#isBackupRead = isQuiet && this.#known.backupProblem === '';
      if (isQuiet) this.#learn({ hasSeenBootstrap: true });
    } else {
      // They may have been asked while the backup could not be read.
      this.#learn({ peers: [] });
    }
    if (!flags.isExisting && flags.initialNames.length === 1) await this.#askWitness();
    return this.#known;
  }

  /**
   * The first call waits for incoming requests, and searches the backup and the directories around.
   * Later calls record new requests, and go on with a search of the backup that has not succeeded.
   */
  async #lookForCluster(): Promise<void> {
    const start = this.#start;
    const { options, peerAnswers, scope, logger } = start;
    const { listenForCallsMs = 0 } = options;
    const isFirst = this.#known === NOTHING;
    if (isFirst) {
      this.#remembered = await recallCluster(start);
      if (listenForCallsMs > 0) reportOrigin('', start);
      const endMs = scope.nowMs() + listenForCallsMs;
      this.#learn({ ...(await this.#backup.take()), unusedRestores: await this.#findRestores() });
      if (scope.nowMs() < endMs) await scope.sleep(endMs - scope.nowMs());
    } else if (this.#known.backup === 'unreadable') this.#learn(await this.#backup.take());
    const { calls = [] } = peerAnswers ?? {};
    await this.#remember(withCalls(this.#remembered, calls, options));
    const foreign = calls.find(
      ({ clusterId }) => clusterId !== initialClusterOf(options).clusterId,
    );
    if (isFirst && this.#remembered === undefined && foreign !== undefined) {
      const fields = {
        'remote-peer-urls': foreign.peerUrls,
        'cluster-id': formatId(foreign.clusterId),
      };
      logger.warn('another cluster dials this member, which begins a new one', fields);
    }
  }

  async #remember(cluster: KnownCluster | undefined): Promise<void> {
    if (cluster !== undefined && cluster !== this.#remembered) {
      await rememberCluster(cluster, this.#start);
      const fields = { 'cluster-id': formatId(cluster.clusterId), timeline: cluster.timeline };
      this.#start.logger.info('this address belongs to a cluster', fields);
    }
    this.#remembered = cluster;
    this.#learn({ unadvertised: cluster && findUnadvertised(cluster, this.#start.options) });
    this.#noteClusterIds();
  }

  #noteClusterIds(): void {
    const { cluster } = this.#backup;
    const savedId = cluster === undefined ? undefined : BigInt(`0x${cluster}`);
    const ids = [this.#remembered?.clusterId, savedId, this.#saved?.clusterId];
    this.#learn({ knownClusterIds: ids.filter((id) => id !== undefined) });
  }

  /**
   * Returns whether all members answer and none has had a leader. It returns at once when one is
   * found running.
   */
  async #askAll(): Promise<boolean> {
    const { options, queries } = this.#start;
    const { initialMembers } = options;
    const named = initialMembers
      .filter(({ name }) => name !== options.name)
      .map((member): Named => ({ ...member, namedBy: 'flags' }));
    const sources = { backup: this.#saved, 'data directory': this.#remembered };
    for (const namedBy of ['backup', 'data directory'] as const) {
      for (const member of sources[namedBy]?.members ?? []) {
        const known = await findByUrls([...initialMembers, ...named], member.peerUrls, queries);
        if (known === undefined) named.push({ ...member, namedBy });
      }
    }
    const peers = await new Promise<PeerFacts[]>((resolve) => {
      const asked = named.map(async (member) => {
        const peer = await this.#ask(member);
        if (peer.stage === 'running') resolve([peer]);
        return peer;
      });
      void Promise.all(asked).then(resolve);
    });
    this.#learn({ peers });
    const { clusterId } = peers.find(({ stage }) => stage === 'running') ?? {};
    // Store these addresses now. Once the cluster has removed this member, the backup no longer
    // leads to them.
    const unlisted = named.filter(({ namedBy }) => namedBy !== 'flags');
    if (clusterId !== undefined)
      await this.#remember(withMembers(this.#remembered, clusterId, unlisted));
    return peers.every(({ stage }) => stage !== 'running' && stage !== 'silent');
  }

  async #ask(member: Named): Promise<PeerFacts> {
    const { options, queries } = this.#start;
    const { clusterId } = initialClusterOf(options);
    let problem = '';
    for (const url of member.peerUrls) {
      try {
        const { relation, standing } = await identify(url, clusterId, queries);
        const { stage, origin, size } = standing;
        const answer = {
          ...member,
          stage,
          origin,
          clusterId: standing.clusterId,
          problem: '',
          onlyJoins: stage === 'blank' && !standing.founds,
        };
        if (relation !== 'other-cluster') {
          if (stage === 'running' || size === changedSizeOf(options)) return answer;
          // Their logs would begin with different members.
          problem = 'it was started with another --cluster-size: restart the one that is outdated';
          continue;
        }
        // A member that joined later cannot compute the cluster id from its flags, so accept any id
        // that we have learned.
        if (stage === 'running' && this.#known.knownClusterIds?.includes(standing.clusterId))
          return answer;
        if (stage === 'blank' && member.namedBy !== 'flags')
          return { ...answer, bootstrapsOther: standing.founds === true };
        problem = `its cluster, ${formatId(standing.clusterId)}, has another --initial-cluster or token`;
      } catch (error) {
        problem = errorText(error);
      }
    }
    return { ...member, stage: 'silent', origin: '', problem };
  }

  #findRestores(): Promise<string[]> {
    const { options, disk } = this.#start;
    const { dataDir, name, advertisePeerUrls: peerUrls, initialMembers } = options;
    const others = initialMembers.filter((member) => member.name !== name);
    const otherPeerUrls = others.flatMap((member) => member.peerUrls);
    return findUnusedRestores({ dataDir, name, peerUrls, otherPeerUrls, isRestored: false }, disk);
  }

  async #readBackup(): Promise<void> {
    const start = this.#start;
    const { restorer, backup, layout, logger } = start;
    const allowsEmpty = (await restorer?.allowsEmpty()) ?? true;
    let saved = allowsEmpty ? undefined : await restorer?.savedCluster?.(layout.scratchDirectory);
    const { cluster } = this.#backup;
    let own: OwnBackup | undefined;
    try {
      own = await this.#backup.readData();
    } catch (error) {
      return this.#learn({ backupProblem: errorText(error) });
    }
    if (saved === undefined && backup !== undefined && cluster !== undefined) {
      try {
        saved = await readSavedCluster(backup, cluster, layout.scratchDirectory, start);
      } catch (error) {
        if (!(error instanceof WrongKeyError))
          return this.#learn({ backupProblem: errorText(error) });
        logger.warn('cannot read which members the backup names', { error: errorText(error) });
        saved = this.#saved;
      }
    }
    // The backup has grown, so the state that we prepared from it is outdated. Withdraw it.
    if (saved?.newestFile !== this.#saved?.newestFile) reportOrigin('', start);
    this.#saved = saved;
    this.#noteClusterIds();
    const savedWrites =
      own && (!allowsEmpty && (await restorer?.covers?.(own)) ? 'restored' : 'lost');
    const snapshotUrl = await restorer?.snapshotUrl?.();
    this.#learn({ allowsEmpty, backupProblem: '', savedWrites, snapshotUrl });
  }

  /** If the witness is unavailable, its last answer stays valid. */
  async #askWitness(): Promise<void> {
    const { witness, options, logger, scope } = this.#start;
    if (witness === undefined) return;
    const { memberId } = initialClusterOf(options);
    try {
      const found = await new TimedRecords(witness.records, scope).read(RECORD_NAME);
      const listed = (found && decodeRecord(found.bytes))?.members ?? [];
      const others = listed.filter((id) => id !== memberId).map(formatId);
      // If the record lists only this member, it was running alone, and its partner may still
      // exist.
      const partner = listed.map((id) => `the partner of ${formatId(id)}`);
      this.#learn({ witnessed: others.length > 0 ? others : partner });
    } catch (error) {
      if (this.#start.progress.waits > 0) return;
      logger.warn('cannot read which members the witness lists', { error: errorText(error) });
    }
  }
}

/**
 * Sets what this member answers to the others: that it has no data, and which state it has
 * prepared.
 */
export function reportOrigin(
  origin: string,
  { options, flags, progress, peerAnswers }: Start,
): void {
  progress.origin = origin;
  const stage = origin === '' ? 'blank' : 'prepared';
  peerAnswers?.report({
    clusterId: initialClusterOf(options).clusterId,
    stage,
    origin,
    size: changedSizeOf(options),
    founds: !flags.isExisting,
  });
}
