/**
 * Finds out at the start whether members have new addresses. `--new-addresses` takes effect only if
 * it lists the address that this member advertises, and the member's data has another one. Once
 * applied, the flag may stay set: it does not undo later changes. `server/membership/mover.ts`
 * carries out the move.
 */
import { crc32c } from '../base/crc32c.js';
import { causesOf, errorText, WRONG_HOST_CODE } from '../base/errors.js';
import { areSameUrls, listText, nowhere, urlsOf } from '../base/new-addresses.js';
import { type Destination, formatId } from '../membership/index.js';
import type { ClusterQueries, Standing } from '../peer/index.js';
import type { MemberData } from '../server/member-data.js';
import type { InitialMember, ServerOptions } from '../server/options.js';
import { appliedPosition } from '../server/raft-node.js';
import type { Identity } from '../server/state/initial-cluster.js';
import { addressesAfter, isMove, type MemberAddress } from '../server/state/log-membership.js';
import { type Start, withQueries } from './context.js';
import type { ChangedAddress, MoveAnswer, Surroundings } from './facts.js';
import { entriesUpTo } from './force-new-cluster.js';
import { identify } from './identity.js';
import { findByUrls } from './join.js';
import { compareAge, landmarksOf } from './landmarks.js';
import { timelineReport } from './own-timeline.js';
import { standingOf } from './raft-log.js';

/** A machine that is switched off delays the start by this long. */
const ASK_TIMEOUT_MS = 4000;
const OLD_ADDRESS_TIMEOUT_MS = 1500;
/**
 * The default of `--initial-advertise-peer-urls`. Operators may drop that flag after the first
 * start, so this URL does not count as a move.
 */
const DEFAULT_URLS = ['http://localhost:2380'];

type Data = Pick<MemberData, 'log' | 'state'>;

/**
 * The value that `--new-addresses-backup` needs. It depends on the list, so a value that a copy has
 * inherited with the configuration does not count.
 */
export const backupConfirmationOf = (list: readonly InitialMember[]): string =>
  `keep-${crc32c(Buffer.from(listText(list))).toString(16)}`;

/** `--new-addresses`, if it lists this member at its advertised URLs. */
export function listWithMember(
  { name, newAddresses, advertisePeerUrls }: ServerOptions,
  id: bigint,
): readonly InitialMember[] | undefined {
  const listed = urlsOf(newAddresses, formatId(id)) ?? urlsOf(newAddresses, name);
  return areSameUrls(listed, advertisePeerUrls) ? newAddresses : undefined;
}

/**
 * The state that a member with data reports to its peers (`/kvorum/standing`), including its move
 * to new addresses. A running member adds more (`timeline-guard.ts`).
 */
export function standingWithMove(
  data: Data,
  options: ServerOptions,
  isUnderWay: boolean,
): Standing {
  const standing = withMove(standingOf(data.log, options), options, data.log.memberId, isUnderWay);
  return { ...standing, ...timelineReport(data), landmarks: landmarksOf(data) };
}

function withMove(
  standing: Standing,
  options: ServerOptions,
  memberId: bigint,
  isUnderWay: boolean,
): Standing {
  const list = listWithMember(options, memberId);
  return list ? { ...standing, move: { list: listText(list), memberId, isUnderWay } } : standing;
}

/**
 * A damaged member reports its move too. The others wait for its answer before they move, and it
 * needs them for its repair.
 */
export function reportDamaged({ memberId, clusterId }: Identity, start: Start): void {
  const running: Standing = { clusterId, stage: 'running', origin: '' };
  start.peerAnswers?.report(withMove(running, start.options, memberId, true));
}

/** The members at the end of the log, and the last move that the store lacks. */
function readLogEnd({ log, state }: Data): { members: MemberAddress[]; moveIndex: number } {
  const entries = entriesUpTo(log, appliedPosition(state.backend), log.storage.lastIndex());
  const { commit } = log.storage.initialState().hardState;
  return {
    members: addressesAfter(state.cluster.storedMembers(), entries, commit),
    moveIndex: entries.findLast(isMove)?.index ?? 0,
  };
}

/** Undefined if the member is where its data says, and no list says otherwise. */
export async function findChangedAddress(
  data: Data,
  start: Start,
): Promise<ChangedAddress | undefined> {
  const { options } = start;
  const { memberId } = data.log;
  if (data.state.cluster.isRemoved(memberId)) return undefined;
  const { members } = readLogEnd(data);
  const known = members.find(({ id }) => id === memberId)?.peerUrls;
  const { advertisePeerUrls: advertised, newAddresses = [] } = options;
  const flag = await judgeList(members, data, start);
  if (flag === 'none' && (known === undefined || areSameUrls(known, advertised))) return undefined;
  const confirmation = backupConfirmationOf(newAddresses);
  return {
    id: formatId(memberId),
    known: known ?? [],
    advertised,
    flag,
    members: members.map(({ id, name }) => name || formatId(id)).sort(),
    requiredBackupConfirmation: options.newAddressesBackup === confirmation ? '' : confirmation,
  };
}

