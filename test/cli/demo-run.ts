import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import type { Cleanup } from '../support/cleanup.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { TerminalRun } from '../support/terminal.js';

/** Starts `kvorum demo` on a terminal, in the way that `program` says, and reads its advice. */
export async function startDemo(
  cleanup: Cleanup,
  cwd: string,
  program: string,
  path = process.env.PATH ?? '',
) {
  const temporary = temporaryDirectory(cleanup);
  const terminal = new TerminalRun(cleanup, `PATH=$DEMO_PATH; exec ${program} demo`, {
    cwd,
    environment: { TMPDIR: temporary, DEMO_PATH: path },
  });
  const [advice = '', uiUrl = '', order = ''] = await terminal.shows(
    /second terminal.*\n((?: {2}.*\n)+)[^$]*open (\S+) .*\n {2}(stop \d)\n[^$]*behind\.\n/,
  );
  return {
    terminal,
    uiUrl,
    /** The line that stops the leader. */
    order,
    /** Runs the lines for the second terminal as they are printed. */
    async followAdvice(): Promise<string> {
      const args = ['-c', `set -e; cd "$0"\n${advice}`, cwd];
      const { stdout, stderr } = await runCommand('/bin/sh', args, { environment: { PATH: path } });
      assert.match(stdout, /^OK\ngreeting\nhello\n./, stderr);
      return stdout;
    },
    /** Presses Ctrl-C, and checks that nothing is left. */
    async end(): Promise<void> {
      terminal.type('\x03');
      assert.equal(await terminal.ended, 0, terminal.screen);
      assert.match(terminal.screen, /its data is deleted/);
      assert.deepEqual(leftIn(temporary), []);
    },
    left: () => leftIn(temporary),
  };
}

/** npm keeps its compiled code in the same place. */
const leftIn = (directory: string): string[] =>
  readdirSync(directory).filter((name) => name !== 'node-compile-cache');
