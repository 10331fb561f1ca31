import type { Author } from '../../../audit/index.js';
import { bytesOfText } from '../../../base/byte-text.js';
import { systemClock } from '../../../base/clock.js';
import { writtenText } from '../../../base/written-time.js';
import {
  type HistoryResponse,
  Inspect,
  type KeyVersion,
} from '../../../proto/generated/kvorumpb.js';
import { badArguments } from '../../framework/exit.js';
import {
  booleanOption,
  type OptionSpec,
  type OptionValues,
  textOption,
  unsignedOption,
} from '../../framework/options.js';
import type { Command, Invocation } from '../command.js';
import type { Connection } from '../connection.js';
import { type HistoryQuery, isUnknownMethod } from '../inspect-queries.js';
import { alignColumns, showKey } from '../output/columns.js';
import type { GoJson } from '../output/go-json.js';
import { plainResult } from '../output/plain.js';
import type { Rows } from '../output/result.js';
import { formatBytes } from '../output/rows.js';
import type { Session } from '../session.js';
import { isSerializable } from './get.js';

const LIMIT = unsignedOption(
  'limit',
  '20',
  'number of versions or revisions to show, newest first; 0 for all',
);
/** Written as for `get` or as for `undo`: `KEY --prefix`, `--prefix KEY` or `--prefix=KEY`. */
const PREFIX: OptionSpec = {
  ...textOption('prefix', '', 'list the revisions that have changed keys with this prefix'),
  // No argument can hold this.
  impliedText: '\0',
};
/** Limit of versions per call. */
const PAGE_VERSIONS = 1000;

/** Requests the history from kvorum, page by page. */
async function ask(
  session: Session,
  connection: Connection,
  query: HistoryQuery,
): Promise<HistoryResponse> {
  let whole: HistoryResponse | undefined;
  for (;;) {
    const versions: KeyVersion[] = whole?.versions ?? [];
    const request = {
      ...query,
      limit: Math.min(query.limit - versions.length, PAGE_VERSIONS),
      beforeRevision: versions.at(-1)?.revision ?? 0,
    };
    const page = await connection.unary(Inspect.methods.history, request, session.commandTimeoutMs);
    whole = { ...page, versions: [...versions, ...page.versions] };
    if (!page.more || page.versions.length === 0 || whole.versions.length >= query.limit) {
      return whole;
    }
  }
}

const HEADER = ['revision', 'version', 'size', 'lease', 'written'];

function versionRow(version: KeyVersion, at: number, all: readonly KeyVersion[]): string[] {
  const lease = version.lease === 0n ? '-' : version.lease.toString(16);
  return [
    String(version.revision),
    version.deleted ? 'deleted' : String(version.version),
    version.deleted ? '-' : formatBytes(version.valueBytes),
    version.deleted ? '-' : lease,
    writtenText(version, all[at - 1], systemClock.unixMs()),
  ];
}

/** Who made each version, by revision; undefined if there is no audit log. */
type Authors = ReadonlyMap<number, Author> | undefined;

/** The user or else the name in the certificate, and the address: `root@10.0.0.7`. */
function authorText(author: Author | undefined): string {
  if (author === undefined) return '-';
  const parts = [author.user ?? author.certificate, author.client].filter(Boolean);
  return showKey(bytesOfText(parts.join('@'))) || '-';
}

function rowsOf(versions: readonly KeyVersion[], authors: Authors): Rows {
  if (authors === undefined) return { header: HEADER, rows: versions.map(versionRow) };
  return {
    header: [...HEADER, 'by'],
    rows: versions.map((one, at) => [
      ...versionRow(one, at, versions),
      authorText(authors.get(one.revision)),
    ]),
  };
}

/** Searches the logs that the command line names, or else the member's own, if it is on this machine. */
async function findAuthors(
  { terminal }: Session,
  { options }: Invocation,
  key: Buffer,
  shown: Shown,
): Promise<Authors> {
  const { auditLog } = shown.response;
  const versions = withPredecessor(shown);
  const given = options.text('audit-log');
  if (versions.length === 0 || (given === '' && auditLog === '')) return undefined;
  const { searchAuditLogs } = await import('./audit-logs.js');
  if (given !== '') return searchAuditLogs(given.split(','), key, versions);
  return searchAuditLogs([auditLog], key, versions).catch(() => {
    const path = showKey(bytesOfText(auditLog));
    terminal.writeError(`The member's audit log ${path} cannot be read here: see --audit-log.\n`);
    return undefined;
  });
}

/** A remark below the versions, for example about missing ones; empty if all are shown. */
function remarkFor(response: HistoryResponse, isFromKvorum: boolean): string {
  const { versions, missingVersions, compactRevision } = response;
  if (response.more) return 'There are older versions: --limit=0 shows all.\n';
  if (versions.length === 0) {
    if (!isFromKvorum) return 'The key does not exist.\n';
    const doubt =
      compactRevision === 0 ? '' : ` after the compaction at revision ${compactRevision}`;
    return `The key does not exist, and has no history${doubt}. For the keys that begin with it, add --prefix.\n`;
  }
  if (response.complete) return '';
  const missing =
    missingVersions > 0
      ? `Older versions missing: ${missingVersions}`
      : 'Older versions are missing';
  const until = compactRevision === 0 ? '' : ` up to revision ${compactRevision}`;
  return `${missing}. The store is compacted${until}.\n`;
}

