import { listPieces, WrongKeyError } from '../../backup/index.js';
import { errorText } from '../../base/errors.js';
import { formatId } from '../../membership/index.js';
import type { Standing } from '../../peer/index.js';
import type { InitialMember, SavedCluster } from '../options.js';
import { decodeRecord, RECORD_NAME } from '../witness/stored-record.js';
import { TimedRecords } from '../witness/timed-records.js';
import type { Start } from './context.js';
import { changedSizeOf, foundingOf } from './directory/founding.js';
import { EMPTY_ORIGIN, type PeerFacts, type Surroundings } from './facts.js';
import { findClusterWithout } from './former-member.js';
import type { Inspected } from './inspect.js';
import { findByUrls } from './join.js';
import { askAboutMove, askForOriginal, checkInPlace, finderOf } from './new-addresses.js';
import { asksFirst, isBeyondSize, isOrderedToForce, mayReplaceItself } from './plan.js';
import { readSavedCluster } from './saved-cluster.js';

/** A member does not depend on its backup, so one that hangs holds up a founding only so long. */
const BACKUP_TIMEOUT_MS = 3000;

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
    const { address, otherVoters, log } = folder;
    const voters = isOrderedToForce(folder, start.flags) ? otherVoters : [];
    const isElsewhere = address?.order === 'none' && address.members.length > 1;
    const [peers, isCopy, isInPlace] = await Promise.all([
      Promise.all(voters.map((voter) => this.#askVoter(voter, log.clusterId))),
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
    const options = { ...this.#start.options, believesFirst: !folder.isRemoved };
    const revision = await findClusterWithout(folder.log.memberId, options, this.#start);
    if (revision === undefined) return '';
    return revision < folder.state.store.revision ? 'older' : 'as-new';
  }

  #learn(facts: Partial<Surroundings>): void {
    this.#known = { ...this.#known, ...facts };
  }

  async #askWithoutData(): Promise<void> {
    const start = this.#start;
    const { flags, progress } = start;
    if (!flags.isExisting && this.#known === NOTHING)
      this.#learn({ backup: await this.#findBackup() });
    if (asksFirst(flags, this.#known.backup)) {
      announceOrigin(progress.origin, start);
      if (flags.isExisting) return;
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

  /** Whether all answer, and none has had a leader. One that runs ends the wait for the rest. */
  async #askAll(): Promise<boolean> {
    const { options, queries } = this.#start;
    const { initialMembers } = options;
    const named = initialMembers
      .filter(({ name }) => name !== options.name)
      .map((member): Named => ({ ...member, namedBy: 'flags' }));
    for (const member of this.#saved?.members ?? []) {
      const founder = await findByUrls(initialMembers, member.peerUrls, queries);
      if (founder === undefined) named.push({ ...member, namedBy: 'backup' });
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
    return peers.every(({ stage }) => stage !== 'running' && stage !== 'silent');
  }

  async #ask(member: Named): Promise<PeerFacts> {
    const { options, queries } = this.#start;
    const { clusterId } = foundingOf(options);
    // One that does not tell, such as an etcd, is asked for a quorum's word instead.
    const running: Standing = { clusterId, stage: 'running', origin: '' };
    let problem = '';
    for (const url of member.peerUrls) {
      try {
        const { clusterId: told, stage, origin, size } = (await queries.standing(url)) ?? running;
        // Their logs would begin with different members.
        if (told === clusterId && stage !== 'running' && size !== changedSizeOf(options)) {
          problem = 'it was started with another --cluster-size: restart the one that is outdated';
          continue;
        }
        // The flags of a member that has joined later do not give it the cluster's id.
        const isEmptied = member.namedBy === 'backup' && stage === 'blank';
        if (told === clusterId || isEmptied) return { ...member, stage, origin, problem: '' };
        problem = `its cluster, ${formatId(told)}, has another --initial-cluster or token`;
      } catch (error) {
        problem = errorText(error);
      }
    }
    return { ...member, stage: 'silent', origin: '', problem };
  }

  async #askVoter(voter: InitialMember, clusterId: bigint): Promise<PeerFacts> {
    const { queries } = this.#start;
    const asked = voter.peerUrls.map(async (url) => {
      const listed = await queries.members(url).catch(() => undefined);
      if (listed?.clusterId !== clusterId) return false;
      // A founder that has lost its disk answers, too, but will never vote.
      const standing = await queries.standing(url).catch(() => undefined);
      return standing?.origin !== EMPTY_ORIGIN;
    });
    const isAlive = (await Promise.all(asked)).includes(true);
    return {
      ...voter,
      namedBy: 'log',
      stage: isAlive ? 'running' : 'silent',
      origin: '',
      problem: '',
    };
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
    const { backup, options, scope } = this.#start;
    if (backup === undefined) return 'none';
    const find = async (): Promise<Surroundings['backup']> => {
      const cluster = formatId(foundingOf(options).clusterId);
      for await (const _ of listPieces(backup, scope, cluster)) return 'saved';
      return 'none';
    };
    const found = Promise.race([find(), scope.sleep(BACKUP_TIMEOUT_MS)]);
    return (await found.catch(() => undefined)) ?? 'unreadable';
  }

  async #readBackup(): Promise<void> {
    const start = this.#start;
    const { restorer, backup, options, layout, logger } = start;
    const allowsEmpty = (await restorer?.allowsEmpty()) ?? true;
    let saved = allowsEmpty ? undefined : await restorer?.savedCluster?.(layout.scratchFolder);
    if (saved === undefined && backup !== undefined && this.#known.backup === 'saved') {
      const cluster = formatId(foundingOf(options).clusterId);
      try {
        saved = await readSavedCluster(backup, cluster, layout.scratchFolder, start);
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
export function announceOrigin(origin: string, { options, progress, announcer }: Start): void {
  progress.origin = origin;
  const stage = origin === '' ? 'blank' : 'prepared';
  announcer?.announce({
    clusterId: foundingOf(options).clusterId,
    stage,
    origin,
    size: changedSizeOf(options),
  });
}
