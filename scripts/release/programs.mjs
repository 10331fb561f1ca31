// How the steps of a release run other programs.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The log of an image's build is the longest output. */
const MAX_OUTPUT_BYTES = 64 << 20;

export const programs = {
  /** Returns the standard output. @throws Error with the program's output, if it fails */
  run([program, ...args], options = {}) {
    const all = { encoding: 'utf8', maxBuffer: MAX_OUTPUT_BYTES, ...options };
    const { status, stdout, stderr, error } = spawnSync(program, args, all);
    if (status === 0) return stdout;
    throw new Error(`${program} ${args.join(' ')} failed:\n${error?.message ?? stderr ?? ''}`);
  },

  /**
   * Asks a registry for something; undefined if the error matches `absent`. Any other error is
   * thrown: a registry that is down must not look empty.
   */
  find(command, absent) {
    try {
      return this.run(command);
    } catch (error) {
      if (absent.test(error.message)) return undefined;
      throw error;
    }
  },
};

/** Prints the commands of a first attempt, and runs none. */
export const rehearsal = {
  isRehearsal: true,
  run: (command) => console.log(`would run: ${command.join(' ')}`),
  find: () => undefined,
};

/** Gives `work` an empty directory, and removes it afterwards. */
export async function withDirectory(work) {
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-release-'));
  try {
    return await work(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
