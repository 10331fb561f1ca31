/** `history --prefix`: the recent revisions below a prefix, and how to undo each. */
import { bytesOfText } from '../../../base/byte-text.js';
import { systemClock } from '../../../base/clock.js';
import { parseTime } from '../../../base/parse-time.js';
import { shellBytes } from '../../../base/shell-bytes.js';
import { shellLine } from '../../../base/shell-line.js';
import { writtenText } from '../../../base/written-time.js';
import { DEFAULT_REGISTRY } from '../../../kubernetes/index.js';
import {
  Inspect,
  type RevisionSummary,
  type RevisionsResponse,
} from '../../../proto/generated/kvorumpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { ownCommand } from '../../own-command.js';
import { Cluster } from '../../transfer/cluster.js';
import { type NamespaceDeletion, NamespaceDeletions } from '../../transfer/namespace-deletions.js';
import { rangeOfPrefix } from '../../transfer/state.js';
import { GLOBAL_OPTIONS } from '../global-options.js';
import { type HistoryQuery, isUnknownMethod } from '../inspect-queries.js';
import { showKey } from '../output/columns.js';
import type { GoJson } from '../output/go-json.js';
import { plainResult } from '../output/plain.js';
import { changesText } from '../output/revision-text.js';
import { keyRange } from '../ranges.js';
import type { Session } from '../session.js';
import { TerminatingObjects, type UndoLines } from './history-of-objects.js';

/** Limit of revisions per call. */
const PAGE_REVISIONS = 1000;
/** Each page visits all keys of the prefix, and the whole list is held in memory. */
const MAX_REVISIONS = 100_000;
/** They are secret, or say nothing about the connection. */
const NOT_REPEATED = ['password', 'auth-jwt-token', 'write-out', 'hex', 'debug'];

type Query = Pick<HistoryQuery, 'limit' | 'serializable'> & { readonly prefix: string };

/** One revision, or the newest one of a namespace's deletion. */
interface Row {
  readonly one: RevisionSummary;
  /** The revision after it, for its time. */
  readonly next: RevisionSummary | undefined;
  readonly deletion: NamespaceDeletion | undefined;
}

interface Listing {
  /** With all revisions of the rows, which may be more than the limit. */
  readonly response: RevisionsResponse;
  readonly rows: readonly Row[];
}

async function ask(cluster: Cluster, { prefix, serializable, ...query }: Query): Promise<Listing> {
  const deletions = new NamespaceDeletions(cluster, serializable);
  const listed = new Set<NamespaceDeletion>();
  const revisions: RevisionSummary[] = [];
  const rows: Row[] = [];
  for (let pageSize = Math.min(query.limit, PAGE_REVISIONS); ; pageSize = PAGE_REVISIONS) {
    const page = await cluster.call(Inspect.methods.revisions, {
      ...keyRange(prefix, { prefix: true }),
      serializable,
      limit: pageSize,
      beforeRevision: revisions.at(-1)?.revision ?? 0,
    });
    const listing = (more: boolean): Listing => ({ response: { ...page, revisions, more }, rows });
    for (const one of page.revisions) {
      const deletion = await deletions.around(one);
      if (deletion === undefined || !listed.has(deletion)) {
        if (rows.length >= query.limit) return listing(true);
        rows.push({ one, next: revisions.at(-1), deletion });
      }
      if (deletion !== undefined) listed.add(deletion);
      revisions.push(one);
    }
    // What follows the last row may belong to a deletion that has one already.
    const isFull = rows.length >= query.limit && listed.size === 0;
    if (!page.more || page.revisions.length === 0 || isFull || revisions.length >= MAX_REVISIONS)
      return listing(page.more);
  }
}

/** The flags with which another command reaches the same cluster. For a password, it will ask. */
function connectionFlags({ options }: Session): string[] {
  return GLOBAL_OPTIONS.filter(
    ({ name }) => options.isGiven(name) && !NOT_REPEATED.includes(name),
  ).map(({ name }) => {
    const text = options.text(name);
    const hasPassword = name === 'user' && options.text('password') === '';
    return `--${name}=${hasPassword ? text.split(':')[0] : text}`;
  });
}

const prefixFlag = (prefix: Buffer): string => shellBytes(prefix, '--prefix=');

