// Runs one test file in a process group of its own, so that nothing that it starts outlives it.
// Windows has no such groups. There, Node.js ends the children of a process with it, unless they are detached.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { makeDirectory, removeDirectory } from './directories.mjs';
import { watchMembers } from './members.mjs';
import { END } from './reporter.mjs';

/** So many of its last lines explain the failure of a whole file. */
const LAST_LINES = 25;
const isWindows = process.platform === 'win32';

const directory = mkdtempSync(join(tmpdir(), 'kvorum-tests-'));
const running = new Set();
const temporaryDirectories = new Set([directory]);
let started = 0;

process.on('exit', () => {
  for (const child of running) killGroup(child);
  for (const path of temporaryDirectories) removeDirectory(path);
});
// A terminal does not signal the other groups.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => process.exit(128 + constants.signals[signal]));
}

function killGroup(child) {
  try {
    if (isWindows) child.kill('SIGKILL');
    else process.kill(-child.pid, 'SIGKILL');
  } catch {
    // The group is empty.
    child.kill('SIGKILL');
  }
}

/** Resolves to the file's `results` (see reporter.mjs), its `output` and its `cost` (see costs.mjs). */
export async function runFile(file, { environment, limitSeconds, isInMemory, countsMembers }) {
  const TMPDIR = makeDirectory({ isInMemory });
  temporaryDirectories.add(TMPDIR);
  const outputPath = join(directory, `${++started}.log`);
  const resultsPath = join(directory, `${started}.jsonl`);
  writeFileSync(resultsPath, '');
  const reporters = [
    '--test-reporter=spec',
    '--test-reporter-destination=stdout',
    `--test-reporter=${new URL('./reporter.mjs', import.meta.url)}`,
    `--test-reporter-destination=${resultsPath}`,
  ];
  const stopWatching = countsMembers ? watchMembers(TMPDIR) : undefined;
  const startMs = performance.now();
  const log = openSync(outputPath, 'a');
  const child = spawn(process.execPath, [...process.execArgv, ...reporters, resolve(file)], {
    env: {
      ...process.env,
      TMPDIR,
      ...(isWindows && { TEMP: TMPDIR, TMP: TMPDIR }),
      ...environment,
    },
    stdio: ['ignore', log, log],
    // On Windows, each child of a detached process would open a console window.
    detached: !isWindows,
  });
  closeSync(log);
  let trouble = await waitForEnd(child, limitSeconds);
  const cost = {
    seconds: (performance.now() - startMs) / 1000,
    cpuSeconds: 0,
    members: stopWatching?.(),
  };
  removeDirectory(TMPDIR);
  temporaryDirectories.delete(TMPDIR);

  const output = readFileSync(outputPath, 'utf8');
  const lines = readFileSync(resultsPath, 'utf8').split('\n').slice(0, -1);
  if (lines.at(-1)?.startsWith(END)) cost.cpuSeconds = Number(lines.pop().slice(END.length));
  else trouble ??= 'it ended before its tests';
  const results = lines.map((line) => JSON.parse(line));
  if (results.length === 0) trouble ??= 'it has run no test';
  const isExplained = child.exitCode === 1 && results.some(({ outcome }) => outcome === 'failed');
  if (trouble !== undefined && !isExplained) {
    const text = [trouble, ...output.split('\n').slice(-LAST_LINES)].join('\n');
    results.push({ name: 'the whole file', outcome: 'failed', text });
  }
  return { results, output, cost };
}

/** Resolves to what was wrong with the end of the process, if anything. */
async function waitForEnd(child, limitSeconds) {
  running.add(child);
  let hangs = false;
  const timer = setTimeout(() => {
    hangs = true;
    killGroup(child);
  }, limitSeconds * 1000);
  const [code, signal] = await once(child, 'exit');
  clearTimeout(timer);
  killGroup(child);
  running.delete(child);
  if (hangs) return `it hangs: no end after ${limitSeconds} s`;
  return code === 0 ? undefined : `its process ended with ${signal ?? code}`;
}
