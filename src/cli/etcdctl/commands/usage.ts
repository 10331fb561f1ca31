import { bytesOfText } from '../../../base/byte-text.js';
import {
  type FolderUsage,
  Inspect,
  UsageRequest_Order as Order,
  type UsageResponse,
} from '../../../proto/generated/kvorumpb.js';
import { badArguments } from '../../framework/exit.js';
import { textOption, unsignedOption } from '../../framework/options.js';
import type { Command, Invocation } from '../command.js';
import type { Connection } from '../connection.js';
import { isUnknownMethod, type UsageQuery } from '../inspect-queries.js';
import { alignColumns, groupDigits, showKey } from '../output/columns.js';
import type { GoJson } from '../output/go-json.js';
import { plainResult } from '../output/plain.js';
import type { Rows } from '../output/result.js';
import { formatBytes } from '../output/rows.js';
import type { Session } from '../session.js';
import { isSerializable } from './get.js';

const ORDERS: Readonly<Record<string, Order>> = {
  size: Order.BYTES,
  writes: Order.WRITES,
  keys: Order.KEYS,
  old: Order.OLD_VERSIONS,
};
/**
 * If a child prefix contains at least this share of everything below a prefix, it is opened: otherwise it would be
 * the only line.
 */
const OPENED_SHARE = 0.99;
/** Limit of nested prefixes that are opened automatically. */
const MAX_OPENED = 16;

const MAX_LIMIT = 1000;
const LIMIT = unsignedOption(
  'limit',
  '20',
  `number of prefixes to show, largest first; at most ${MAX_LIMIT}`,
);

function queryOf({ arguments: words, options }: Invocation): UsageQuery {
  const [prefix = ''] = words;
  if (words.length > 1) {
    throw badArguments('usage command accepts one prefix');
  }
  const order = ORDERS[options.text('sort-by')];
  if (order === undefined) {
    const names = Object.keys(ORDERS).join(', ');
    throw badArguments(`--sort-by must be one of: ${names}`);
  }
  return {
    prefix: bytesOfText(prefix),
    delimiter: bytesOfText(options.text('delimiter')),
    limit: options.integer('limit') || MAX_LIMIT,
    order,
    serializable: isSerializable(options.text('consistency')),
  };
}

/** Requests the usage from kvorum, and repeats that for a prefix that contains nearly everything. */
async function ask(
  session: Session,
  connection: Connection,
  query: UsageQuery,
): Promise<UsageResponse> {
  let { prefix } = query;
  for (let opened = 0; ; opened++) {
    const request = { ...query, prefix, descend: true };
    const response = await connection.unary(
      Inspect.methods.usage,
      request,
      session.commandTimeoutMs,
    );
    const large = response.folders.find(
      (child) => !child.isKey && sizeOf(child) >= sizeOf(response.total) * OPENED_SHARE,
    );
    if (large === undefined || opened === MAX_OPENED) return response;
    prefix = large.name;
  }
}

const sizeOf = (usage: FolderUsage | undefined): number =>
  (usage?.liveBytes ?? 0) + (usage?.oldBytes ?? 0);

/**
 * Minimum period for computing a write rate. It is shorter if the member has just started or the store was
 * just compacted.
 */
const MIN_WINDOW_MS = 10_000;

const HEADER = ['size', 'keys', 'old versions', 'size of old versions', 'writes/min', 'prefix'];

/** One line for each prefix, one for those beyond the limit, and one for the total. */
function usageRows(response: UsageResponse, isFromKvorum: boolean): Rows {
  const { folders, rest, restFolders, total, prefix, writesWindowMs } = response;
  const rateOf = ({ writes }: FolderUsage): string =>
    writesWindowMs < MIN_WINDOW_MS
      ? '-'
      : groupDigits(Math.round((writes * 60_000) / writesWindowMs));
  const cells = (usage: FolderUsage, name: string): string[] => [
    formatBytes(sizeOf(usage)),
    groupDigits(usage.keys),
    isFromKvorum ? groupDigits(usage.oldVersions) : '-',
    isFromKvorum ? formatBytes(usage.oldBytes) : '-',
    rateOf(usage),
    name,
  ];
  const rows = folders.map((usage) => cells(usage, showKey(usage.name)));
  if (rest !== undefined && restFolders > 0) {
    rows.push(cells(rest, `(${groupDigits(restFolders)} more)`));
  }
  const where = prefix.length === 0 ? '' : ` below ${showKey(prefix)}`;
  if (total !== undefined) rows.push(cells(total, `(all${where})`));
  return { header: HEADER, rows };
}

/** Names are written as text, as people see them, so that scripts can search for them. */
function usageJson(usage: FolderUsage): GoJson {
  return {
    name: showKey(usage.name),
    is_key: usage.isKey,
    keys: usage.keys,
    live_bytes: usage.liveBytes,
    old_versions: usage.oldVersions,
    old_bytes: usage.oldBytes,
    writes: usage.writes,
    newest_revision: usage.newestRevision,
  };
}

function toJson(response: UsageResponse): Readonly<Record<string, GoJson>> {
  return {
    prefix: showKey(response.prefix),
    folders: response.folders.map(usageJson),
    total: response.total && usageJson(response.total),
    rest: response.rest && usageJson(response.rest),
    rest_folders: response.restFolders,
    writes_window_ms: response.writesWindowMs,
    compact_revision: response.compactRevision,
    restricted: response.restricted,
  };
}

async function runUsage(session: Session, invocation: Invocation): Promise<void> {
  const query = queryOf(invocation);
  const connection = await session.connect();
  let isFromKvorum = true;
  let response: UsageResponse;
  try {
    response = await ask(session, connection, query);
  } catch (error) {
    if (!isUnknownMethod(error)) throw error;
    isFromKvorum = false;
    const { readUsage } = await import('./usage-by-reading.js');
    response = await readUsage(session, connection, query);
    const unknown = 'old versions and writes are unknown, because this server is not kvorum.';
    session.terminal.writeError(`All keys and values were read; ${unknown}\n`);
  }
  const rows = usageRows(response, isFromKvorum);
  const header = rows.header.map((title) => title.toUpperCase());
  const text = alignColumns({ ...rows, header });
  session.print({
    ...plainResult(response, Inspect.methods.usage, text, { json: toJson(response) }),
    rows,
  });
  if (response.restricted) {
    session.terminal.writeError('Only keys that you may read are counted.\n');
  }
}

export const usage: Command = {
  usage: 'usage [options] [prefix]',
  summary: 'Shows the prefixes that take the most space',
  options: [
    LIMIT,
    textOption('sort-by', 'size', 'sort order: size, writes, keys, old (versions)'),
    textOption('delimiter', '/', 'separator that ends a prefix'),
    textOption('consistency', 'l', 'l for linearizable, s for serializable'),
  ],
  examples: [
    '# The largest prefixes of the store, then those below one of them',
    'etcdctl usage',
    'etcdctl usage /registry/events/',
    '',
    '# The prefixes with the most writes',
    'etcdctl usage /registry/ --sort-by=writes --limit=5',
  ].join('\n'),
  run: runUsage,
};
