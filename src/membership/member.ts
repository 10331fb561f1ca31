/** A member as known to all members. */
export interface Member {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  /** Empty until the member has started and published its name. */
  readonly name: string;
  readonly clientUrls: readonly string[];
  /** Only on members that are or were voters with a witness. A restore drops it with the members. */
  readonly witness?: WitnessUse;
  /** The last move of the cluster: its entry, and the URLs that it gave this member. */
  readonly moved?: Landmark & { readonly peerUrls: readonly string[] };
}

/** An entry of the Raft log by which members check that they are on the same timeline. */
export interface Landmark {
  readonly index: number;
  readonly term: number;
}

/** How a cluster of two uses its witness. */
export interface WitnessUse {
  /**
   * A random id that distinguishes this cluster's records from those of another cluster with the
   * same ids. It has nothing to do with the lineage of a backup; the name is stored, so it stays.
   */
  readonly lineage: string;
  /** The index of the entry that has switched the witness on; 0 if it is off. */
  readonly epoch: number;
}

/** The new peer URLs of all members, by their ids in hexadecimal. */
export type Addresses = Readonly<Record<string, readonly string[]>>;

/** Where the members are, while the store still has their old addresses. */
export interface Destination {
  /** Until the store has applied this entry, it cannot show that the move is over. */
  readonly index: number;
  /** That entry is the move, and is committed. */
  readonly isDecided: boolean;
  urlsOf(member: Member): readonly string[];
}
