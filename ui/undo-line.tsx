import { shellBytes } from '../src/base/shell-bytes.js';
import { idOf, ObjectHistory, undoFlags } from '../src/kubernetes/object-history.js';
import { Problem, useAnswer } from './answers.js';
import { read } from './gateway.js';
import type { HistoryAnswer } from './inspect.js';
import { bytesOf, type Key } from './keys.js';
import { CopyButton } from './take-away.js';
import { Wrapped } from './wrapped.js';

/** The changes of a key from revision `first` to `last`, both included. */
interface Span {
  readonly name: Key;
  readonly first: number;
  readonly last: number;
}

/** The command that takes back a span. The web UI itself never writes. */
export function UndoLine(span: Span) {
  const { name, first, last } = span;
  return (
    <section aria-labelledby="undo">
      <h2 id="undo">
        Undo {first === last ? `revision ${last}` : `revisions ${first} to ${last}`}
      </h2>
      {name.includes('\0') ? (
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

async function commandFor({ name, first, last }: Span, signal: AbortSignal) {
  const history = historyOf(name, first, signal);
  const deletion = await history.deletionAt(first - 1);
  const wanted = await history.versionAt(first - 1);
  const current = await historyOf(name, last, signal).versionAt(last);
  const id = current && idOf(current);
  const endsObject = id !== undefined && wanted !== undefined && id !== idOf(wanted);
  const flags = undoFlags(deletion?.moment ?? first - 1, last);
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
