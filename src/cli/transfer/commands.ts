/** `export` reads a state, `import` writes keys through a plan, and `undo` does both. */
import { existsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { isatty } from 'node:tty';
import { isUrl, sourceFileAt, unpacked } from '../../backup/index.js';
import { bytesOfText } from '../../base/byte-text.js';
import { systemClock } from '../../base/clock.js';
import { asError } from '../../base/errors.js';
import type { KeyValue } from '../../proto/generated/mvccpb.js';
import type { Command } from '../etcdctl/command.js';
import { openErrorText } from '../etcdctl/file-errors.js';
import type { Session } from '../etcdctl/session.js';
import { UsageError } from '../framework/arguments.js';
import { booleanOption, integerOption } from '../framework/options.js';
import type { Terminal } from '../framework/terminal.js';
import { Cluster } from './cluster.js';
import { EntryReader, firstLine, isAsciiText, lastLine, lineOf } from './file-format.js';
import { NamespaceDeletions } from './namespace-deletions.js';
import { PLAN_OPTIONS, PlanRun, withProgress } from './plan-run.js';
import { RENAME_OPTIONS, Renaming } from './renaming.js';
import { SELECTION_OPTIONS } from './selection.js';
import { SOURCE_OPTIONS, Source, TEMP_OPTION } from './source.js';
import { countIn, inBatches, keysIn, newerKeys, type State, type Wanted } from './state.js';
import { keysText } from './tally.js';
import { addNewerKeys, changedKeys, ofOwnPast } from './undo-plan.js';

const connect = async (session: Session): Promise<Cluster> =>
  new Cluster(await session.connect(), session.commandTimeoutMs, systemClock);

/**
 * Under `kubectl exec -it` or `ssh -t`, both outputs are one terminal, and all of it lands in the user's file.
 * So there an export says nothing, and keeps its warnings for its last line.
 */
function outputsOf(terminal: Terminal, kept: string[]): Record<'progress' | 'warnings', Terminal> {
  if (!terminal.showsProgress || !isatty(1)) return { progress: terminal, warnings: terminal };
  const progress = { ...terminal, showsProgress: false, writeError: () => {} };
  return { progress, warnings: { ...progress, writeError: (text) => kept.push(text) } };
}

export const exportKeys: Command = {
  usage: 'export (<key> | --prefix {prefix})',
  summary: 'Writes the keys of one revision as JSON Lines',
  options: [...SELECTION_OPTIONS, ...SOURCE_OPTIONS],
  async run(session, invocation) {
    const warnings: string[] = [];
    const { warnings: terminal, progress } = outputsOf(session.terminal, warnings);
    const source = new Source(invocation, terminal, { progress });
    const { selection } = source;
    const write = async (state: State): Promise<void> => {
      await selection.checkNamespace(state, terminal);
      const ranges = await selection.rangesIn(state);
      terminal.writeError(await selection.neighbourWarning(state));
      const total = await countIn(state, ranges);
      if (total === 0) terminal.writeError(`note: ${selection.nothingText(state.revision)}`);
      let [count, isAscii] = [0, true];
      await withProgress(progress, 'Exporting', total, async (onProgress) => {
        terminal.write(firstLine(state.revision));
        for await (const batch of inBatches(keysIn(state, ranges))) {
          const lines = batch.map(lineOf).join('');
          terminal.write(lines);
          isAscii &&= isAsciiText(lines);
          count += batch.length;
          onProgress(count);
        }
        terminal.write(lastLine(count, { isAscii, warning: warnings.join('').trimEnd() }));
      });
      progress.writeError(`Exported ${keysText(count)}.\n`);
    };
    if (!source.isHistory) return source.withSaved('', write);
    const cluster = await connect(session);
    const { revision: newest } = await cluster.head(selection.firstKey);
    await source.useClockOf(cluster);
    await source.withHistory(cluster, newest, write);
  },
};

export const importKeys: Command = {
  usage: 'import <file, URL, or - for standard input>',
  summary: 'Writes the keys of a file of "export" or "get -w json"',
  options: [
    booleanOption('yes', 'also if that replaces values, or can cost a volume', 'y'),
    booleanOption('allow-empty-values', 'accept a file in which no key has a value'),
    ...RENAME_OPTIONS,
    ...PLAN_OPTIONS,
    TEMP_OPTION,
  ],
  async run(session, { arguments: given, options }) {
    const { terminal } = session;
    const [path] = given;
    if (path === undefined || given.length > 1) {
      throw new UsageError(`accepts 1 arg(s), received ${given.length}`);
    }
    const namedKey = bytesOfText(options.text('dest-prefix'));
    const run = new PlanRun(options, terminal, { scope: { isImport: true, namedKey } });
    const renaming = new Renaming(options);
    const cluster = await connect(session);
    const reader = new EntryReader(options.boolean('allow-empty-values'));
    const chunks = unpacked(path === '-' ? terminal.stdin : chunksOf(path));
    const rest = renaming.apply(reader.read(chunks));
    const unchanged = (error: unknown): never => {
      throw new Error(`nothing was imported: ${asError(error).message}`);
    };
    // The first key is one for which this user may ask the cluster for its revision.
    const first = await rest.next().catch(unchanged);
    if (first.done) return terminal.write('The file has no keys.\n');
    async function* entries(): AsyncGenerator<Wanted> {
      yield first.value;
      yield* rest;
    }
    const { revision: newest } = await cluster.head(first.value.key);
    await run.withPlan(cluster, newest, async (plan) => {
      await withProgress(terminal, 'Checking', 0, (onProgress) =>
        plan.addWanted(entries(), onProgress),
      ).catch(unchanged);
      for (const note of [...reader.notes, ...renaming.notes])
        terminal.writeError(`note: ${note}\n`);
      const replaces = plan.keys.replace.count > 0;
      const isRisky = replaces || (plan.writes > 0 && plan.objects.mayCostVolume);
      const mustAsk = isRisky && !options.boolean('yes');
      await run.show(plan, mustAsk || options.boolean('dry-run'));
      if (options.boolean('dry-run')) return;
      const risk = replaces ? 'would replace values' : 'can cost a volume: see the warning above';
      if (mustAsk) throw new Error(`the file ${risk}.\n${run.confirmation(plan)}`);
      await run.apply(plan);
    });
  },
};

async function* chunksOf(name: string): AsyncGenerator<Buffer> {
  const file = isUrl(name) && !existsSync(name) ? await sourceFileAt(name, 'a file') : name;
  if (file === undefined) throw new Error(`${name} names no file`);
  if (typeof file !== 'string') return yield* file.directory.read(file.name);
  try {
    yield* (await open(file)).createReadStream();
  } catch (error) {
    throw new Error(openErrorText(file, error));
  }
}

export const undo: Command = {
  usage: 'undo (<key> | --prefix {prefix}) --rev {revision}',
  summary: 'Puts keys back as they were, while the cluster runs',
  options: [
    ...SELECTION_OPTIONS,
    ...SOURCE_OPTIONS,
    booleanOption('yes', 'make the changes; without it they are only shown', 'y'),
    booleanOption('delete-newer', 'also delete the keys that did not exist then'),
    integerOption(
      'until',
      'undo only what happened after --rev up to this revision, creations too, and keep later writes',
    ),
    ...PLAN_OPTIONS,
  ],
  async run(session, invocation) {
    const { terminal } = session;
    const { options } = invocation;
    const until = options.isGiven('until') ? options.integer('until') : undefined;
    const isRepeated = options.isGiven('unchanged-since');
    const source = new Source(invocation, terminal, { until, isRepeated });
    const { selection } = source;
    // What the controller has deleted since is part of the damage, and no later write.
    const endAfter = async (cluster: Cluster, since: number): Promise<number | undefined> => {
      const { prefix, namespace } = selection;
      if (namespace === '') return undefined;
      const deletions = new NamespaceDeletions(cluster, false);
      return (await deletions.at(prefix.toString('latin1'), namespace, since))?.end;
    };
    const run = new PlanRun(options, terminal, {
      source,
      until,
      endAfter,
      scope: {
        named: selection.prefix,
        namedKey: selection.isOneKey ? selection.prefix : undefined,
      },
    });
    if (!source.hasMoment && (await source.snapshot()) === undefined) {
      throw new UsageError(
        '--rev or --at is required; "kvorum history KEY" and "kvorum history --prefix P" show both',
      );
    }
    const cluster = await connect(session);
    const { id, revision: newest } = await cluster.head(selection.firstKey);
    await source.useClockOf(cluster);
    // A snapshot file does not say whose it is.
    const isOwnPast =
      source.isHistory || ((await source.snapshot()) === undefined && !options.isGiven('cluster'));
    await run.withPlan(cluster, newest, async (plan) => {
      const compare = async (past: State, end: State | undefined): Promise<void> => {
        await selection.checkNamespace(past, terminal);
        const addWanted = (keys: AsyncIterable<KeyValue>, total: number): Promise<void> =>
          withProgress(terminal, 'Comparing', total, (onProgress) =>
            plan.addWanted(isOwnPast ? ofOwnPast(keys) : keys, onProgress),
          );
        if (end !== undefined) {
          await addWanted(changedKeys(selection, past, end), 0);
          return plan.addUnwanted(newerKeys(past, end, await selection.rangesIn(end), true), past);
        }
        const ranges = await selection.rangesIn(past);
        const total = await countIn(past, ranges);
        if (total === 0) terminal.write(selection.nothingText(past.revision));
        terminal.write(await selection.neighbourWarning(past, plan.present));
        await addWanted(keysIn(past, ranges), total);
        const doubt = await addNewerKeys(plan, selection, past, options.boolean('delete-newer'));
        if (doubt !== undefined) terminal.write(`note: ${doubt}\n`);
      };
      await (source.isHistory
        ? source.withHistory(cluster, newest, compare)
        : source.withSaved(id, compare));
      await run.show(plan, options.boolean('dry-run') || !options.boolean('yes'));
      if (options.boolean('dry-run')) return;
      if (selection.namespace !== '' && plan.writes > 0) {
        terminal.write(
          'note: what belongs to no namespace does not come back, such as PersistentVolumes and CustomResourceDefinitions\n',
        );
      }
      if (options.boolean('yes')) await run.apply(plan);
      else if (plan.writes > 0) terminal.write(`${run.confirmation(plan)}\n`);
    });
  },
};
