import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import {
  acceptTimeline,
  chainsOf,
  disputeText,
  findDamage,
  isDisputed,
  isUnrelated,
  lineageAt,
  type Moment,
  mainLineageOf,
  passedOver,
  readCatalog,
  type Timeline,
  timelinesOf,
  unrelatedText,
} from '../../backup/index.js';
import { systemClock } from '../../base/clock.js';
import { REMOVAL, removeAtExit } from '../../base/remove-at-exit.js';
import { type Restored, rehearseRestore, restoreBackup } from '../../recovery/backup/index.js';
import { initialClusterOf } from '../../server/state/initial-cluster.js';
import { nodeDisk } from '../../storage/disk.js';
import { alignColumns } from '../etcdctl/output/columns.js';
import { encodeGoJson } from '../etcdctl/output/go-json.js';
import { formatBytes } from '../etcdctl/output/rows.js';
import { draw } from '../etcdctl/output/table.js';
import { UsageError } from '../framework/arguments.js';
import type { Command, CommandGroup, Invocation } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import {
  booleanOption,
  type OptionSpec,
  textOption,
  unsignedOption,
} from '../framework/options.js';
import {
  BUMP_OPTION,
  CLUSTER_OPTION,
  chooseCluster,
  explained,
  isNewestHidden,
  KEY_OPTION,
  namedTimeline,
  type OpenBackup,
  onlyUrl,
  openBackup,
  openParts,
  timeText,
} from './backup-parts.js';
import { follow, promote } from './backup-standby.js';
import type { UtlContext } from './context.js';
import { atOption, momentWarning, TIME_EXAMPLES, wantedMoment } from './moment.js';
import { initialMembers, MEMBER_OPTIONS } from './new-member.js';
import { forOwnersOf } from './owner.js';
import { makeTemporaryDirectory } from './source.js';
import { warnOfUsedDirectories } from './used-directories.js';

/** Runs a command on the backup location given as its argument. `mayBeEmpty`: it needs no backup there. */
function onBackup(
  run: (backup: OpenBackup, context: UtlContext, invocation: Invocation) => Promise<void>,
  { mayBeEmpty = false } = {},
): Command<UtlContext>['run'] {
  return (context, invocation) =>
    explained(async () => {
      const opened = await openBackup(
        onlyUrl(invocation),
        invocation.options.text(KEY_OPTION.name),
        mayBeEmpty ? (text) => context.terminal.writeError(`note: ${text}\n`) : undefined,
      );
      await run(opened, context, invocation);
    });
}

/** A period without a gap, in which every moment can be restored. */
function rangesOf(timelines: readonly Timeline[]) {
  return timelines.flatMap((timeline) =>
    chainsOf(timeline).map(({ full, segmentBytes, end }) => {
      const fullBackups = timeline.fullBackups.filter(
        ({ index }) => index >= full.index && index <= end.index,
      );
      return {
        cluster: timeline.cluster,
        from: timeText(full.unixMs),
        to: timeText(end.unixMs),
        firstRevision: full.revision,
        lastRevision: end.revision,
        bases: fullBackups.map(({ name, unixMs, revision, sizeBytes }) => ({
          name,
          revision,
          time: timeText(unixMs),
          size: sizeBytes,
        })),
        size: fullBackups.reduce((sum, { sizeBytes }) => sum + sizeBytes, segmentBytes),
        history: timeline.name,
        unrelated: isUnrelated(timeline.lineage),
      };
    }),
  );
}

/** A note for each cluster whose newest timeline is not restored by default. */
function conflictNotes({
  storage,
  timelines,
}: Pick<OpenBackup, 'storage' | 'timelines'>): string[] {
  return [...new Set(timelines.map(({ cluster }) => cluster))].flatMap((cluster) => {
    const all = timelinesOf(timelines, cluster);
    const [passed, main] = [passedOver(all), mainLineageOf(all)];
    const newest = main.at(-1);
    return [
      passed && unrelatedText(storage.url, passed.name),
      newest && isDisputed(newest, main) && disputeText(storage.url, newest, main),
    ].flatMap((text) => (text ? `note: ${text}\n` : []));
  });
}

