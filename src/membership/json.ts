/**
 * Reads and writes JSON like Go's encoding/json, for data that etcd stores as JSON. Ids are plain numbers
 * beyond 2^53, which JSON.parse and JSON.stringify would round.
 */
import { goString, stringList } from '../base/go/json.js';
import type { Addresses, Member } from './member.js';

const goStrings = (list: readonly string[]): string => `[${list.map(goString).join(',')}]`;

/** Encodes a member for configuration changes and the `members` bucket. */
export function encodeMember(member: Member): string {
  const parts = [`"id":${member.id}`, `"peerURLs":${goStrings(member.peerUrls)}`];
  if (member.isLearner) parts.push('"isLearner":true');
  if (member.name !== '') parts.push(`"name":${goString(member.name)}`);
  if (member.clientUrls.length > 0) parts.push(`"clientURLs":${goStrings(member.clientUrls)}`);
  if (member.witness !== undefined) parts.push(`"witness":${JSON.stringify(member.witness)}`);
  if (member.moved !== undefined) parts.push(`"moved":${JSON.stringify(member.moved)}`);
  return `{${parts.join(',')}}`;
}

/**
 * The context of an added member. For a learner it includes the limit that the proposing member has checked: all members
 * must decide alike, also if `--max-learners` differs. etcd ignores that field
 * and checks its own limit, so it agrees at least if that one gives the same answer.
 */
export function encodeAddition(member: Member, maxLearners: number | undefined): string {
  const text = encodeMember(member);
  if (!member.isLearner || maxLearners === undefined) return text;
  return `${text.slice(0, -1)},"maxLearners":${maxLearners}}`;
}

interface Move {
  readonly addresses: Addresses;
  readonly lineage: string | undefined;
}

/** The context of a move: the member that proposes it, with a field that etcd ignores. */
export function encodeMove(member: Member, { addresses, lineage }: Move): string {
  return `${encodeMember(member).slice(0, -1)},"move":${JSON.stringify({ addresses, lineage })}}`;
}

/** The context of an update. etcd ignores the size. */
export function encodeUpdate(member: Member, clusterSize: number | undefined): string {
  const text = encodeMember(member);
  return clusterSize === undefined ? text : `${text.slice(0, -1)},"clusterSize":${clusterSize}}`;
}

/** The context of a promotion: a member of which only the id is set. */
export function encodePromotion(id: bigint): string {
  return `{"id":${id},"peerURLs":null,"isPromote":true}`;
}

/** A decoded member; `isPromote` is set only in the context of a promotion. */
export interface DecodedMember extends Member {
  readonly isPromote: boolean;
  /** See {@link encodeAddition}. */
  readonly maxLearners?: number;
  readonly move?: Move;
  readonly clusterSize?: number;
}

/** Decodes a member written by {@link encodeMember} or by etcd. Throws SyntaxError. */
export function decodeMember(text: string): DecodedMember {
  // The id is the only number, so quote it to keep all 64 bits.
  const quoted = text.replace(/"id"\s*:\s*(\d+)/, '"id":"$1"');
  const parsed: unknown = JSON.parse(quoted);
  if (typeof parsed !== 'object' || parsed === null) throw new SyntaxError('not a member');
  const fields = new Map<string, unknown>(Object.entries(parsed));
  const id = fields.get('id');
  if (typeof id !== 'string') throw new SyntaxError('a member without an id');
  const limit = fields.get('maxLearners');
  const clusterSize = fields.get('clusterSize');
  return {
    id: BigInt(id),
    peerUrls: stringList(fields.get('peerURLs')),
    isLearner: fields.get('isLearner') === true,
    name: typeof fields.get('name') === 'string' ? String(fields.get('name')) : '',
    clientUrls: stringList(fields.get('clientURLs')),
    isPromote: fields.get('isPromote') === true,
    ...(typeof limit === 'number' && Number.isSafeInteger(limit) && { maxLearners: limit }),
    ...(typeof clusterSize === 'number' && { clusterSize }),
    ...witnessField(fields.get('witness')),
    ...movedField(fields.get('moved')),
    ...moveField(fields.get('move')),
  };
}

function witnessField(value: unknown): Pick<Member, 'witness'> {
  const { lineage, epoch } = Object(value) as Record<string, unknown>;
  if (typeof lineage !== 'string' || typeof epoch !== 'number') return {};
  return { witness: { lineage, epoch } };
}

function movedField(value: unknown): Pick<Member, 'moved'> {
  const { index, term, peerUrls } = Object(value) as Record<string, unknown>;
  if (typeof index !== 'number' || typeof term !== 'number') return {};
  return { moved: { index, term, peerUrls: stringList(peerUrls) } };
}

function moveField(value: unknown): Pick<DecodedMember, 'move'> {
  if (value === undefined) return {};
  const { addresses, lineage } = Object(value) as Record<string, unknown>;
  const pairs = Object.entries(Object(addresses)).map(
    ([id, urls]) => [id, stringList(urls)] as const,
  );
  return {
    move: {
      addresses: Object.fromEntries(pairs),
      lineage: typeof lineage === 'string' ? lineage : undefined,
    },
  };
}
