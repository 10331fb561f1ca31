/** What the inspector answers, told from everything that ever happened: slow, and simple enough to be believed. */
import type { KeyInterval, KeyVersion, PrefixUsage, UsageOrder } from '../../../src/mvcc/index.js';
import { KeyValue } from '../../../src/proto/generated/mvccpb.js';
import type { Model, ModelChange } from '../model.js';

export interface UsageQuery {
  readonly prefix: string;
  readonly limit: number;
  readonly order: UsageOrder;
  readonly allowed: readonly KeyInterval[];
  readonly writesSince: number;
}

/** The child prefix of a key, or the key itself. */
interface Line {
  readonly name: string;
  readonly isKey: boolean;
}

function lineOf(prefix: string, key: string): Line {
  const [child] = /^\/*[^/]+\//.exec(key.slice(prefix.length)) ?? [];
  return child === undefined ? { name: key, isKey: true } : { name: prefix + child, isKey: false };
}

/** Groups what has keys by their lines, in the order of the keys. */
function byLine<T extends { readonly key: string }>(prefix: string, items: readonly T[]) {
  const groups = new Map<string, Line & { items: T[] }>();
  for (const item of items.toSorted((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0))) {
    const line = lineOf(prefix, item.key);
    const group = groups.get(line.name) ?? { ...line, items: [] };
    group.items.push(item);
    groups.set(line.name, group);
  }
  return [...groups.values()];
}

export function isVisible(
  key: string,
  { prefix, allowed }: Pick<UsageQuery, 'prefix' | 'allowed'>,
): boolean {
  return key.startsWith(prefix) && allowed.some(({ start, end }) => key >= start && key < end);
}

const MEASURES: Readonly<Record<UsageOrder, (usage: PrefixUsage) => number>> = {
  bytes: (usage) => usage.liveBytes + usage.oldBytes,
  writes: (usage) => usage.writes,
  keys: (usage) => usage.keys,
  oldVersions: (usage) => usage.oldVersions,
};

export function usageOf(model: Model, question: UsageQuery) {
  const { prefix, limit, order, writesSince } = question;
  const live = new Set([...model.stateAt(model.revision).values()].map(({ record }) => record));
  const sumUp = (changes: readonly ModelChange[]) => {
    const [newest, old] = [true, false].map((isNewest) =>
      changes.filter(({ record }) => live.has(record) === isNewest),
    );
    const bytesOf = (some: readonly ModelChange[] = []) =>
      some.reduce((sum, { record }) => sum + record.length, 0);
    return {
      keys: newest?.length,
      liveBytes: bytesOf(newest),
      oldVersions: old?.length,
      oldBytes: bytesOf(old),
      writes: changes.filter(({ main }) => main > writesSince).length,
      newestRevision: Math.max(0, ...changes.map(({ main }) => main)),
    } as Omit<PrefixUsage, 'name' | 'isKey'>;
  };
  const counted = model.kept.filter(({ key }) => isVisible(key, question));
  const children = byLine(prefix, counted)
    .map(({ items, ...line }) => ({ items, usage: { ...line, ...sumUp(items) } }))
    .sort((a, b) => MEASURES[order](b.usage) - MEASURES[order](a.usage));
  const rest = children.slice(limit);
  return {
    revision: model.revision,
    compactedRevision: model.compacted,
    prefix,
    children: children.slice(0, limit).map(({ usage }) => usage),
    total: { name: '', isKey: false, ...sumUp(counted) },
    rest: { name: '', isKey: false, ...sumUp(rest.flatMap(({ items }) => items)) },
    restCount: rest.length,
  };
}

export function historyOf(model: Model, key: string) {
  const changes = model.kept.filter((change) => change.key === key);
  const versions = changes.toReversed().map(({ main, value, record }): KeyVersion => {
    const { createRevision, version, lease } = KeyValue.decode(record);
    const bytes = Buffer.from(value ?? '', 'latin1');
    return {
      revision: main,
      isDeletion: value === undefined,
      createRevision,
      version,
      lease,
      value: bytes,
      valueBytes: bytes.length,
      sizeBytes: record.length,
    };
  });
  const first = versions.at(-1);
  return {
    revision: model.revision,
    compactedRevision: model.compacted,
    versions,
    more: false,
    isComplete: first === undefined ? model.compacted <= 0 : first.version === 1,
    missingVersions: Math.max((first?.version ?? 0) - 1, 0),
  };
}

/** Prefixes with the number of their keys, and keys, as a page shows them. */
export function listOf(model: Model, where: Pick<UsageQuery, 'prefix' | 'allowed'>): string[] {
  const keys = [...model.stateAt(model.revision).keys()].filter((key) => isVisible(key, where));
  return byLine(
    where.prefix,
    keys.map((key) => ({ key })),
  ).map(({ name, isKey, items }) => (isKey ? name : `${name} (${items.length})`));
}

export function revisionsOf(
  model: Model,
  question: Pick<UsageQuery, 'prefix' | 'limit'> & { after: number; before: number },
) {
  const { limit, after, before } = question;
  const changes = model.changes
    .filter(({ main }) => main > Math.max(after, model.compacted) && (!before || main < before))
    .filter(({ key }) => key.startsWith(question.prefix));
  const all = [...new Set(changes.map(({ main }) => main))].reverse().map((revision) => {
    const own = changes.filter(({ main }) => main === revision);
    const deletions = own.filter(({ value }) => value === undefined).length;
    const [firstKey] = own.map(({ key }) => key).sort();
    return { revision, puts: own.length - deletions, deletions, firstKey };
  });
  return {
    revision: model.revision,
    compactedRevision: model.compacted,
    revisions: all.slice(0, limit),
    more: all.length > limit,
    repeatsKey: new Set(changes.map(({ key }) => key)).size < changes.length,
  };
}