const accept: Command<UtlContext> = {
  usage: 'backup accept <url> --history {timeline}',
  summary: 'Chooses the cluster that saves now, if another one has saved there too',
  options: [
    textOption('history', '', 'the timeline to accept, as the warning names it'),
    CLUSTER_OPTION,
    KEY_OPTION,
  ],
  run: ({ terminal }, invocation) =>
    explained(async () => {
      const { options } = invocation;
      const url = onlyUrl(invocation);
      if (options.text('history') === '') throw new UsageError('--history is required');
      // Only names count, so this works without the key.
      const { storage, hiddenStorage } = await openParts(url, options.text(KEY_OPTION.name));
      const hidden = await readCatalog(hiddenStorage, systemClock);
      const all = [...(await readCatalog(storage, systemClock)), ...hidden];
      const named = namedTimeline(all, options.text('cluster'), options.text('history'), url);
      await acceptTimeline(named, timelinesOf(all, named.cluster), (timeline) =>
        hidden.includes(timeline) ? hiddenStorage : storage,
      );
      terminal.write(
        `restores and standbys follow timeline ${named.name}; earlier ones will expire\n`,
      );
    }),
};

async function listBackup(
  { storage, timelines, hidden, whyHidden }: OpenBackup,
  { terminal, options }: UtlContext,
): Promise<void> {
  for (const note of conflictNotes({ storage, timelines })) terminal.writeError(note);
  if (hidden.length > 0) terminal.writeError(`note: another part of the backup ${whyHidden}\n`);
  const ranges = rangesOf(timelines);
  const format = options.text('write-out');
  if (format === 'json') {
    terminal.write(`${encodeGoJson(ranges)}\n`);
    return;
  }
  if (format !== 'simple' && format !== 'table') {
    throw new CommandError(EXIT.badFeature, `${format} not supported as output format`);
  }
  const rows = {
    header: ['FROM', 'TO', 'REVISIONS', 'FULL BACKUPS', 'SIZE', 'CLUSTER'],
    rows: ranges.map(({ from, to, firstRevision, lastRevision, bases, size, cluster }) => [
      from,
      to,
      `${firstRevision}-${lastRevision}`,
      String(bases.length),
      formatBytes(size),
      cluster,
    ]),
  };
  terminal.write(format === 'table' ? draw(rows) : alignColumns(rows));
}

const list: Command<UtlContext> = {
  usage: 'backup list <url>',
  summary: 'Shows which moments can be restored',
  options: [KEY_OPTION],
  run: onBackup(listBackup, { mayBeEmpty: true }),
};

const verify: Command<UtlContext> = {
  usage: 'backup verify <url>',
  summary: 'Reads everything, and names what is damaged or missing',
  options: [
    KEY_OPTION,
    booleanOption(
      'restore',
      "also restore the newest state, and compare it with the member's hash",
    ),
    textOption('temp-dir', '', "where --restore puts its files; by default the system's directory"),
  ],
  run: onBackup(async (opened, context, { options }) => {
    const { terminal } = context;
    let files = 0;
    let bytes = 0;
    let lastMs = 0;
    const { storage, timelines, hidden, whyHidden } = opened;
    const { damage, outages } = await findDamage(storage, timelines, {
      clock: systemClock,
      onRead({ sizeBytes, unixMs }) {
        files++;
        bytes += sizeBytes;
        lastMs = Math.max(lastMs, unixMs);
      },
    });
    for (const note of conflictNotes(opened)) terminal.write(note);
    for (const outage of outages) terminal.write(`note: ${outage}\n`);
    for (const problem of damage) terminal.write(`${problem}\n`);
    const read = `${files} files, ${formatBytes(bytes)}`;
    if (options.boolean('restore')) await rehearse(opened, options.text('temp-dir'), context);
    if (damage.length > 0) {
      throw new CommandError(EXIT.error, `the backup is not whole (${read})`);
    }
    if (files === 0) throw new CommandError(EXIT.error, 'there is no backup');
    terminal.write(`the backup is whole up to ${timeText(lastMs)} (${read})\n`);
    if (isNewestHidden(opened)) {
      throw new CommandError(EXIT.error, `the newest part of the backup ${whyHidden}`);
    }
    if (hidden.length > 0) terminal.write(`note: another part of the backup ${whyHidden}\n`);
  }),
};

/** What to know about a state that is older than requested. */
export function lateNote({ unixMs, nextUnixMs }: Pick<Restored, 'unixMs' | 'nextUnixMs'>): string {
  return nextUnixMs === undefined
    ? 'this is the newest state in the backup, which has no later writes'
    : `the backup has no writes between ${timeText(unixMs)} and ${timeText(nextUnixMs)}. If there were any, they are missing`;
}

/**
 * The options that restore the other members to exactly the same state. By default they could get another one, because the
 * backup may have grown by then.
 */
function sameState({ revision: wanted }: Moment, restored: Restored): string {
  const at = wanted === undefined ? `--at=${timeText(restored.unixMs)} ` : '';
  return `${at}--revision=${restored.revision} --bump-revision=${restored.revisionBump}`;
}