/**
 * Decides whether `--new-addresses` is new, or is left over from an earlier move. Members may have
 * been updated or replaced since then.
 */
async function judgeList(
  members: readonly MemberAddress[],
  data: Data,
  start: Start,
): Promise<ChangedAddress['flag']> {
  const { options } = start;
  const { memberId } = data.log;
  const { advertisePeerUrls: advertised, newAddresses = [] } = options;
  const known = members.find(({ id }) => id === memberId)?.peerUrls;
  const isListed = listWithMember(options, memberId) !== undefined;
  // A member that has just joined knows no addresses.
  if (known === undefined) return isListed ? 'move' : 'none';
  const isUnchanged = areSameUrls(known, advertised);
  if (newAddresses.length === 0 || (isListed && isUnchanged)) return 'none';
  const listed = members.flatMap(({ id, name, peerUrls, moved }) => {
    const urls =
      urlsOf(newAddresses, formatId(id)) ??
      urlsOf(newAddresses, id === memberId ? options.name : name);
    return urls
      ? [
          {
            id,
            isThere: areSameUrls(peerUrls, urls),
            wasSent: moved && areSameUrls(moved.peerUrls, urls),
          },
        ]
      : [];
  });
  const wasApplied =
    listed.some(({ wasSent }) => wasSent) && listed.every(({ wasSent }) => wasSent !== false);
  // A restore, or the replacement of all members, erases the record of a move. Then only the
  // addresses show it: at least half of the members are where the list has them.
  const there = listed.filter(({ isThere }) => isThere);
  const isHalfThere = 2 * there.length >= listed.length;
  if (!isListed) {
    if (listed.length === 0 && !isUnchanged) return 'mistaken';
    return wasApplied || isHalfThere || there.some(({ id }) => id === memberId)
      ? 'none'
      : 'mistaken';
  }
  if (wasApplied && isHalfThere) return 'none';
  if (!wasApplied && !isHalfThere) return 'move';
  // The evidence conflicts. The members may be returning to the addresses of an old list, or the
  // URLs may only be spelled differently. If the stored URL leads to this process, it has not
  // moved.
  return (await checkLeadsHere(known, data, start)) ? 'none' : 'move';
}

/** Whether this very process answers at these URLs. */
function checkLeadsHere(urls: readonly string[], { log }: Data, start: Start): Promise<boolean> {
  const caller = start.random.bytes(8).toString('hex');
  start.peerAnswers?.report({ ...standingOf(log, start.options), caller });
  return withQueries(OLD_ADDRESS_TIMEOUT_MS, start, async (queries) => {
    const reported = await Promise.all(
      urls.map((url) => queries.standing(url).catch(() => undefined)),
    );
    return reported.some((standing) => standing?.caller === caller);
  });
}

/** Whether this directory is a copy: its member runs at the address that the data has. */
export function askForOriginal(data: Data, start: Start): Promise<boolean> {
  const { memberId, clusterId } = data.log;
  const known = readLogEnd(data).members.find(({ id }) => id === memberId)?.peerUrls ?? [];
  // The stored address may lead to this very process. Prepare an answer, so that we do not wait for
  // our own timeout.
  start.peerAnswers?.report(standingOf(data.log, start.options));
  return withQueries(OLD_ADDRESS_TIMEOUT_MS, start, async (queries) => {
    if ((await queries.fact(known, 'id')) !== memberId) return false;
    return (await queries.fact(known, 'standing'))?.clusterId === clusterId;
  }).catch(() => false);
}

/**
 * Whether the URLs differ although the member has not moved: one has a host name and the other its
 * IP address, or the flag is unset.
 */
export async function checkInPlace(
  { known, advertised }: ChangedAddress,
  { queries, scope }: Start,
): Promise<boolean> {
  if (areSameUrls(advertised, DEFAULT_URLS)) return true;
  const found = findByUrls([{ name: '', peerUrls: known }], advertised, queries);
  return (
    (await Promise.race([found, scope.sleep(OLD_ADDRESS_TIMEOUT_MS)]).catch(() => {})) !== undefined
  );
}

/**
 * Asks at all addresses of the list, and at no old one. Asking our own address shows whether our
 * certificate is valid for it.
 */
export async function askAboutMove(data: Data, start: Start): Promise<Surroundings['move']> {
  const { options, peerAnswers } = start;
  const { state } = data;
  const { members } = readLogEnd(data);
  const oldUrls = members.flatMap(({ peerUrls }) => peerUrls);
  peerAnswers?.report(standingWithMove(data, options, true));
  const answers = await withQueries(ASK_TIMEOUT_MS, start, (queries) => {
    const asked = (options.newAddresses ?? []).map(async (listed): Promise<MoveAnswer> => {
      const { peerUrls } = listed;
      const reported = await Promise.any(
        peerUrls.map((url) => ask(url, data, options, queries)),
      ).catch(
        ({ errors: [error] }: AggregateError): Reply => ({
          reply: 'silent',
          problem: errorText(error),
          lacksCertificate: causesOf(error).some(({ code }) => code === WRONG_HOST_CODE),
        }),
      );
      const isOwn = areSameUrls(peerUrls, options.advertisePeerUrls);
      return {
        ...listed,
        ...reported,
        isOwn,
        isOld: peerUrls.some((url) => oldUrls.includes(url)),
      };
    });
    return Promise.all(asked);
  });
  // Only members that have served must be in the list. An addition in the log may have been
  // refused, and a member without a name has never started.
  const served = members.filter(({ id }) => state.cluster.member(id)?.name);
  const find = finderOf(answers, data);
  const unlisted = served.filter((member) => find(member) === undefined);
  return { answers, unlisted: unlisted.map(({ id, name }) => `${name} (${formatId(id)})`) };
}

