import { textOfBytes } from '../../base/byte-text.js';
import type { Terminal } from '../framework/terminal.js';

const LINE_BREAK = 10;

/** Reads lines as they are typed, because interactive commands respond to each line before the next one. */
export class LineReader {
  readonly #chunks: AsyncIterator<Buffer>;
  /** The beginning of a line that has not ended yet. */
  #begun: Buffer[] = [];
  #rest: Buffer = Buffer.alloc(0);

  constructor(input: AsyncIterable<Buffer>) {
    this.#chunks = input[Symbol.asyncIterator]();
  }

  /**
   * The next line without its line break; undefined at the end of input. A last line without a line break does not
   * count: a command that was cut off must not run. {@link nextOrRest} returns it.
   */
  async next(): Promise<string | undefined> {
    for (;;) {
      const end = this.#rest.indexOf(LINE_BREAK);
      if (end >= 0) {
        const line = Buffer.concat([...this.#begun, this.#rest.subarray(0, end)]);
        this.#begun = [];
        this.#rest = this.#rest.subarray(end + 1);
        return textOfBytes(line);
      }
      this.#begun.push(this.#rest);
      this.#rest = Buffer.alloc(0);
      const { done, value } = await this.#chunks.next();
      if (done) return undefined;
      this.#rest = value;
    }
  }

  /** What has arrived beyond the lines that were returned. Does not wait for more. */
  get unread(): string {
    return textOfBytes(Buffer.concat([...this.#begun, this.#rest]));
  }

  /** Like {@link next}, but the last line needs no line break. */
  async nextOrRest(): Promise<string | undefined> {
    const line = await this.next();
    if (line !== undefined) return line;
    const rest = Buffer.concat(this.#begun);
    this.#begun = [];
    return rest.length === 0 ? undefined : textOfBytes(rest);
  }
}

const readers = new WeakMap<Terminal, LineReader>();

/** The only reader of a program's standard input: the line after a password may already have been read with it. */
export function inputLines(terminal: Terminal): LineReader {
  return readers.getOrInsertComputed(terminal, () => new LineReader(terminal.stdin));
}
