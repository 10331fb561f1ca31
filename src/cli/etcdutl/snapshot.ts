import { existsSync } from 'node:fs';
import { systemClock } from '../../base/clock.js';
import { restoreSnapshot, snapshotStatus } from '../../recovery/restore/index.js';
import { memberBehind } from '../../recovery/restore/snapshot-file.js';
import { restoreMemberDirectory, salvageSnapshot } from '../../recovery/salvage/index.js';
import { initialClusterOf } from '../../server/state/initial-cluster.js';
import { nodeDisk } from '../../storage/disk.js';
import { checkSnapshotTarget } from '../etcdctl/file-errors.js';
import { UsageError } from '../framework/arguments.js';
import {
  type Command,
  type CommandGroup,
  type Invocation,
  onlyArgument,
} from '../framework/command.js';
import { badArguments, CommandError, EXIT } from '../framework/exit.js';
import {
  booleanOption,
  type OptionSpec,
  textOption,
  unsignedOption,
} from '../framework/options.js';
import { ProgressBar } from '../framework/progress-bar.js';
import type { UtlContext } from './context.js';
import { initialMembers, MEMBER_OPTIONS } from './new-member.js';
import { rowPrinter, statusRow } from './output.js';
import { forOwnersOf } from './owner.js';
import { withSnapshotArgument } from './source.js';
import { warnOfUsedDirectories } from './used-directories.js';

function onlyFile(invocation: Invocation, name: string): string {
  return onlyArgument(invocation, `snapshot ${name} requires exactly one argument`);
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
    await withSnapshotArgument(onlyFile(invocation, 'status'), terminal, async (path) => {
      mustExist(path);
      const print = rowPrinter(options.text('write-out'));
      terminal.write(print(statusRow(await snapshotStatus(path))));
    });
  },
};

async function runRestore(
  snapshotPath: string,
  { logger, terminal }: UtlContext,
  invocation: Invocation,
): Promise<void> {
  const { options } = invocation;
  const revisionBump = options.integer('bump-revision');
  if (revisionBump > 0 !== options.boolean('mark-compacted')) {
    throw badArguments('--mark-compacted required if --revision-bump > 0');
  }
  const name = options.text('name');
  const members = await initialMembers(invocation, logger);
  const skipHashCheck = options.boolean('skip-hash-check');
  const dir = skipHashCheck ? await memberBehind(snapshotPath, nodeDisk) : undefined;
  if (dir === undefined) mustExist(snapshotPath, 'open');
  using progress = new ProgressBar(terminal, 'Restoring the snapshot');
  const onProgress = (copiedBytes: number, fileBytes: number): void =>
    progress.show(copiedBytes, fileBytes);
  const request = {
    snapshotPath,
    dataDir: options.text('data-dir') || `${name}.etcd`,
    walDir: options.text('wal-dir'),
    name,
    ...members,
    initialClusterToken: options.text('initial-cluster-token'),
    skipHashCheck,
    revisionBump,
  };
  const tools = { disk: nodeDisk, clock: systemClock, logger };
  await warnOfUsedDirectories({ ...request, ...initialClusterOf(request) }, terminal);
  await forOwnersOf(request, logger, () =>
    dir === undefined
      ? restoreSnapshot(request, { ...tools, onProgress })
      : restoreMemberDirectory(dir, request, tools),
  );
}

const RESTORE_OPTIONS: readonly OptionSpec[] = [
  ...MEMBER_OPTIONS,
  booleanOption(
    'skip-hash-check',
    'accept a file without a SHA-256, such as one copied from a data directory',
  ),
  unsignedOption('initial-memory-map-size', '0', 'accepted without effect'),
  unsignedOption('bump-revision', '0', 'number to add to the newest revision of the file'),
  booleanOption(
    'mark-compacted',
    'mark all earlier revisions as compacted; required with --bump-revision',
  ),
];

const restore: Command<UtlContext> = {
  usage: 'snapshot restore <filename> --data-dir {output dir} [options]',
  summary: 'Creates the data directory of a member from a snapshot file',
  options: RESTORE_OPTIONS,
  run: (context, invocation) =>
    withSnapshotArgument(onlyFile(invocation, 'restore'), context.terminal, (path) =>
      runRestore(path, context, invocation),
    ),
};

const salvage: Command<UtlContext> = {
  usage: 'snapshot salvage <filename> --data-dir {damaged dir} [options]',
  summary: 'Makes a snapshot file of what is readable in a data directory',
  isAddition: true,
  options: [
    textOption('data-dir', '', 'of a member or a standby, or a copy of it; it is only read'),
    textOption('wal-dir', '', 'directory of the WAL, if not in the data directory'),
    booleanOption('skip-gaps', 'also apply the WAL entries that follow lost ones'),
  ],
  async run({ terminal, logger }, invocation) {
    const { options } = invocation;
    const path = onlyFile(invocation, 'salvage');
    const dataDir = options.text('data-dir');
    if (dataDir === '') throw new UsageError('--data-dir is required');
    checkSnapshotTarget(path, EXIT.error);
    const { revision, isExact, notes } = await salvageSnapshot(
      path,
      { dataDir, walDir: options.text('wal-dir'), skipsGaps: options.boolean('skip-gaps') },
      { disk: nodeDisk, clock: systemClock, logger },
    );
    terminal.write(`${path} holds ${isExact ? 'all' : 'a part'} of revision ${revision}\n`);
    for (const note of notes) terminal.write(`note: ${note}\n`);
  },
};

export const snapshot: CommandGroup<UtlContext> = {
  summary: 'Checks and restores snapshot files',
  options: [],
  commands: { restore, salvage, status },
};
