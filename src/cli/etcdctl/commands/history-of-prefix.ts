/** `history --prefix`: the recent revisions below a prefix, and how to undo each. */
import { isUtf8 } from 'node:buffer';
import { bytesOfText } from '../../../base/byte-text.js';
import { systemClock } from '../../../base/clock.js';
import { INVISIBLE } from '../../../base/invisible.js';
import { shellLine } from '../../../base/shell-line.js';
import { writtenText } from '../../../base/written-time.js';
import {
  Inspect,
  type RevisionSummary,
  type RevisionsResponse,
} from '../../../proto/generated/kvorumpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { ownCommand } from '../../own-command.js';
import { GLOBAL_OPTIONS } from '../global-options.js';
import { type HistoryQuery, isUnknownMethod } from '../inspect-queries.js';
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

async function ask(session: Session, { prefix, ...query }: Query): Promise<RevisionsResponse> {
  const connection = await session.connect();
  const limit = Math.min(query.limit, MAX_REVISIONS);
  const revisions: RevisionSummary[] = [];
  for (;;) {
    const request = {
      ...keyRange(prefix, { prefix: true }),
      serializable: query.serializable,
      limit: Math.min(limit - revisions.length, PAGE_REVISIONS),
      beforeRevision: revisions.at(-1)?.revision ?? 0,
    };
    const page = await connection.unary(
      Inspect.methods.revisions,
      request,
      session.commandTimeoutMs,
    );
    revisions.push(...page.revisions);
    if (!page.more || page.revisions.length === 0 || revisions.length >= limit)
      return { ...page, revisions };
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
function prefixFlag(prefix: string): string {
  const bytes = bytesOfText(prefix);
  if (isUtf8(bytes) && !INVISIBLE.test(prefix)) return shellLine(`--prefix=${prefix}`);
  const escaped = (byte: string): string =>
    `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
  return `--prefix=$'${bytes.toString('latin1').replace(/[^\w/.-]/g, escaped)}'`;
}

function remarkFor({ revisions, more, compactRevision }: RevisionsResponse): string {
  const compacted =
    compactRevision === 0 ? '' : `The history is compacted up to revision ${compactRevision}.\n`;
  if (revisions.length === 0)
    return `The history has no change of a key with this prefix.\n${compacted}`;
  const older = revisions.length < MAX_REVISIONS ? ': --limit=0 shows them' : '';
  return (
    'Each undo line goes back to the state before its revision. It only shows the changes until you add --yes.\n' +
    (more ? `There are older revisions${older}.\n` : compacted)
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
  const response = await ask(session, query).catch((error: unknown) => {
    if (!isUnknownMethod(error)) throw error;
    throw new CommandError(
      EXIT.error,
      'this server cannot list the revisions of a prefix: it is etcd, or an earlier kvorum',
    );
  });
  const { revisions, more, compactRevision } = response;
  const undo = `${ownCommand(session.terminal.environment)} undo ${prefixFlag(query.prefix)}`;
  const flags = connectionFlags(session);
  const nowUnixMs = systemClock.unixMs();
  const rows = revisions.map((one, at) => [
    String(one.revision),
    writtenText(one, revisions[at - 1], nowUnixMs),
    changesText(one),
    `${undo} ${shellLine(`--rev=${one.revision - 1}`, ...flags)}`,
  ]);
  const text = rows
    .map(([revision, time, changes, line]) => {
      const when = time === '-' ? '' : `, ${time}`;
      return `revision ${revision}${when}, ${changes}\n    ${line}\n`;
    })
    .join('');
  const json = { revisions: revisions.map(revisionJson), more, compact_revision: compactRevision };
  const header = ['revision', 'written', 'changes', 'undo'];
  session.print({
    ...plainResult(response, Inspect.methods.revisions, text, { json }),
    rows: { header, rows },
  });
  session.terminal.writeError(remarkFor(response));
}
