/** The interface between commands and their process. */
export interface Terminal {
  readonly stdin: AsyncIterable<Buffer>;
  write(bytes: Uint8Array | string): void;
  /** Like `write`, but does not wait for a slow reader: then the output is dropped. */
  writeOrDrop(bytes: Uint8Array | string): void;
  writeError(text: string): void;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Whether a user sees the output on stderr immediately. */
  readonly showsProgress: boolean;
  /** Calls back on Ctrl-C or when the program should end; returns a function that cancels this. */
  onInterrupt(callback: (signal?: NodeJS.Signals) => void): () => void;
}
