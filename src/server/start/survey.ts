import { listPieces, readCatalog, WrongKeyError } from '../../backup/index.js';
import { errorText } from '../../base/errors.js';
import { formatId } from '../../membership/index.js';
import type { InitialMember, SavedCluster } from '../options.js';
import { decodeRecord, RECORD_NAME } from '../witness/stored-record.js';
import { TimedRecords } from '../witness/timed-records.js';
import type { Start } from './context.js';
import { changedSizeOf, foundingOf } from './directory/founding.js';
import type { PeerFacts, Surroundings } from './facts.js';
import { findClusterWithout } from './former-member.js';
import { hasTakenOver, identify, type OwnData } from './identity.js';
import type { Inspected } from './inspect.js';
import { findByUrls } from './join.js';
import {
  type KnownCluster,
  recallCluster,
  rememberCluster,
  withCalls,
  withMembers,
} from './known-cluster.js';
import { askAboutMove, askForOriginal, checkInPlace, finderOf } from './new-addresses.js';
import {
  asksFirst,
  isBeyondSize,
  isOrderedToForce,
  looksForCluster,
  mayReplaceItself,
} from './plan.js';
import { findSavedCluster, readSavedCluster } from './saved-cluster.js';

/** A member does not depend on its backup, so one that hangs holds up a founding only so long. */
const BACKUP_TIMEOUT_MS = 3000;
/** After so long, the search among other clusters there begins no further download. */
const SEARCH_TIMEOUT_MS = 60_000;

const NOTHING: Surroundings = {
  peers: [],
  backup: 'none',
  backupProblem: '',
  allowsEmpty: true,
  witnessed: [],
  isReplaceable: false,
  clusterWithout: '',
  hasSeenFounding: false,
};

type Named = Pick<PeerFacts, 'name' | 'peerUrls' | 'namedBy'>;

/** Asks peers, backup and witness, as far as the plan for a folder can depend on them. */
export class Survey {
  readonly #folder: Inspected;
  readonly #start: Start;
  #known = NOTHING;
  #saved: SavedCluster | undefined;
  /** The id under which `--backup-url` has this member's cluster; '' if it has not. */
  #savedId = '';
  #remembered: KnownCluster | undefined;
  /** Nobody who could write to the backup has been out of sight since it was read. */
  #isBackupRead = false;

  constructor(folder: Inspected, start: Start) {
    this.#folder = folder;
    this.#start = start;
  }

  async take(): Promise<Surroundings> {
    const folder = this.#folder;
    const { flags, progress } = this.#start;
    if (folder.kind === 'whole' && flags.isNumbered) {
      // An older cluster does not gain this data by writing on.
      if (this.#known.clusterWithout === '')
        this.#learn({ clusterWithout: await this.#askIfLeft(folder) });
      if (this.#known.clusterWithout !== '') return this.#known;
    }
    if (folder.kind === 'whole' && folder.address?.order === 'move')
      return await this.#askAboutMove(folder);
    if (folder.kind === 'whole') return await this.#askWithData(folder);
    if (flags.listProblem) return NOTHING;
    if (folder.kind === 'broken-log' && mayReplaceItself(flags)) {
      return { ...NOTHING, isReplaceable: await this.#askForQuorum() };
    }
    if (folder.kind === 'blank' && !progress.failures.rejoin && !isBeyondSize(flags))
      await this.#askWithoutData();
    return this.#known;
  }

  async #askWithData(folder: Inspected & { kind: 'whole' }): Promise<Surroundings> {
    const start = this.#start;
    const { address, otherVoters } = folder;
    const voters = isOrderedToForce(folder, start.flags) ? otherVoters : [];
    const isElsewhere = address?.order === 'none' && address.members.length > 1;
    const [peers, isCopy, isInPlace] = await Promise.all([
      this.#askVoters(voters, folder),
      isElsewhere && askForOriginal(folder, start),
      isElsewhere && checkInPlace(address, start),
    ]);
    return { ...NOTHING, peers, isCopy, isInPlace };
  }

  async #askAboutMove(folder: Inspected & { kind: 'whole' }): Promise<Surroundings> {
    const move = await askAboutMove(folder, this.#start);
    const find = finderOf(move?.answers ?? [], folder);
    const peers = folder.otherVoters.map((voter): PeerFacts => {
      const { says = 'nothing', problem = '' } = find(voter) ?? {};
      return {
        ...voter,
        namedBy: 'log',
        stage: says === 'nothing' ? 'silent' : 'running',
        origin: '',
        problem,
      };
    });
    return { ...NOTHING, move, peers };
  }

  async #askIfLeft(folder: Inspected & { kind: 'whole' }): Promise<Surroundings['clusterWithout']> {
    // It may have acknowledged writes that no other member has.
    if (folder.isVoter && folder.otherVoters.length === 0) return '';
    const options = {
      ...this.#start.options,
      believesFirst: !folder.isRemoved && !folder.outdatedBy,
    };
    const revision = await findClusterWithout(folder, options, this.#start);
    if (revision === undefined) return '';
    return revision < folder.state.store.revision ? 'older' : 'as-new';
  }

  #learn(facts: Partial<Surroundings>): void {
    this.#known = { ...this.#known, ...facts };
  }

  async #askWithoutData(): Promise<void> {
    const start = this.#start;
    const { flags, progress } = start;
    if (looksForCluster(flags)) await this.#lookForCluster();
    if (asksFirst(flags, this.#known)) {
      announceOrigin(progress.origin, start);
      if (!looksForCluster(flags)) return;
      let isQuiet = await this.#askAll();
      if (isQuiet && !this.#isBackupRead) {
        await this.#readBackup();
        isQuiet = await this.#askAll();
      }
      this.#isBackupRead = isQuiet && this.#known.backupProblem === '';
      if (isQuiet) this.#learn({ hasSeenFounding: true });
    }
    if (!flags.isExisting && flags.founders.length === 1) await this.#askWitness();
  }

  /** Listens and looks into the backup at the first time. After that, it only notes further calls. */
  async #lookForCluster(): Promise<void> {
    const start = this.#start;
    const { options, announcer, scope, logger } = start;
    const { listenForCallsMs = 0 } = options;
    const isFirst = this.#known === NOTHING;
    if (isFirst) {
      this.#remembered = await recallCluster(start);
      if (listenForCallsMs > 0) announceOrigin('', start);
      const endMs = scope.nowMs() + listenForCallsMs;
      this.#learn({ backup: await this.#findBackup() });
      if (scope.nowMs() < endMs) await scope.sleep(endMs - scope.nowMs());
    }
    const { calls = [] } = announcer ?? {};
    await this.#remember(withCalls(this.#remembered, calls, options));
    const foreign = calls.find(({ clusterId }) => clusterId !== foundingOf(options).clusterId);
    if (isFirst && this.#remembered === undefined && foreign !== undefined) {
      const fields = {
        'remote-peer-urls': foreign.peerUrls,
        'cluster-id': formatId(foreign.clusterId),
      };
      logger.warn('another cluster dials this member, which begins a new one', fields);
    }
  }

