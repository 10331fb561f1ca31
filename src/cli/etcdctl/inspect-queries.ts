import { GrpcCode } from '../../base/errors.js';
import type { UsageRequest_Order } from '../../proto/generated/kvorumpb.js';
import type { CallError } from './grpc/status.js';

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

/** Whether a call failed because the server lacks the method, as an etcd does. */
export function isUnknownMethod(error: unknown): boolean {
  return (error as Partial<CallError> | null)?.code === GrpcCode.unimplemented;
}
