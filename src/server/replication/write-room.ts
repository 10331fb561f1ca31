/** The call in which a request has arrived. It is over when its client has given up. */
export interface ClientCall {
  readonly isOver?: boolean;
  /** The request waits for a leader like any other, but is not repeated if that leader loses it. */
  readonly isSentOnce?: boolean;
}

/** An entry that is not in the log yet. */
export interface PendingWrite {
  readonly entry: Uint8Array;
  /** It waits no longer than this, on the monotonic clock. */
  readonly untilMs: number;
  /** The stamp of another member's proposal, which that member repeats in a later term; 0 if it has none. */
  readonly onlyInTerm?: number;
  readonly call?: ClientCall | undefined;
  /** Called when Raft has taken it, with `RawNode.proposalTerm`. */
  readonly sent?: (term: number) => void;
  /** Answers its client, if that is one of this member. */
  readonly refuse?: (error: Error) => void;
}

/** The disk space for new entries. */
export interface WriteRoom {
  /** Calls `propose` and returns true if all of them have room. */
  ifRoom(entries: readonly Uint8Array[], propose: () => void): boolean;
  /** Proposes each write as soon as it has room, or refuses it. */
  offer(writes: readonly PendingWrite[]): void;
}