/** What a row says, and the flags of the `undo` that takes back exactly that. */
function describe({ one, deletion }: Row, prefix: string): [changes: string, flags: string] {
  const { revision } = one;
  if (deletion === undefined)
    return [
      changesText(one),
      `${prefixFlag(bytesOfText(prefix))} --rev=${revision - 1} --until=${revision}`,
    ];
  const { registry, namespace, lastGood, markedAt, end, isComplete } = deletion;
  const key = showKey(Buffer.from(`${registry}namespaces/${namespace}`, 'latin1'));
  const guess = markedAt === undefined ? ' (a guess, since it is encrypted)' : '';
  const start =
    lastGood === undefined
      ? 'its beginning is compacted, so add --from with the backup'
      : `last good revision ${lastGood}${guess}`;
  // The mark has whole seconds.
  const beforeMs = (parseTime(markedAt ?? '') ?? 0) - 1000;
  const flags = [
    `--kubernetes-namespace=${namespace}`,
    ...(registry === DEFAULT_REGISTRY ? [] : [prefixFlag(Buffer.from(registry, 'latin1'))]),
    lastGood === undefined ? `--at=${new Date(beforeMs).toISOString()}` : `--rev=${lastGood}`,
    // If the deletion goes on, `undo` looks for its end.
    `--unchanged-since=${Number.isFinite(end) ? end : revision}`,
  ];
  const what = isComplete ? 'deleted' : Number.isFinite(end) ? 'partly deleted' : 'being deleted';
  return [`namespace ${what}: ${key}, with its objects; ${start}`, flags.join(' ')];
}

/** As {@link describe}, but no object comes back with its `deletionTimestamp`. */
async function describeWithObjects(
  row: Row,
  prefix: string,
  objects: TerminatingObjects,
): Promise<UndoLines> {
  const { one, deletion } = row;
  const [changes, flags] = describe(row, prefix);
  if (deletion === undefined && one.puts + one.deletions === 1) {
    const { notes, lines } = (await objects.ofKey(one)) ?? { notes: [], lines: [flags] };
    return { notes: [changes, ...notes], lines };
  }
  const { notes, lines } = await (deletion === undefined
    ? objects.ofRevision(one, rangeOfPrefix(bytesOfText(prefix)))
    : objects.ofNamespace(deletion, one.revision));
  return { notes: [changes, ...notes], lines: [...lines, flags] };
}

function remarkFor({ revisions, more, compactRevision }: RevisionsResponse): string {
  const compacted =
    compactRevision === 0
      ? ''
      : `The history is compacted up to revision ${compactRevision}: earlier changes and deletions are not listed. ` +
        'To undo one, take the keys from the backup: undo --from BACKUP --at TIME.\n';
  if (revisions.length === 0)
    return `The history has no change of a key with this prefix.\n${compacted}`;
  const older = revisions.length < MAX_REVISIONS ? ': --limit=0 shows them' : '';
  return (
    'Each undo line takes back its own row, and keeps later writes. It only shows the changes until you add --yes.\n' +
    (more ? `There are older revisions${older}.\n` : '') +
    compacted
  );
}

const revisionJson = (one: RevisionSummary): GoJson => ({
  revision: one.revision,
  puts: one.puts,
  deletions: one.deletions,
  first_key: one.firstKey,
  written_after_unix_ms: one.writtenAfterUnixMs,
  written_by_unix_ms: one.writtenByUnixMs,
});

/** @throws CommandError if the server cannot list revisions */
export async function showRevisions(session: Session, query: Query): Promise<void> {
  const cluster = new Cluster(await session.connect(), session.commandTimeoutMs, systemClock);
  const listing = await ask(cluster, query).catch((error: unknown) => {
    if (!isUnknownMethod(error)) throw error;
    throw new CommandError(
      EXIT.error,
      'this server cannot list the revisions of a prefix: only kvorum can',
    );
  });
  const undo = `${ownCommand(session.terminal.environment)} undo`;
  const connection = connectionFlags(session)
    .map((flag) => ` ${shellLine(flag)}`)
    .join('');
  const nowUnixMs = systemClock.unixMs();
  const objects = new TerminatingObjects(cluster, query.serializable);
  const rows: [revision: string, time: string, changes: string, lines: string][] = [];
  // Only these formats show the rows, whose lines cost further reads.
  const showsRows = ['simple', 'table'].includes(session.options.text('write-out'));
  for (const row of showsRows ? listing.rows : []) {
    const { notes, lines } = await describeWithObjects(row, query.prefix, objects);
    const commands = lines.map((flags) => `${undo} ${flags}${connection}`);
    const time = writtenText(row.one, row.next, nowUnixMs);
    rows.push([String(row.one.revision), time, notes.join('; '), commands.join('\n')]);
  }
  const text = rows
    .map(([revision, time, changes, lines]) => {
      const when = time === '-' ? '' : `, ${time}`;
      return `revision ${revision}${when}, ${changes}\n${lines.replace(/^/gm, '    ')}\n`;
    })
    .join('');
  // Programs get each revision by itself.
  const revisions = listing.response.revisions.slice(0, query.limit);
  const more = listing.response.more || revisions.length < listing.response.revisions.length;
  const response = { ...listing.response, revisions, more };
  const { compactRevision } = response;
  const json = { revisions: revisions.map(revisionJson), more, compact_revision: compactRevision };
  const header = ['revision', 'written', 'changes', 'undo'];
  session.print({
    ...plainResult(response, Inspect.methods.revisions, text, { json }),
    rows: { header, rows },
  });
  session.terminal.writeError(remarkFor(listing.response));
}
