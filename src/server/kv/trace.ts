/**
 * A record of how a transaction was executed, which is enough to create its response later. Applying a
 * transaction reads no keys for the response, because only the member with the client needs it.
 */
export interface TxnTrace {
  readonly succeeded: boolean;
  /** One for each operation of the selected branch, in order. */
  readonly ops: readonly OpTrace[];
}

export interface OpTrace {
  /** Number of changes made by the whole transaction, including nested ones, before this operation. */
  readonly changesBefore: number;
  /** Number of keys that it deleted; 0 for other operations. */
  readonly deleted: number;
  /** The trace of a nested transaction. */
  readonly nested: TxnTrace | undefined;
}
