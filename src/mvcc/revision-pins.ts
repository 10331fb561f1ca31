interface Pin {
  readonly revision: number;
  onAwaited: (() => void) | undefined;
}

/**
 * Revisions that long reads are using. A compaction beyond a pinned revision removes nothing until the pin is
 * released. New reads below it are refused meanwhile, so it does not wait for long.
 */
export class RevisionPins {
  private readonly pinned = new Set<Pin>();
  private readonly onRelease: () => void;

  constructor(onRelease: () => void) {
    this.onRelease = onRelease;
  }

  /**
   * Pins `revision`; the returned function releases it (idempotent). A pin that may last for long needs
   * `onAwaited`, which is called once when a compaction waits for it.
   */
  pin(revision: number, onAwaited?: () => void): () => void {
    const pin = { revision, onAwaited };
    this.pinned.add(pin);
    return () => {
      if (this.pinned.delete(pin)) this.onRelease();
    };
  }

  /** Asks for the release of all pins below `revision`; returns whether there are any. */
  askBelow(revision: number): boolean {
    const below = [...this.pinned].filter((pin) => pin.revision < revision);
    for (const pin of below) {
      const { onAwaited } = pin;
      pin.onAwaited = undefined;
      onAwaited?.();
    }
    return below.some((pin) => this.pinned.has(pin));
  }
}
