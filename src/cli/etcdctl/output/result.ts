import type { Finding } from '../../../findings/catalog.js';
import type {
  AlarmResponse,
  DeleteRangeResponse,
  HashKVResponse,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveResponse,
  MemberAddResponse,
  MemberListResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  StatusResponse,
  TxnResponse,
  WatchResponse,
} from '../../../proto/generated/etcdserverpb.js';
import type { Position, SeenMember } from '../../../proto/generated/kvorumpb.js';
import type { ObjectChoices } from '../object-options.js';
import type { GoJson } from './go-json.js';

/** The cells that `simple` separates with commas and `table` draws in a box. */
export interface Rows {
  readonly header: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export interface EndpointHealth {
  readonly endpoint: string;
  readonly healthy: boolean;
  /** In Go's notation, `1.5ms`. */
  readonly took: string;
  /** Empty if healthy. */
  readonly error: string;
}

export interface EndpointStatus {
  readonly endpoint: string;
  readonly status: StatusResponse;
}

/** What `status` has learned of an endpoint. */
export interface EndpointReport {
  readonly endpoint: string;
  /** The name of the member that has answered, or should have. */
  readonly name?: string | undefined;
  readonly status?: StatusResponse;
  /** The name of the program, and its version. */
  readonly release?: string | undefined;
  /** The members as this one sees them; undefined for an etcd. */
  readonly members?: readonly SeenMember[] | undefined;
  /** Such as "up to date". */
  readonly backup?: string | undefined;
  /** `<state>: <reason>` */
  readonly witness?: string | undefined;
  /** Empty if it has not answered. */
  readonly verdict: string;
  readonly findings: readonly Finding[];
  readonly notices?: readonly Finding[] | undefined;
  /** Whether the member has omitted the details of its findings. */
  readonly restricted: boolean;
  /** Undefined for an etcd, and for a member that has not opened its data. */
  readonly position?: Position | undefined;
  readonly recovery?: Recovery | undefined;
  readonly settlement?: Settlement | undefined;
}

/** How the survivors of a lost quorum can go on. Members are given by name. */
export type Recovery = {
  /** The one with the newest Raft log. */
  readonly survivor: string;
  readonly forceNewClusterOnce: string;
  /** The Raft logs of all survivors, the newest first. */
  readonly logs: readonly { name: string; term: number; index: number; isLearner: boolean }[];
  /** The members whose Raft log is unknown. */
  readonly notAsked: readonly string[];
  /** Set if the survivor is a learner, and these voters do not campaign because they lack its entries. */
  readonly lacking?: readonly string[] | undefined;
};

/** How the operator finds a member. One of the two may be empty. */
export type Place = { readonly name: string; readonly peerUrls: readonly string[] };

/** How to keep one side, and give up the others. */
export type Settlement = {
  /** Its timeline id; empty if it has none. Another side may have the same. */
  readonly timeline: string;
  /** Its members that have answered. */
  readonly keep: readonly string[];
  /** The members of other sides; empty if the answers are restricted. */
  readonly stop: readonly (Place & { timeline: string | undefined })[];
  readonly hasQuorum: boolean;
  /** Where to run the commands; undefined unless a voter with a quorum has answered. */
  readonly endpoint: string | undefined;
  /** Its learners, which keep other members from joining. */
  readonly learners: readonly string[];
  /** These let the members of `stop` join. Empty without a quorum, or if a URL is unknown. */
  readonly commands: readonly string[];
  readonly recovery: Recovery | undefined;
  /** The choices for the sides of which no member has answered. */
  readonly notAsked: readonly { keep: readonly Place[]; stop: readonly Place[] }[];
};

export interface EndpointHash {
  readonly endpoint: string;
  readonly hash: HashKVResponse;
}

/**
 * A response that fits into a line or two. It has a separate view for each format: the text, the JSON fields
 * besides the header, the lines after the header in `fields`, and its bytes.
 */
export interface PlainResult {
  readonly kind: 'plain';
  readonly header: ResponseHeader | undefined;
  readonly text: string;
  readonly json: Readonly<Record<string, GoJson>>;
  /** Undefined: not supported by `fields`. */
  readonly fields: readonly string[] | undefined;
  readonly encoded: Uint8Array;
  /** Undefined: not supported by `table`. */
  readonly rows?: Rows;
}

/** The result of a command. Every output format can write each of these. */
export type Result =
  | PlainResult
  | {
      readonly kind: 'get';
      readonly response: RangeResponse;
      readonly valueOnly: boolean;
      /** How `yaml` shows objects; by default without optional parts. */
      readonly objects?: ObjectChoices;
    }
  | { readonly kind: 'put'; readonly response: PutResponse }
  | { readonly kind: 'del'; readonly response: DeleteRangeResponse }
  | { readonly kind: 'txn'; readonly response: TxnResponse }
  | {
      readonly kind: 'watch';
      readonly response: WatchResponse;
      /** How `yaml` shows objects; by default without optional parts. */
      readonly objects?: ObjectChoices;
    }
  | { readonly kind: 'leaseGrant'; readonly response: LeaseGrantResponse }
  | { readonly kind: 'leaseRevoke'; readonly response: LeaseRevokeResponse; readonly id: bigint }
  | { readonly kind: 'leaseKeepAlive'; readonly response: LeaseKeepAliveResponse }
  | {
      readonly kind: 'leaseTimeToLive';
      readonly response: LeaseTimeToLiveResponse;
      readonly withKeys: boolean;
    }
  | { readonly kind: 'leaseList'; readonly response: LeaseLeasesResponse }
  | { readonly kind: 'memberList'; readonly response: MemberListResponse }
  | { readonly kind: 'memberAdd'; readonly response: MemberAddResponse }
  | {
      readonly kind: 'memberChange';
      readonly change: 'removed from' | 'updated in' | 'promoted in';
      readonly id: bigint;
      /** The responses to a removal, an update and a promotion have the same form. */
      readonly response: MemberListResponse;
    }
  | { readonly kind: 'alarm'; readonly response: AlarmResponse }
  | { readonly kind: 'endpointHealth'; readonly endpoints: readonly EndpointHealth[] }
  | {
      readonly kind: 'endpointStatus';
      readonly endpoints: readonly EndpointStatus[];
      readonly reports?: readonly EndpointReport[];
    }
  | { readonly kind: 'endpointHash'; readonly endpoints: readonly EndpointHash[] };