  async #remember(cluster: KnownCluster | undefined): Promise<void> {
    if (cluster !== undefined && cluster !== this.#remembered)
      await rememberCluster(cluster, this.#start);
    this.#remembered = cluster;
    this.#noteClusterIds();
  }

  #noteClusterIds(): void {
    const savedId = this.#savedId === '' ? undefined : BigInt(`0x${this.#savedId}`);
    const ids = [this.#remembered?.clusterId, savedId, this.#saved?.clusterId];
    this.#learn({ knownClusterIds: ids.filter((id) => id !== undefined) });
  }

  /** Whether all answer, and none has had a leader. One that runs ends the wait for the rest. */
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
    // The backup forgets this member as soon as it is removed.
    const unlisted = named.filter(({ namedBy }) => namedBy !== 'flags');
    if (clusterId !== undefined)
      await this.#remember(withMembers(this.#remembered, clusterId, unlisted));
    return peers.every(({ stage }) => stage !== 'running' && stage !== 'silent');
  }

  async #ask(member: Named): Promise<PeerFacts> {
    const { options, queries } = this.#start;
    const { clusterId } = foundingOf(options);
    let problem = '';
    for (const url of member.peerUrls) {
      try {
        const { relation, standing } = await identify(url, clusterId, queries);
        const { stage, origin, size } = standing;
        const answer = { ...member, stage, origin, clusterId: standing.clusterId, problem: '' };
        if (relation !== 'other-cluster') {
          if (stage === 'running' || size === changedSizeOf(options)) return answer;
          // Their logs would begin with different members.
          problem = 'it was started with another --cluster-size: restart the one that is outdated';
          continue;
        }
        // The flags of a member that has joined later do not give the cluster's id, here or there.
        if (stage === 'running' && this.#known.knownClusterIds?.includes(standing.clusterId))
          return answer;
        if (stage === 'blank' && member.namedBy !== 'flags')
          return { ...answer, foundsOther: standing.founds === true };
        problem = `its cluster, ${formatId(standing.clusterId)}, has another --initial-cluster or token`;
      } catch (error) {
        problem = errorText(error);
      }
    }
    return { ...member, stage: 'silent', origin: '', problem };
  }

