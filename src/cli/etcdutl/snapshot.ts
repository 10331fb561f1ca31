import { existsSync } from 'node:fs';
import { systemClock } from '../../base/clock.js';
import { restoreSnapshot, snapshotStatus } from '../../server/restore/index.js';
import type { Command, CommandGroup, Invocation } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { booleanOption, integerOption, type OptionSpec } from '../framework/options.js';
import { ProgressBar } from '../framework/progress-bar.js';
import type { UtlContext } from './context.js';
import { initialMembers, MEMBER_OPTIONS } from './new-member.js';
import { rowPrinter, statusRow } from './output.js';
import { forOwnersOf } from './owner.js';

const badArguments = (message: string): CommandError =>
  new CommandError(EXIT.badArguments, message);

function onlyFile(invocation: Invocation, name: string): string {
  const [path] = invocation.arguments;
  if (path === undefined || invocation.arguments.length > 1) {
    throw badArguments(`snapshot ${name} requires exactly one argument`);
  }
  return path;
}

/** @throws CommandError with Go's text */
export function mustExist(path: string, call = 'stat'): void {
  if (existsSync(path)) return;
  throw new CommandError(EXIT.error, `${call} ${path}: no such file or directory`);
}

const status: Command<UtlContext> = {
  usage: 'snapshot status <filename>',
  summary: 'Shows hash, newest revision, number of keys and size of a snapshot file',
  options: [],
  async run({ terminal, options }, invocation) {
    const path = onlyFile(invocation, 'status');
    mustExist(path);
    const print = rowPrinter(options.text('write-out'));
    terminal.write(print(statusRow(await snapshotStatus(path))));
  },
};

async function runRestore({ logger, terminal }: UtlContext, invocation: Invocation): Promise<void> {
  const { options } = invocation;
  const snapshotPath = onlyFile(invocation, 'restore');
  const revisionBump = options.integer('bump-revision');
  if (revisionBump > 0 !== options.boolean('mark-compacted')) {
    throw badArguments('--mark-compacted required if --revision-bump > 0');
  }
  const name = options.text('name');
  const members = await initialMembers(invocation, logger);
  mustExist(snapshotPath, 'open');
  const progress = new ProgressBar(terminal, 'Restoring the snapshot');
  const onProgress = (copiedBytes: number, fileBytes: number): void =>
    progress.show(copiedBytes, fileBytes);
  const request = {
    snapshotPath,
    dataDir: options.text('data-dir') || `${name}.etcd`,
    walDir: options.text('wal-dir'),
    name,
    initialMembers: members,
    initialClusterToken: options.text('initial-cluster-token'),
    skipHashCheck: options.boolean('skip-hash-check'),
    revisionBump,
  };
  try {
    await forOwnersOf(request, logger, () =>
      restoreSnapshot(request, { clock: systemClock, logger, onProgress }),
    );
  } finally {
    progress.finish();
  }
}

const RESTORE_OPTIONS: readonly OptionSpec[] = [
  ...MEMBER_OPTIONS,
  booleanOption(
    'skip-hash-check',
    'accept a file without a SHA-256, such as one copied from a data directory',
  ),
  {
    ...integerOption('initial-memory-map-size', 'accepted without effect'),
    kind: 'unsigned',
  },
  {
    ...integerOption('bump-revision', 'number to add to the newest revision of the file'),
    kind: 'unsigned',
  },
  booleanOption(
    'mark-compacted',
    'mark all earlier revisions as compacted; required with --bump-revision',
  ),
];

const restore: Command<UtlContext> = {
  usage: 'snapshot restore <filename> --data-dir {output dir} [options]',
  summary: 'Creates the data directory of a member from a snapshot file',
  options: RESTORE_OPTIONS,
  run: runRestore,
};

export const snapshot: CommandGroup<UtlContext> = {
  summary: 'Checks and restores snapshot files',
  options: [],
  commands: { restore, status },
};
