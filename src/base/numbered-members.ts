/** With `--cluster-size`, members are numbered like the pods of a StatefulSet: db-0, db-1 and so on. */

export const MAX_CLUSTER_SIZE = 7;

export interface NamedMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/**
 * The first `count` members of the row that begins with `founders`, in their order. Empty unless the
 * initial members are such a row, and their hosts are named after them.
 */
export function numberedMembers(founders: readonly NamedMember[], count: number): NamedMember[] {
  const [first] = founders.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const [, stem, start] = /^(.*)([01])$/.exec(first?.name ?? '') ?? [];
  if (first === undefined || stem === undefined) return [];
  if (!first.peerUrls.every((url) => url.includes(`//${first.name}`))) return [];
  const row = Array.from({ length: MAX_CLUSTER_SIZE }, (_, index) => {
    const name = `${stem}${Number(start) + index}`;
    const peerUrls = first.peerUrls.map((url) => url.replace(`//${first.name}`, () => `//${name}`));
    return { name, peerUrls };
  });
  const keyOf = ({ name, peerUrls }: NamedMember): string => `${name}=${peerUrls.join()}`;
  const expected = row.slice(0, founders.length).map(keyOf);
  return founders.every((each) => expected.includes(keyOf(each))) ? row.slice(0, count) : [];
}
