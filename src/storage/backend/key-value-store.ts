/** Changes that are written in one step. The methods copy keys and values. */
export interface StoreBatch {
  put(key: Buffer, value: Buffer): unknown;
  del(key: Buffer): unknown;
  /** Resolves when readers see the changes. */
  write(): Promise<void>;
}

/** A part of the keys. */
export interface StoreRange {
  /** First key, inclusive. */
  readonly gte: Buffer;
  /** End, exclusive. */
  readonly lt: Buffer;
}

/** The records of a range at the time when the view was created. */
export interface StoreView {
  /** Continues at the first key that is not below `key`. */
  seek(key: Buffer): void;
  /** The next pairs, at most `size`; an empty list at the end. */
  nextv(size: number): Promise<[Buffer, Buffer][]>;
  close(): Promise<void>;
}

/** Sorted keys with their values. */
export interface KeyValueStore {
  getSync(key: Buffer): Buffer | undefined;
  batch(): StoreBatch;
  /** No write may be in progress. */
  view(range: StoreRange): StoreView;
  close(): Promise<void>;
}
