/** `export` reads a state, `import` writes keys through a plan, and `undo` does both. */
import { existsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { isUrl, sourceFileAt, unpacked } from '../../backup/index.js';
import { systemClock } from '../../base/clock.js';
import { asError } from '../../base/errors.js';
import type { Command } from '../etcdctl/command.js';
import { openErrorText } from '../etcdctl/file-errors.js';
import type { Session } from '../etcdctl/session.js';
import { UsageError } from '../framework/arguments.js';
import { booleanOption } from '../framework/options.js';
import { Cluster } from './cluster.js';
import { EntryReader, firstLine, lastLine, lineOf } from './file-format.js';
import { PLAN_OPTIONS, PlanRun, withProgress } from './plan-run.js';
import { SELECTION_OPTIONS, Selection } from './selection.js';
import { SOURCE_OPTIONS, Source, TEMP_OPTION } from './source.js';
import { countIn, type Entry, inBatches, keysIn, newerKeys, type State } from './state.js';
import { keysText, shortKey } from './tally.js';

const connect = async (session: Session): Promise<Cluster> =>
  new Cluster(await session.connect(), session.commandTimeoutMs, systemClock);

export const exportKeys: Command = {
  usage: 'export (<key> | --prefix {prefix})',
  summary: 'Writes the keys of one revision as JSON Lines',
  options: [...SELECTION_OPTIONS, ...SOURCE_OPTIONS],
  async run(session, invocation) {
    const { terminal } = session;
    const selection = new Selection(invocation);
    const source = new Source(invocation.options, terminal, selection);
    const write = async (state: State): Promise<void> => {
      await selection.checkNamespace(state, terminal);
      const ranges = await selection.rangesIn(state);
      terminal.writeError(await selection.neighbourWarning(state));
      let count = 0;
      await withProgress(
        terminal,
        'Exporting',
        await countIn(state, ranges),
        async (onProgress) => {
          terminal.write(firstLine(state.revision));
          for await (const batch of inBatches(keysIn(state, ranges))) {
            terminal.write(batch.map(lineOf).join(''));
            count += batch.length;
            onProgress(count);
          }
          terminal.write(lastLine(count));
        },
      );
      if (count === 0) terminal.writeError(selection.nothingText(state.revision));
      terminal.writeError(`Exported ${keysText(count)}.\n`);
    };
    if (!source.isHistory) return source.withSaved('', write);
    const cluster = await connect(session);
    await source.withHistory(cluster, (await cluster.head(selection.firstKey)).revision, write);
  },
};

export const importKeys: Command = {
  usage: 'import <file, URL, or - for standard input>',
  summary: 'Writes the keys of a file of "export" or "get -w json"',
  options: [
    booleanOption('yes', 'also if that replaces values', 'y'),
    booleanOption('allow-empty-values', 'accept a file in which no key has a value'),
    ...PLAN_OPTIONS,
    TEMP_OPTION,
  ],
  async run(session, { arguments: given, options }) {
    const { terminal } = session;
    const [path] = given;
    if (path === undefined || given.length > 1) {
      throw new UsageError(`accepts 1 arg(s), received ${given.length}`);
    }
    const run = new PlanRun(options, terminal);
    const cluster = await connect(session);
    const reader = new EntryReader(options.boolean('allow-empty-values'));
    const rest = reader.read(unpacked(path === '-' ? terminal.stdin : chunksOf(path)));
    const unchanged = (error: unknown): never => {
      throw new Error(`nothing was imported: ${asError(error).message}`);
    };
    // The first key is one for which this user may ask the cluster for its revision.
    const first = await rest.next().catch(unchanged);
    if (first.done) return terminal.write('The file has no keys.\n');
    async function* entries(): AsyncGenerator<Entry> {
      yield first.value;
      yield* rest;
    }
    const { revision: newest } = await cluster.head(first.value.key);
    await run.withPlan(cluster, newest, async (plan) => {
      await withProgress(terminal, 'Checking', 0, (onProgress) =>
        plan.addWanted(entries(), onProgress),
      ).catch(unchanged);
      for (const note of reader.notes) terminal.writeError(`note: ${note}\n`);
      const mustAsk = plan.keys.replace.count > 0 && !options.boolean('yes');
      await run.show(plan, mustAsk || options.boolean('dry-run'));
      if (plan.writes === 0 || options.boolean('dry-run')) return;
      if (mustAsk) throw new Error(`the file would replace values.\n${run.confirmation(plan)}`);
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
    ...PLAN_OPTIONS,
  ],
  async run(session, invocation) {
    const { terminal } = session;
    const { options } = invocation;
    const selection = new Selection(invocation);
    const source = new Source(options, terminal, selection);
    const run = new PlanRun(options, terminal, source.sameMomentFlag);
    if (source.sameMomentFlag !== '' && options.isGiven('unchanged-since')) {
      throw new UsageError(
        'a time with "ago" has moved on since the first run: add the --at that it has printed',
      );
    }
    if (!source.hasMoment && (await source.snapshot()) === undefined) {
      throw new UsageError(
        '--rev or --at is required; "kvorum history KEY" and "kvorum history --prefix P" show both',
      );
    }
    const cluster = await connect(session);
    const { id, revision: newest } = await cluster.head(selection.firstKey);
    await run.withPlan(cluster, newest, async (plan) => {
      const compare = async (past: State): Promise<void> => {
        await selection.checkNamespace(past, terminal);
        const ranges = await selection.rangesIn(past);
        const total = await countIn(past, ranges);
        if (total === 0) terminal.write(selection.nothingText(past.revision));
        terminal.write(await selection.neighbourWarning(past, plan.present));
        await withProgress(terminal, 'Comparing', total, (onProgress) =>
          plan.addWanted(keysIn(past, ranges), onProgress),
        );
        const deletes = options.boolean('delete-newer');
        let doubt: string | undefined;
        for await (const current of newerKeys(
          past,
          plan.present,
          await selection.rangesIn(plan.present),
          !deletes,
        )) {
          if (current.createRevision <= past.revision) {
            doubt ??= `the source is not this cluster's past: it lacks ${shortKey(current.key)}, which existed at its revision`;
            if (deletes) throw new Error(`${doubt}. So --delete-newer cannot tell what is newer`);
          }
          await plan.addNewer(current, deletes);
        }
        if (doubt !== undefined) terminal.write(`note: ${doubt}\n`);
      };
      await (source.isHistory
        ? source.withHistory(cluster, newest, compare)
        : source.withSaved(id, compare));
      await run.show(plan, options.boolean('dry-run') || !options.boolean('yes'));
      if (plan.writes === 0 || options.boolean('dry-run')) return;
      if (selection.namespace !== '') {
        terminal.write(
          'note: what belongs to no namespace does not come back, such as PersistentVolumes and CustomResourceDefinitions\n',
        );
      }
      if (options.boolean('yes')) await run.apply(plan);
      else terminal.write(`${run.confirmation(plan)}\n`);
    });
  },
};