type Reply = Pick<MoveAnswer, 'reply' | 'problem' | 'id' | 'hasArrived' | 'lacksCertificate'>;

/** @throws if no member of this cluster with data answers */
async function ask(
  url: string,
  data: Data,
  { newAddresses = [], advertisePeerUrls }: ServerOptions,
  queries: ClusterQueries,
): Promise<Reply> {
  const { memberId } = data.log;
  const { relation, standing } = await identify(url, data, queries);
  const { move, clusterId, landmarks = [] } = standing;
  if (relation === 'other-cluster')
    throw new Error(`it is of another cluster, ${formatId(clusterId)}`);
  if (relation === 'no-data') throw new Error('it has no data');
  const answer = (reply: Reply['reply'], problem = ''): Reply => ({
    reply,
    problem,
    id: move?.memberId,
  });
  const hasSameList = move?.list === listText(newAddresses);
  if (move?.isUnderWay && !hasSameList)
    return answer('other-list', `has --new-addresses=${move.list}`);
  if (move?.memberId === memberId) return answer('other-list', 'has the data of this same member');
  if (relation === 'other-timeline') {
    // Both are moving. If we have already jumped to a later term and it has not, its data is from
    // another copy; treat it as silent.
    const hasJumped = landmarksOf(data).some((own) =>
      landmarks.every(({ term }) => term < own.term),
    );
    if (move?.isUnderWay && hasJumped) throw new Error('its data is of another copy');
    return answer('diverged', 'has committed other entries');
  }
  // A member that is still waiting in its start does not answer this.
  const listed = await queries.members(url).catch(() => undefined);
  const known = listed?.members.find(({ id }) => id === memberId)?.peerUrls;
  if (areSameUrls(known, advertisePeerUrls)) {
    if (move?.isUnderWay) return answer('expects-us');
    const age = compareAge(data, landmarks);
    if (age !== 'unproven') return { ...answer('expects-us'), hasArrived: age === 'behind' };
    return answer(
      'other-list',
      'has older data: this directory has gone on in another cluster, or that member has missed a ' +
        'move, and must be stopped until the others have arrived',
    );
  }
  if (move?.isUnderWay) return answer('same-list');
  if (await queries.fact([url], 'leader').catch(() => undefined)) {
    const update = `kvorum member update ${formatId(memberId)} --peer-urls=${advertisePeerUrls.join()}`;
    const has = `has this member at ${known?.join()}; unless this directory is a copy, run: ${update}`;
    return answer(
      'other-list',
      `is in a working cluster that ${known ? has : 'lacks this member'}`,
    );
  }
  // It has no leader and is not moving, so its address stays the same.
  return hasSameList
    ? answer('same-list')
    : answer('other-list', 'runs without this --new-addresses');
}

/**
 * Returns a function that finds a member's answer. Ids are matched before names, because machines
 * may get new names with their addresses, and names need not be unique.
 */
export function finderOf(
  answers: readonly MoveAnswer[],
  { log, state }: Data,
): (member: MemberAddress) => MoveAnswer | undefined {
  return ({ id, name }) => {
    if (id === log.memberId) return answers.find(({ isOwn }) => isOwn);
    const others = answers.filter(({ isOwn }) => !isOwn);
    const byId =
      others.find((each) => each.id === id) ?? others.find((each) => each.name === formatId(id));
    const rest = state.cluster.storedMembers().filter((each) => each.id !== id);
    const byName = others.find((each) => each.name === name);
    const isTaken = rest.some((each) => each.name === name || each.id === byName?.id);
    return byId ?? (isTaken ? undefined : byName);
  };
}

export function listedDestination(data: Data, answers: readonly MoveAnswer[]): Destination {
  const find = finderOf(answers, data);
  return {
    index: data.log.storage.lastIndex(),
    isDecided: false,
    urlsOf: (member) => find(member)?.peerUrls ?? nowhere(formatId(member.id)),
  };
}

/**
 * The new addresses of a move that is in the log but not yet in the store, as after a crash or a
 * repair.
 */
export function loggedDestination(data: Data): Destination | undefined {
  const { members, moveIndex: index } = readLogEnd(data);
  if (index === 0) return undefined;
  return {
    index,
    isDecided: index <= data.log.storage.initialState().hardState.commit,
    urlsOf: ({ id }) =>
      members.find((member) => member.id === id)?.peerUrls ?? nowhere(formatId(id)),
  };
}
