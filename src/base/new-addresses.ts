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

/**
 * An unreachable URL to use instead of an old address (RFC 6761, 6.4). If this cluster is a copy,
 * the original may still run at the old one.
 */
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
 * The member lists with the URLs of `--new-addresses`; undefined if that flag is unset or outdated.
 * `--initial-cluster` determines the cluster id, so the operator does not change it in a move. A
 * member that loses its disk must still find the others, so these lists never contain an old
 * address.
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

/** Why a member without data cannot use its {@link movedLists}; undefined if it can. */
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

/**
 * The member with the URLs from before the move. A restore with these keeps the cluster id, and its
 * first start repeats the move.
 */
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