const RESTORE_OPTIONS: readonly OptionSpec[] = [
  KEY_OPTION,
  atOption(`a time like ${TIME_EXAMPLES}; by default the newest state`),
  unsignedOption(
    'revision',
    '0',
    'the last revision to restore; with --at: the one that the store must have had then',
  ),
  CLUSTER_OPTION,
  textOption(
    'history',
    '',
    "the last timeline to use, even if it is another cluster's than the newest",
  ),
  BUMP_OPTION,
  ...MEMBER_OPTIONS,
];

const restore: Command<UtlContext> = {
  usage: 'backup restore <url> --data-dir {output dir} [options]',
  summary: 'Makes the data directory of a member as the store was at any moment',
  options: RESTORE_OPTIONS,
  run: onBackup(async (opened, { terminal, logger }, invocation) => {
    const { options } = invocation;
    const name = options.text('name');
    const dataDir = options.text('data-dir') || `${name}.etcd`;
    const timeline = options.text('history');
    const moment = wantedMoment(options, 'revision');
    terminal.writeError(momentWarning(options, moment));
    const members = await initialMembers(invocation, logger);
    const initialClusterToken = options.text('initial-cluster-token');
    const bootstrap = { name, ...members, initialClusterToken };
    const own = initialClusterOf(bootstrap).clusterId.toString(16);
    const saved = new Set(opened.timelines.map(({ cluster }) => cluster));
    if (saved.size > 1 && saved.has(own) && timeline === '' && options.text('cluster') === '')
      terminal.writeError(`note: the given members and token have --cluster=${own}\n`);
    const request = {
      ...bootstrap,
      dataDir,
      moment,
      ...chooseCluster(opened, options.text('cluster'), moment, timeline),
      walDir: options.text('wal-dir'),
      revisionBump: options.isGiven('bump-revision') ? options.integer('bump-revision') : undefined,
    };
    await warnOfUsedDirectories({ ...request, ...initialClusterOf(bootstrap) }, terminal);
    const restored = await forOwnersOf(request, logger, () =>
      restoreBackup(opened.storage, request, { clock: systemClock, logger }),
    );
    const { revision, unixMs, isLate } = restored;
    terminal.write(`${dataDir} holds revision ${revision}, of ${timeText(unixMs)}\n`);
    const passed = passedOver(request.timelines);
    if (passed !== undefined && !lineageAt(request.timelines, moment).includes(passed)) {
      terminal.write(
        `note: a later timeline is unrelated to this data; --history=${passed.name} restores that\n`,
      );
    } else if (isLate) terminal.write(`note: ${lateNote(restored)}\n`);
    if (members.initialMembers.length > 1) {
      const named = timeline === '' ? '' : `--history=${timeline} `;
      terminal.write(`restore the other members with ${named}${sameState(moment, restored)}\n`);
    }
  }),
};

export const backup: CommandGroup<UtlContext> = {
  summary: 'Shows, checks and restores what --backup-url has saved',
  options: [],
  commands: { accept, follow, list, promote, restore, verify },
};

/**
 * Restores the newest state of each cluster in a temporary directory, for `backup verify --restore`.
 * @throws BackupError
 */
async function rehearse(
  { storage, timelines: all }: OpenBackup,
  tempDir: string,
  { terminal, logger }: UtlContext,
): Promise<void> {
  for (const cluster of new Set(all.map((timeline) => timeline.cluster))) {
    const timelines = all.filter((timeline) => timeline.cluster === cluster);
    const dataDir = await makeTemporaryDirectory(
      tempDir || tmpdir(),
      'kvorum-rehearsal-',
      '--temp-dir',
    );
    // The directory has the whole store, without encryption.
    const stopListening = terminal.onInterrupt?.(() => {
      removeAtExit(dataDir);
      process.exit(EXIT.interrupted);
    });
    try {
      const tools = { disk: nodeDisk, clock: systemClock, logger };
      const { revision, unixMs, matched } = await rehearseRestore(
        storage,
        { timelines, dataDir },
        tools,
      );
      terminal.write(`cluster ${cluster}: restored revision ${revision}, of ${timeText(unixMs)}\n`);
      terminal.write(
        matched === undefined
          ? 'note: no member has recorded a hash since the last full backup, so none was compared\n'
          : `its hash at revision ${matched.hashRevision} is the member's: ${matched.hash}\n`,
      );
    } finally {
      stopListening?.();
      rmSync(dataDir, REMOVAL);
    }
  }
}
