import { GrpcCode } from '../../base/errors.js';
import {
  FindingsRequest,
  FindingsResponse,
  HistoryRequest,
  HistoryResponse,
  RevisionAtRequest,
  RevisionAtResponse,
  RevisionsRequest,
  RevisionsResponse,
  UsageRequest,
  type UsageRequest_Order,
  UsageResponse,
} from '../../proto/generated/kvorumpb.js';
import type { Method } from './connection.js';
import type { CallError } from './grpc/status.js';

/** Methods that servers other than kvorum do not have. */
const INSPECT = '/kvorumpb.Inspect';

export const USAGE: Method<UsageRequest, UsageResponse> = {
  path: `${INSPECT}/Usage`,
  encode: UsageRequest.encode,
  decode: UsageResponse.decode,
  encodeResponse: UsageResponse.encode,
  repeatable: true,
};

export const REVISION_AT: Method<RevisionAtRequest, RevisionAtResponse> = {
  path: `${INSPECT}/RevisionAt`,
  encode: RevisionAtRequest.encode,
  decode: RevisionAtResponse.decode,
  encodeResponse: RevisionAtResponse.encode,
  repeatable: true,
};

export const REVISIONS: Method<RevisionsRequest, RevisionsResponse> = {
  path: `${INSPECT}/Revisions`,
  encode: RevisionsRequest.encode,
  decode: RevisionsResponse.decode,
  encodeResponse: RevisionsResponse.encode,
  repeatable: true,
};

export const HISTORY: Method<HistoryRequest, HistoryResponse> = {
  path: `${INSPECT}/History`,
  encode: HistoryRequest.encode,
  decode: HistoryResponse.decode,
  encodeResponse: HistoryResponse.encode,
  repeatable: true,
};

export const FINDINGS: Method<FindingsRequest, FindingsResponse> = {
  path: `${INSPECT}/Findings`,
  encode: FindingsRequest.encode,
  decode: FindingsResponse.decode,
  encodeResponse: FindingsResponse.encode,
  repeatable: true,
};

/** The request of `usage`, for kvorum and etcd. */
export interface UsageQuery {
  readonly prefix: Buffer;
  readonly delimiter: Buffer;
  readonly limit: number;
  readonly order: UsageRequest_Order;
  readonly serializable: boolean;
}

/** The request of `history`, for kvorum and etcd. */
export interface HistoryQuery {
  readonly key: Buffer;
  /** Infinite: all versions. */
  readonly limit: number;
  readonly keysOnly: boolean;
  readonly serializable: boolean;
}

/** Whether a call failed because the server is not kvorum, or an older version. */
export function isUnknownMethod(error: unknown): boolean {
  return (error as Partial<CallError> | null)?.code === GrpcCode.unimplemented;
}
