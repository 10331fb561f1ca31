/** `history --prefix`: the recent revisions below a prefix, and how to undo each. */
import { isUtf8 } from 'node:buffer';
import { bytesOfText } from '../../../base/byte-text.js';
import { systemClock } from '../../../base/clock.js';
import { INVISIBLE } from '../../../base/invisible.js';
import { parseTime } from '../../../base/parse-time.js';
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
import { GLOBAL_OPTIONS } from '../global-options.js';
import { type HistoryQuery, isUnknownMethod } from '../inspect-queries.js';
import { showKey } from '../output/columns.js';
import type { GoJson } from '../output/go-json.js';
import { plainResult } from '../output/plain.js';
import { changesText } from '../output/revision-text.js';
import { keyRange } from '../ranges.js';
import type { Session } from '../session.js';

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

async function ask(session: Session, { prefix, serializable, ...query }: Query): Promise<Listing> {
  const cluster = new Cluster(await session.connect(), session.commandTimeoutMs, systemClock);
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

/** Bytes that cannot be seen or typed get the escapes of bash and zsh. */
function prefixFlag(bytes: Buffer): string {
  const prefix = bytes.toString();
  if (isUtf8(bytes) && !INVISIBLE.test(prefix)) return shellLine(`--prefix=${prefix}`);
  const escaped = (byte: string): string =>
    `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
  return `--prefix=$'${bytes.toString('latin1').replace(/[^\w/.-]/g, escaped)}'`;
}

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
  const listing = await ask(session, query).catch((error: unknown) => {
    if (!isUnknownMethod(error)) throw error;
    throw new CommandError(
      EXIT.error,
      'this server cannot list the revisions of a prefix: it is etcd, or a kvorum before 0.3.0',
    );
  });
  const undo = `${ownCommand(session.terminal.environment)} undo`;
  const connection = connectionFlags(session)
    .map((flag) => ` ${shellLine(flag)}`)
    .join('');
  const nowUnixMs = systemClock.unixMs();
  const rows = listing.rows.map((row) => {
    const [changes, flags] = describe(row, query.prefix);
    const time = writtenText(row.one, row.next, nowUnixMs);
    return [String(row.one.revision), time, changes, `${undo} ${flags}${connection}`];
  });
  const text = rows
    .map(([revision, time, changes, line]) => {
      const when = time === '-' ? '' : `, ${time}`;
      return `revision ${revision}${when}, ${changes}\n    ${line}\n`;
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