  /** Only those of this member's history are running: no other could be a part of its quorum. */
  async #askVoters(voters: readonly InitialMember[], data: OwnData): Promise<PeerFacts[]> {
    const { queries, options } = this.#start;
    const answers = await Promise.all(
      voters.map(({ peerUrls }) =>
        Promise.any(peerUrls.map((url) => identify(url, data, queries))).catch(() => undefined),
      ),
    );
    // A leader shows more of its history than its followers do.
    const isLedAway = answers.some(
      (answer) => answer?.relation === 'other-history' && answer.standing.history?.leads,
    );
    return voters.map((voter, at): PeerFacts => {
      const answer = answers[at];
      const isAlive =
        answer?.relation === 'same' && !(isLedAway && answer.standing.history?.leader === 'now');
      return {
        ...voter,
        namedBy: 'log',
        stage: isAlive ? 'running' : 'silent',
        origin: '',
        problem: '',
        hasTakenOver:
          answer !== undefined &&
          hasTakenOver(answer, voter.peerUrls, options.initialClusterToken, data),
      };
    });
  }

  async #askForQuorum(): Promise<boolean> {
    const { options, flags, queries } = this.#start;
    const confirms = async (url: string): Promise<boolean> => {
      // It answers only after it has asked a quorum.
      await queries.isDowngradeEnabled(url);
      const { clusterId, members } = await queries.members(url);
      if (!flags.isExisting && clusterId !== foundingOf(options).clusterId) return false;
      // A cluster in which it has never served lacks its data.
      const own = await findByUrls(members, options.advertisePeerUrls, queries);
      if (own === undefined || own.clientUrls.length === 0) return false;
      // With these flags a voter would come back as a learner, and stay one.
      return own.isLearner || !(options.learnerReads && flags.isExisting);
    };
    const others = options.initialMembers.filter(({ name }) => name !== options.name);
    for (const url of others.flatMap(({ peerUrls }) => peerUrls)) {
      if (await confirms(url).catch(() => false)) return true;
    }
    return false;
  }

  async #findBackup(): Promise<Surroundings['backup']> {
    const start = this.#start;
    const { backup, options, layout, scope, logger } = start;
    if (backup === undefined) return 'none';
    const own = formatId(foundingOf(options).clusterId);
    const find = async (): Promise<Surroundings['backup']> => {
      for await (const _ of listPieces(backup, scope, own)) return 'saved';
      return 'none';
    };
    const found = await Promise.race([find(), scope.sleep(BACKUP_TIMEOUT_MS)]).catch(
      () => undefined,
    );
    if (found === undefined) return 'unreadable';
    this.#savedId = found === 'saved' ? own : '';
    try {
      const histories = await readCatalog(backup, scope);
      const other = await findSavedCluster(
        backup,
        histories,
        options,
        layout.scratchFolder,
        start,
        SEARCH_TIMEOUT_MS,
      );
      this.#savedId = other ?? this.#savedId;
    } catch (error) {
      logger.warn('cannot look for this member among the clusters of the backup', {
        error: errorText(error),
      });
      if (found === 'none') return 'unreadable';
    }
    return this.#savedId === '' ? 'none' : 'saved';
  }

  async #readBackup(): Promise<void> {
    const start = this.#start;
    const { restorer, backup, layout, logger } = start;
    const allowsEmpty = (await restorer?.allowsEmpty()) ?? true;
    let saved = allowsEmpty ? undefined : await restorer?.savedCluster?.(layout.scratchFolder);
    if (saved === undefined && backup !== undefined && this.#known.backup === 'saved') {
      try {
        saved = await readSavedCluster(backup, this.#savedId, layout.scratchFolder, start);
      } catch (error) {
        if (!(error instanceof WrongKeyError))
          return this.#learn({ backupProblem: errorText(error) });
        logger.warn('cannot read which members the backup names', { error: errorText(error) });
        saved = this.#saved;
      }
    }
    // The others have run meanwhile, so what is prepared lacks their writes.
    if (saved?.newestPiece !== this.#saved?.newestPiece) announceOrigin('', start);
    this.#saved = saved;
    this.#noteClusterIds();
    this.#learn({ allowsEmpty, backupProblem: '', snapshot: await restorer?.snapshotFacts?.() });
  }

  /** If the witness is away, its last answer stands. */
  async #askWitness(): Promise<void> {
    const { witness, options, logger, scope } = this.#start;
    if (witness === undefined) return;
    const { memberId } = foundingOf(options);
    try {
      const found = await new TimedRecords(witness.records, scope).read(RECORD_NAME);
      const listed = (found && decodeRecord(found.bytes))?.members ?? [];
      const others = listed.filter((id) => id !== memberId).map(formatId);
      // One that has run alone is listed alone, but has a partner.
      const partner = listed.map((id) => `the partner of ${formatId(id)}`);
      this.#learn({ witnessed: others.length > 0 ? others : partner });
    } catch (error) {
      if (this.#start.progress.waits > 0) return;
      logger.warn('cannot read which members the witness lists', { error: errorText(error) });
    }
  }
}

/** Tells those who ask that this member has no data, and what it has prepared. */
export function announceOrigin(
  origin: string,
  { options, flags, progress, announcer }: Start,
): void {
  progress.origin = origin;
  const stage = origin === '' ? 'blank' : 'prepared';
  announcer?.announce({
    clusterId: foundingOf(options).clusterId,
    stage,
    origin,
    size: changedSizeOf(options),
    founds: !flags.isExisting,
  });
}
