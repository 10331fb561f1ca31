import type { Terminal } from './terminal.js';

const WIDTH = 40;
const REDRAW_INTERVAL_MS = 100;

/**
 * A progress bar on stderr for long operations. Not shown unless a user is watching the terminal.
 */
export class ProgressBar {
  readonly #terminal: Pick<Terminal, 'showsProgress' | 'writeError'>;
  readonly #title: string;
  #drawnMs = Number.NEGATIVE_INFINITY;
  /** Whether the cursor is at the end of the bar. */
  #isOpen = false;
  #isComplete = false;

  constructor(terminal: Pick<Terminal, 'showsProgress' | 'writeError'>, title: string) {
    this.#terminal = terminal;
    this.#title = title;
  }

  /** Shows the progress. */
  show(done: number, total: number): void {
    if (!this.#terminal.showsProgress || this.#isComplete) return;
    const nowMs = performance.now();
    if (nowMs - this.#drawnMs < REDRAW_INTERVAL_MS && done < total) return;
    this.#drawnMs = nowMs;
    const share = total > 0 ? Math.min(done / total, 1) : 1;
    const filled = Math.round(share * WIDTH);
    const bar = `${'='.repeat(filled)}${' '.repeat(WIDTH - filled)}`;
    this.#terminal.writeError(`\r${this.#title} [${bar}] ${Math.floor(share * 100)}%`);
    this.#isOpen = true;
    this.#isComplete = share === 1;
    if (this.#isComplete) this.finish();
  }

  /** Ends the line, if there is one. */
  finish(): void {
    if (this.#isOpen) this.#terminal.writeError('\n');
    this.#isOpen = false;
  }

  [Symbol.dispose](): void {
    this.finish();
  }
}