function versionJson(version: KeyVersion, author: Author | undefined): GoJson {
  return {
    revision: version.revision,
    deleted: version.deleted,
    create_revision: version.createRevision,
    version: version.version,
    lease: version.lease,
    value: version.value,
    value_bytes: version.valueBytes,
    written_after_unix_ms: version.writtenAfterUnixMs,
    written_by_unix_ms: version.writtenByUnixMs,
    ...(author !== undefined && { author: { ...author } }),
  };
}

const toJson = (response: HistoryResponse, authors: Authors): Readonly<Record<string, GoJson>> => ({
  versions: response.versions.map((one) => versionJson(one, authors?.get(one.revision))),
  more: response.more,
  compact_revision: response.compactRevision,
  complete: response.complete,
  missing_versions: response.missingVersions,
});

const pagingOf = (options: OptionValues): Pick<HistoryQuery, 'limit' | 'serializable'> => ({
  limit: options.integer('limit') || Number.POSITIVE_INFINITY,
  serializable: isSerializable(options.text('consistency')),
});

function queryOf({ arguments: words, options }: Invocation): HistoryQuery {
  const [key] = words;
  if (key === undefined || words.length > 1) {
    throw badArguments('history command needs one argument as key');
  }
  return {
    key: bytesOfText(key),
    ...pagingOf(options),
    keysOnly: !options.boolean('values') && !options.boolean('diff'),
  };
}

/** The requested versions, and in `before` the version that precedes the oldest of them. */
interface Shown {
  readonly response: HistoryResponse;
  readonly before: KeyVersion | undefined;
}

const withPredecessor = ({ response, before }: Shown): KeyVersion[] =>
  before === undefined ? response.versions : [...response.versions, before];

/** Requests one version more than is shown, because the oldest one is compared with it. */
async function askForPairs(
  query: HistoryQuery,
  askFor: (query: HistoryQuery) => Promise<HistoryResponse>,
): Promise<Shown> {
  const { limit } = query;
  const response = await askFor({ ...query, limit: limit + 1 });
  const { versions } = response;
  if (versions.length <= limit) return { response, before: undefined };
  return {
    response: { ...response, versions: versions.slice(0, limit), more: true },
    before: versions[limit],
  };
}

/** Adds the text that `describe` returns for a version below its line. */
function withDetails(lines: string, describe: (index: number) => string): string {
  const [header = '', ...rest] = lines.trimEnd().split('\n');
  const blocks = rest.map((line, index) => {
    const details = describe(index).trimEnd();
    return details === '' ? line : `${line}\n${details.replace(/^/gm, '    ')}`;
  });
  return `${[header, ...blocks].join('\n')}\n`;
}

async function runForPrefix(
  session: Session,
  { arguments: words, options }: Invocation,
): Promise<void> {
  const attached = options.text('prefix');
  const [prefix, ...others] = attached === PREFIX.impliedText ? words : [attached, ...words];
  if (prefix === undefined || others.length > 0)
    throw badArguments('history --prefix needs one prefix; "" means all keys');
  const ofKey = ['values', 'diff', 'audit-log'].find((name) => options.isGiven(name));
  if (ofKey !== undefined) throw badArguments(`--${ofKey} is for one key, not for --prefix`);
  const { showRevisions } = await import('./history-of-prefix.js');
  await showRevisions(session, { prefix, ...pagingOf(options) });
}

async function runHistory(session: Session, invocation: Invocation): Promise<void> {
  if (invocation.options.isGiven('prefix')) return runForPrefix(session, invocation);
  const query = queryOf(invocation);
  const connection = await session.connect();
  let isFromKvorum = true;
  const { response, before } = await askForPairs(query, async (wanted) => {
    try {
      return await ask(session, connection, wanted);
    } catch (error) {
      if (!isUnknownMethod(error)) throw error;
      isFromKvorum = false;
      const { readHistory } = await import('./history-by-reading.js');
      return readHistory(session, connection, wanted);
    }
  });
  const authors = await findAuthors(session, invocation, query.key, { response, before });
  const rows = rowsOf(response.versions, authors);
  const json = toJson(response, authors);
  let text = alignColumns({ ...rows, header: rows.header.map((title) => title.toUpperCase()) });
  if (!query.keysOnly) {
    const { differenceOf, showValue } = await import('../value-text.js');
    const versions = withPredecessor({ response, before });
    text = withDetails(text, (index) =>
      invocation.options.boolean('diff')
        ? differenceOf(versions[index + 1], versions[index] as KeyVersion, query.key)
        : showValue((versions[index] as KeyVersion).value, query.key),
    );
  }
  session.print({ ...plainResult(response, Inspect.methods.history, text, { json }), rows });
  session.terminal.writeError(remarkFor(response, isFromKvorum));
  if (!isFromKvorum) {
    const unknown = 'times, deletions and versions before the creation of the key are unknown';
    session.terminal.writeError(`This server is not kvorum: ${unknown}.\n`);
  }
}

export const history: Command = {
  usage: 'history [options] <key>',
  summary: 'Shows the versions of a key that are not compacted, newest first',
  options: [
    LIMIT,
    PREFIX,
    booleanOption('values', 'show the value of each version'),
    booleanOption('diff', 'show how each version differs from the previous one'),
    textOption(
      'audit-log',
      '',
      "audit logs that show who wrote, comma-separated; default: the member's",
    ),
    textOption('consistency', 'l', 'l for linearizable, s for serializable'),
  ],
  examples: [
    '# When a key was written, and when it was deleted',
    'etcdctl history /config/limits',
    '',
    '# The last change',
    'etcdctl history /config/limits --diff --limit=1',
    '',
    '# What has happened below a prefix, with the command that undoes each change',
    'etcdctl history --prefix /config/',
  ].join('\n'),
  run: runHistory,
};
