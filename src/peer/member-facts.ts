/** What a kvorum reports about itself at `GET /kvorum/member`, in JSON with ids in hexadecimal. */
import { stringList } from '../base/go/json.js';
import { PeerRequestError } from './errors.js';
import { parseId } from './headers.js';
import { objectFields } from './json.js';
import { decodeStanding, encodeStanding, type Standing } from './standing.js';

export interface MemberFacts {
  /** kvorum's version; `/version` reports the etcd version. */
  readonly version: string;
  readonly id: bigint;
  readonly standing: Standing;
  /** Whether the cluster has ever had a leader, as far as the member knows. */
  readonly hasHadLeader: boolean;
  /** 0 if it knows of none. */
  readonly leader: bigint;
  /** The members that have acknowledged entries to it in this term; null unless it leads. */
  readonly followers: readonly bigint[] | null;
  /** `--leader-priority` */
  readonly leaderPriority: number;
  /** Null without `--witness-url`. */
  readonly witness: WitnessReport | null;
  /** The format of its data, and whether it compares the hashes of compactions. */
  readonly store: { readonly dataFormat: number; readonly comparesHashes: boolean };
  /** Null while a snapshot replaces its state. */
  readonly position: StorePosition | null;
  /** The other members that it can reach. */
  readonly reachable: readonly bigint[];
  /** The learners whose promotion it is asking of the leader. */
  readonly promoting: readonly bigint[];
  /** The TCP addresses on which its web UI listens, as URLs. */
  readonly uiUrls: readonly string[];
  readonly settings: SharedSettings;
}

/** The values of the flags that should be equal on all members; empty if one has no meaning here. */
export type SharedSettings = Readonly<Record<string, string>>;

/** A member's view of the witness. Safety never depends on it. */
export interface WitnessReport {
  readonly appliedIndex: number;
  /** The member's `WitnessUse` at that index; empty and 0 if it has none. */
  readonly lineage: string;
  readonly epoch: number;
  /** Whether the member's own check of the witness has found a problem. */
  readonly isTroubled: boolean;
}

export interface StorePosition {
  readonly appliedIndex: number;
  readonly revision: number;
  readonly compactedRevision: number;
}

export type FactName = keyof MemberFacts;

export function encodeFacts(facts: MemberFacts): string {
  return toJson({ ...facts, standing: JSON.parse(encodeStanding(facts.standing)) });
}

/** Each throws PeerRequestError if the value is not of its kind. */
export const FACT_DECODERS: { [Name in FactName]: (json: unknown) => MemberFacts[Name] } = {
  version: (json) => stringList([json])[0] ?? '',
  id: (json) => idList([json])[0] ?? 0n,
  standing: (json) => decodeStanding(objectFields(json)),
  hasHadLeader: (json) => like(false, json),
  leader: (json) => idList([json])[0] ?? 0n,
  followers: (json) => (json === null ? null : idList(json)),
  leaderPriority: (json) => like(0, json),
  witness: (json) =>
    json === null
      ? null
      : like({ appliedIndex: 0, lineage: '', epoch: 0, isTroubled: false }, json),
  store: (json) => like({ dataFormat: 0, comparesHashes: false }, json),
  position: (json) =>
    json === null ? null : like({ appliedIndex: 0, revision: 0, compactedRevision: 0 }, json),
  reachable: idList,
  promoting: idList,
  uiUrls: stringList,
  settings: (json) =>
    Object.fromEntries([...objectFields(json)].map(([flag, text]) => [flag, like('', text)])),
};

function toJson(value: unknown): string {
  return JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? each.toString(16) : each));
}

function idList(json: unknown): bigint[] {
  return stringList(json).flatMap((text) => parseId(text) ?? []);
}

/** Checks that `json` has the type of `example`, and each of its fields too. */
function like<T extends object | number | boolean | string>(example: T, json: unknown): T {
  if (typeof json !== typeof example) throw new PeerRequestError(`not a ${typeof example}`);
  for (const [name, value] of Object.entries(example)) like(value, objectFields(json).get(name));
  return json as T;
}
