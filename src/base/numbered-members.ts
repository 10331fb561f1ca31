/** With `--cluster-size`, members are numbered like the pods of a StatefulSet: db-0, db-1 and so on. */

export const MAX_CLUSTER_SIZE = 7;

export interface NamedMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/**
 * The first `count` members of the numbered series that begins with `initialMembers`, in order.
 * Empty unless the initial members form such a series, and their hosts are named after them.
 */
export function numberedMembers(
  initialMembers: readonly NamedMember[],
  count: number,
): NamedMember[] {
  const [first] = initialMembers.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const [, stem, start] = /^(.*)([01])$/.exec(first?.name ?? '') ?? [];
  if (first === undefined || stem === undefined) return [];
  if (!first.peerUrls.every((url) => url.includes(`//${first.name}`))) return [];
  const row = Array.from({ length: MAX_CLUSTER_SIZE }, (_, index) => {
    const name = `${stem}${Number(start) + index}`;
    const peerUrls = first.peerUrls.map((url) => url.replace(`//${first.name}`, () => `//${name}`));
    return { name, peerUrls };
  });
  const keyOf = ({ name, peerUrls }: NamedMember): string => `${name}=${peerUrls.join()}`;
  const expected = row.slice(0, initialMembers.length).map(keyOf);
  return initialMembers.every((each) => expected.includes(keyOf(each))) ? row.slice(0, count) : [];
}
