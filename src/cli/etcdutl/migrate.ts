import { join, resolve } from 'node:path';
import { systemClock } from '../../base/clock.js';
import {
  checkMigration,
  forgetEtcd,
  MigrationRefusedError,
  returnToEtcd,
} from '../../recovery/migration/index.js';
import { hasCode, nodeDisk } from '../../storage/disk.js';
import { formatBytes } from '../etcdctl/output/rows.js';
import { UsageError } from '../framework/arguments.js';
import type { Command, Invocation } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { booleanOption, textOption } from '../framework/options.js';
import { ProgressBar } from '../framework/progress-bar.js';
import { warningForClients } from './client-changes.js';
import type { UtlContext } from './context.js';
import { linesOf, migrationCheckRow, rowPrinter } from './output.js';
import { forOwnerOf, prepareHandOver } from './owner.js';
import { mustExist } from './snapshot.js';
import { withSnapshotArgument } from './source.js';

type Task = (context: UtlContext, invocation: Invocation) => Promise<void>;

/** `.` and `..` are not names to which a suffix can be added. */
function directoryBeside(dataDir: string): string {
  const named = /(^|\/)\.{0,2}\/*$/.test(dataDir) ? resolve(dataDir) : dataDir;
  return `${named.replace(/\/+$/, '')}-for-etcd`;
}

/** In a container, often nothing but the data directory can be written. */
function isUnwritable(error: unknown, directory: string): error is Error {
  if (!['EROFS', 'EACCES', 'EPERM', 'ENOTDIR'].some((code) => hasCode(error, code))) return false;
  const { path } = error as NodeJS.ErrnoException;
  return path !== undefined && resolve(path).startsWith(resolve(directory));
}

/** Writes a data directory for etcd. */
async function returnToEtcdData(
  { terminal, logger }: UtlContext,
  { options }: Invocation,
): Promise<void> {
  const dataDir = options.text('data-dir');
  const outputDir = options.text('output-dir') || directoryBeside(dataDir);
  using progress = new ProgressBar(terminal, 'Writing the database');
  try {
    const request = {
      dataDir,
      outputDir,
      walDir: options.text('wal-dir'),
      targetVersion: options.text('target-version') || undefined,
    };
    const tools = {
      disk: nodeDisk,
      clock: systemClock,
      logger,
      onProgress: (written: number, all: number) => progress.show(written, all),
    };
    const handOver = prepareHandOver(dataDir, outputDir, logger);
    const { clusterVersion } = await forOwnerOf(dataDir, () => returnToEtcd(request, tools));
    await handOver(outputDir);
    const release = clusterVersion?.replace(/\.0$/, '') ?? 'any version';
    terminal.write(`${outputDir} is ready for etcd ${release}.\n`);
    // With the old WAL, etcd 3.6 may not find the entry at which its database starts.
    if (request.walDir !== '')
      terminal.write('It contains the WAL too: start etcd without --wal-dir.\n');
  } catch (error) {
    if (options.text('output-dir') !== '' || !isUnwritable(error, outputDir)) throw error;
    const advice = `choose another --output-dir, such as ${join(dataDir, 'for-etcd')}`;
    throw new CommandError(EXIT.error, `${error.message}: ${advice}`);
  }
}

/** Reports what the first start on etcd's data would do. */
async function check({ terminal, options: global }: UtlContext, invocation: Invocation) {
  const format = global.text('write-out');
  const print = format === 'simple' ? linesOf : rowPrinter(format);
  const { options } = invocation;
  const [source] = invocation.arguments;
  const tools = { disk: nodeDisk, clock: systemClock };
  const found = await (source === undefined
    ? checkMigration({ dataDir: options.text('data-dir'), walDir: options.text('wal-dir') }, tools)
    : withSnapshotArgument(source, terminal, (snapshotPath) => {
        mustExist(snapshotPath);
        return checkMigration({ snapshotPath }, tools);
      }));
  terminal.write(print(migrationCheckRow(found)));
  terminal.writeError(warningForClients(found.clusterVersion));
}

async function forget({ terminal }: UtlContext, { options }: Invocation): Promise<void> {
  const { path, sizeBytes } = await forgetEtcd(options.text('data-dir'), nodeDisk);
  terminal.write(`Removed ${path} (${formatBytes(sizeBytes)}).\n`);
}

/** The requested task; exactly one must be given. */
function taskOf({ options }: Invocation): Task {
  const to = options.text('to');
  if (to !== '' && to !== 'etcd')
    throw new UsageError(`--to must be "etcd", not ${JSON.stringify(to)}`);
  const tasks: Task[] = [];
  if (to === 'etcd') tasks.push(returnToEtcdData);
  if (options.boolean('check')) tasks.push(check);
  if (options.boolean('forget')) tasks.push(forget);
  const [task] = tasks;
  if (task === undefined || tasks.length > 1) {
    throw new UsageError('one of --check, --to=etcd and --forget is required');
  }
  return task;
}

export const migrate: Command<UtlContext> = {
  usage: 'migrate (--check | --to etcd | --forget) (--data-dir {directory} | {snapshot file})',
  summary: 'Checks the data of etcd before kvorum uses it, and converts data back for etcd',
  options: [
    textOption('data-dir', '', 'data directory of a member that is not running'),
    textOption('wal-dir', '', 'directory of its WAL, if not in the data directory'),
    booleanOption('check', 'check whether kvorum can start on the data, without changing it'),
    textOption(
      'to',
      '',
      '"etcd": write a data directory with which etcd can start as the same member',
    ),
    textOption('output-dir', '', 'where to write it; by default <data-dir>-for-etcd'),
    textOption('target-version', '', 'for a cluster of one member: the version of etcd, like 3.6'),
    booleanOption('forget', 'delete the old database of etcd'),
  ],
  async run(context, invocation) {
    const task = taskOf(invocation);
    const isFile = task === check && invocation.arguments.length === 1;
    if (!isFile && invocation.arguments.length > 0) {
      throw new UsageError(`accepts no arguments, received ${invocation.arguments.length}`);
    }
    if (!isFile && !invocation.options.isGiven('data-dir')) {
      throw new UsageError('required flag(s) "data-dir" not set');
    }
    try {
      await task(context, invocation);
    } catch (error) {
      if (error instanceof MigrationRefusedError) throw new CommandError(EXIT.error, error.message);
      throw error;
    }
  },
};
