import { shellBytes } from '../src/base/shell-bytes.js';
import { idOf, ObjectHistory, undoFlags } from '../src/kubernetes/object-history.js';
import { Problem, useAnswer } from './answers.js';
import { read } from './gateway.js';
import type { HistoryAnswer, KeyVersion } from './inspect.js';
import { bytesOf, type Key } from './keys.js';
import { CopyButton } from './take-away.js';
import { Wrapped } from './wrapped.js';

/** Versions of a key, newest first. */
interface Span {
  readonly name: Key;
  /** Those to take back. */
  readonly changes: readonly KeyVersion[];
  /** Those that follow them on the page. */
  readonly later: readonly KeyVersion[];
}

const boundsOf = ({ changes }: Span) => ({
  first: Number(changes.at(-1)?.revision),
  last: Number(changes[0]?.revision),
});

/** The command that takes back a span. The web UI itself never writes. */
export function UndoLine(span: Span) {
  const { first, last } = boundsOf(span);
  return (
    <section aria-labelledby="undo">
      <h2 id="undo">
        Undo {first === last ? `revision ${last}` : `revisions ${first} to ${last}`}
      </h2>
      {span.name.includes('\0') ? (
        <p class="note">
          No command line can name a key with a zero byte. Take a line of{' '}
          <code class="code">kvorum history --prefix</code> instead.
        </p>
      ) : (
        // With its own state, so that the line of another span is never shown.
        <Command key={`${first} ${last}`} {...span} />
      )}
    </section>
  );
}

function Command(span: Span) {
  const { answer, error } = useAnswer('', (signal) => commandFor(span, signal));
  if (error !== undefined) return <Problem error={error} />;
  if (answer === undefined) return <p class="soft">Loading…</p>;
  return (
    <>
      {answer.endsObject && (
        <p class="problem">
          This removes an object that was created since. If it is a claim or a volume, Kubernetes
          may delete its data.
        </p>
      )}
      <div class="command panel">
        <code class="code">
          <Wrapped text={answer.line} />
        </code>
        <CopyButton text={() => answer.line} />
      </div>
      {answer.notes.map((note) => (
        <p key={note} class="note">
          {note}
        </p>
      ))}
    </>
  );
}

async function commandFor(span: Span, signal: AbortSignal) {
  const { name, changes } = span;
  const { first, last } = boundsOf(span);
  const history = historyOf(name, first, signal);
  const deletion = await history.deletionAt(first - 1);
  const wanted = await history.versionAt(first - 1);
  const current = await historyOf(name, last, signal).versionAt(last);
  const endsObject =
    current?.object !== undefined &&
    wanted !== undefined &&
    // Encryption hides the UID.
    ([current.object, wanted.object].includes('opaque')
      ? wanted.deleted || changes.some((change) => change.deleted === true)
      : idOf(current) !== idOf(wanted));
  const end = current?.markedUnixMs === undefined ? last : await endOfDeletion(span, signal);
  const flags = undoFlags(deletion?.moment ?? first - 1, end);
  const key = shellBytes(bytesOf(name));
  const looksLikeFlag = name.startsWith('-');
  const isNamespace = typeof wanted?.object === 'object' && wanted.object.kind === 'Namespace';
  const notes = [
    deletion && `${deletion.note.replace(/^./, (letter) => letter.toUpperCase())}.`,
    wanted?.deleted && 'The key did not exist before, so this deletes it.',
    (current?.object ?? wanted?.object) &&
      'The line names its key, so undo writes it even if that costs a volume. Read the warnings of its preview.',
    isNamespace && 'For the namespace with its objects, take the line of kvorum history --prefix.',
    'Add your endpoints and credentials. It only shows the change until you add --yes, and keeps later writes.',
    looksLikeFlag && 'Put further flags before the two dashes that precede the key.',
  ];
  return {
    line: looksLikeFlag ? `kvorum undo ${flags} -- ${key}` : `kvorum undo ${key} ${flags}`,
    endsObject,
    notes: notes.filter((note) => typeof note === 'string'),
  };
}

/** The undo of a mark takes back the whole deletion. Otherwise its later steps would count as writes to keep. */
async function endOfDeletion(span: Span, signal: AbortSignal): Promise<number> {
  let end = boundsOf(span).last;
  const history = historyOf(span.name, Number(span.later[0]?.revision ?? end), signal);
  for (const { revision, deleted } of [...span.later].reverse()) {
    if (deleted === true) return Number(revision);
    if ((await history.versionAt(Number(revision)))?.markedUnixMs === undefined) break;
    end = Number(revision);
  }
  return end;
}

const historyOf = (name: Key, newest: number, signal: AbortSignal): ObjectHistory =>
  new ObjectHistory(async (before, limit) => {
    const request = { key: btoa(name), before_revision: String(before), limit };
    const page = await read<HistoryAnswer>('kvorum/history', request, signal);
    const versions = (page.versions ?? []).map((one) => ({
      revision: Number(one.revision),
      deleted: one.deleted === true,
      version: Number(one.version ?? 0),
      value: bytesOf(atob(one.value ?? '')),
    }));
    return { versions, more: page.more === true };
  }, newest);
