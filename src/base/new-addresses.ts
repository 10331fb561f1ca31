/** `--new-addresses` lists members like `--initial-cluster`, each by its name or its id. */
import { type NamedMember, numberedMembers } from './numbered-members.js';

export const areSameUrls = (a: readonly string[] | undefined, b: readonly string[]): boolean =>
  a?.toSorted().join() === b.toSorted().join();

/** The same text for the same members in any order. */
export const listText = (members: readonly NamedMember[]): string =>
  members
    .flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`))
    .sort()
    .join();

export const urlsOf = (
  members: readonly NamedMember[] | undefined,
  name: string,
): readonly string[] | undefined => members?.find((member) => member.name === name)?.peerUrls;

/** Stands in for an old address, which may be that of a copy's original (RFC 6761, 6.4). */
export const nowhere = (label: string, port = 2380): string[] => [
  `http://${label}.invalid:${port}`,
];

/** See `InitialClusterOptions`. */
export interface MemberLists {
  readonly initialMembers: readonly NamedMember[];
  readonly firstMembers?: readonly NamedMember[] | undefined;
  readonly originalMembers?: readonly NamedMember[] | undefined;
}

interface MovedMember extends MemberLists {
  readonly name: string;
  readonly advertisePeerUrls: readonly string[];
  readonly initialClusterState: 'new' | 'existing';
  readonly newAddresses?: readonly NamedMember[] | undefined;
}

/**
 * `--initial-cluster` gives a cluster its id, so it stays as it is. A member that loses its disk
 * must find the others at their new addresses all the same. It never gets an old one.
 * Undefined if the flag is outdated.
 */
export function movedLists(member: MovedMember): MemberLists | undefined {
  const { name, advertisePeerUrls, initialMembers, firstMembers, newAddresses } = member;
  if (newAddresses === undefined) return undefined;
  if (firstMembers !== undefined) {
    return {
      initialMembers: numberedMembers(newAddresses, initialMembers.length),
      firstMembers: numberedMembers(newAddresses, firstMembers.length),
      originalMembers: firstMembers,
    };
  }
  if (hasJoinedSince(member)) return undefined;
  return {
    initialMembers: initialMembers.map((each, index) => ({
      name: each.name,
      peerUrls:
        each.name === name
          ? advertisePeerUrls
          : (urlsOf(newAddresses, each.name) ?? nowhere(`unlisted-${index}`)),
    })),
    originalMembers: initialMembers,
  };
}

/** Whether `--initial-cluster` is what `member add` has printed after the move. */
function hasJoinedSince(member: MovedMember): boolean {
  const { name, advertisePeerUrls, initialMembers, newAddresses = [] } = member;
  return (
    member.initialClusterState === 'existing' &&
    areSameUrls(urlsOf(initialMembers, name), advertisePeerUrls) &&
    initialMembers.some((each) =>
      newAddresses.some(({ peerUrls }) => areSameUrls(each.peerUrls, peerUrls)),
    )
  );
}

export const unlistedText = (name: string, advertised: readonly string[]): string =>
  `--new-addresses lacks ${name}=${advertised.join()}, which this member has as --name and ` +
  '--initial-advertise-peer-urls: correct one of them, or remove --new-addresses if it is of an earlier move';

/** Why a member without data cannot go by its {@link movedLists}; undefined if it can. */
export function listProblemOf(member: MovedMember): string | undefined {
  const { name, advertisePeerUrls, originalMembers, firstMembers, newAddresses } = member;
  if (originalMembers === undefined || firstMembers !== undefined) return undefined;
  const others = originalMembers.map((each) => each.name).filter((each) => each !== name);
  const own = newAddresses?.find(({ peerUrls }) => areSameUrls(peerUrls, advertisePeerUrls));
  if (own === undefined || others.includes(own.name)) return unlistedText(name, advertisePeerUrls);
  // Some initial members may have left before the move.
  if (others.length === 0 || others.some((each) => urlsOf(newAddresses, each))) return undefined;
  return `this member has no data, so --new-addresses must list the members of --initial-cluster by name: it lacks ${others.join(', ')}`;
}

/** The way back: a restore with these keeps the cluster's id, and its first start moves it again. */
export function withOriginalUrls<Member extends MovedMember>(member: Member): Member {
  const { name, originalMembers, firstMembers } = member;
  if (originalMembers === undefined) return member;
  const { length } = member.initialMembers;
  const initialMembers = firstMembers ? numberedMembers(originalMembers, length) : originalMembers;
  const advertisePeerUrls = urlsOf(initialMembers, name);
  if (initialMembers.length !== length || advertisePeerUrls === undefined) return member;
  return {
    ...member,
    initialMembers,
    firstMembers: firstMembers && originalMembers,
    advertisePeerUrls,
  };
}
