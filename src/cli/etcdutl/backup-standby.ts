import { BackupError } from '../../backup/index.js';
import { systemClock } from '../../base/clock.js';
import { followBackup, promoteStandby, type StandbyPosition } from '../../recovery/backup/index.js';
import { initialClusterOf } from '../../server/state/initial-cluster.js';
import { nodeDisk } from '../../storage/disk.js';
import { UsageError } from '../framework/arguments.js';
import type { Command, Invocation } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { booleanOption, type OptionSpec, textOption } from '../framework/options.js';
import {
  BUMP_OPTION,
  CLUSTER_OPTION,
  chooseCluster,
  explained,
  KEY_OPTION,
  onlyUrl,
  openBackup,
  openParts,
  timeText,
} from './backup-parts.js';
import type { UtlContext } from './context.js';
import { initialMembers, MEMBER_OPTIONS } from './new-member.js';
import { prepareHandOver } from './owner.js';
import { warnOfUsedDirectories } from './used-directories.js';

const DATA_DIR_OPTION = textOption('data-dir', '', 'the directory of the standby');

function dataDirOf({ options }: Invocation): string {
  const dataDir = options.text(DATA_DIR_OPTION.name);
  if (dataDir === '') throw new UsageError('--data-dir is required');
  return dataDir;
}

function positionOf({ options }: Invocation): StandbyPosition | undefined {
  const text = options.text('position');
  if (text === '') return undefined;
  const [, timeline, index] = /^([0-9TZ.]+)\/(\d{1,15})$/.exec(text) ?? [];
  if (timeline !== undefined) return { timeline, index: Number(index) };
  throw new UsageError(
    `--position takes what the first promotion has printed, not ${JSON.stringify(text)}`,
  );
}

/** Those of these options that are set, for a command that is printed. */
function flagsOf({ options }: Invocation, ...specs: readonly OptionSpec[]): string[] {
  return specs
    .filter(({ name }) => options.isSet(name))
    .map(
      ({ name, kind }) =>
        `--${name}=${kind === 'text' ? options.text(name) : options.integer(name)}`,
    );
}

async function dependenciesOf({ logger }: UtlContext, invocation: Invocation) {
  const parts = await openParts(onlyUrl(invocation), invocation.options.text(KEY_OPTION.name));
  const keyFlags = flagsOf(invocation, KEY_OPTION);
  return { ...parts, keyFlags, disk: nodeDisk, clock: systemClock, logger };
}

/** @throws BackupError if there is no backup, or there are several clusters to choose from */
async function savedCluster(invocation: Invocation): Promise<string> {
  const { options } = invocation;
  const url = onlyUrl(invocation);
  const opened = await openBackup(url, options.text(KEY_OPTION.name));
  const [timeline] = chooseCluster(opened, options.text(CLUSTER_OPTION.name), {}).timelines;
  if (timeline === undefined) throw new BackupError(`there is no backup to follow at ${url}`);
  return timeline.cluster;
}

export const follow: Command<UtlContext> = {
  usage: 'backup follow <url> --data-dir {standby dir} [options]',
  summary: 'Keeps a standby seconds behind a backup, until "backup promote" takes over',
  options: [KEY_OPTION, CLUSTER_OPTION, DATA_DIR_OPTION],
  run: (context, invocation) =>
    explained(async () => {
      const dataDir = dataDirOf(invocation);
      const dependencies = await dependenciesOf(context, invocation);
      await warnOfUsedDirectories({ dataDir, name: 'default' }, context.terminal);
      const stopping = new AbortController();
      const stopListening = context.terminal.onInterrupt?.(() => {
        stopping.abort();
        for (const part of [dependencies.storage, dependencies.hiddenStorage]) part.close?.();
      });
      const options = {
        dataDir,
        signal: stopping.signal,
        cluster: invocation.options.text(CLUSTER_OPTION.name),
        chooseCluster: () => savedCluster(invocation),
      };
      const isPromoted = await followBackup(options, dependencies).finally(stopListening);
      // Only a promotion is a success, so that `backup follow … && etcd …` starts the member.
      if (!isPromoted) throw new CommandError(EXIT.interrupted, 'the standby was stopped');
      context.terminal.write(`${dataDir} is promoted: its member can start\n`);
    }),
};

export const promote: Command<UtlContext> = {
  usage: 'backup promote <url> --data-dir {standby dir} [options]',
  summary: 'Makes a standby the data directory of a member, within seconds',
  options: [
    KEY_OPTION,
    booleanOption('force', 'also if the old cluster still writes, or the backup cannot be read'),
    textOption('position', '', 'for further members: what the first promotion has printed'),
    BUMP_OPTION,
    DATA_DIR_OPTION,
    ...MEMBER_OPTIONS.filter(({ name }) => name !== DATA_DIR_OPTION.name),
  ],
  run: (context, invocation) =>
    explained(async () => {
      const { options } = invocation;
      const request = {
        dataDir: dataDirOf(invocation),
        walDir: options.text('wal-dir'),
        name: options.text('name'),
        ...(await initialMembers(invocation, context.logger)),
        initialClusterToken: options.text('initial-cluster-token'),
        isForced: options.boolean('force'),
        position: positionOf(invocation),
        revisionBump: options.isGiven('bump-revision')
          ? options.integer('bump-revision')
          : undefined,
        restoreFlags: flagsOf(invocation, ...MEMBER_OPTIONS, BUMP_OPTION),
        timeoutMs: context.options.duration('timeout'),
      };
      const dependencies = await dependenciesOf(context, invocation);
      await warnOfUsedDirectories({ ...request, ...initialClusterOf(request) }, context.terminal);
      const { timeline, index, revision, unixMs, revisionBump } = await promoteStandby(
        { ...request, handOver: prepareHandOver(request.dataDir, request.walDir, context.logger) },
        dependencies,
      );
      const { terminal } = context;
      terminal.write(`${request.dataDir} holds revision ${revision}, of ${timeText(unixMs)}\n`);
      if (request.initialMembers.length === 1) return;
      const same = `--position=${timeline}/${index} --bump-revision=${revisionBump}`;
      terminal.write(`promote the other members with ${same}\n`);
    }),
};
