import { useState } from 'preact/hooks';
import { visibleJson } from '../../src/base/invisible.js';
import { type Written, writtenText } from '../../src/base/written-time.js';
import { Answered, useAnswer } from '../answers.js';
import { Changes } from '../changes.js';
import { countOf, sizeText } from '../figures.js';
import { type HistoryAnswer, history, type KeyVersion } from '../inspect.js';
import { bytesOf, type Key, keyText } from '../keys.js';
import { linkTo, type Route } from '../route.js';
import { UndoLine } from '../undo-line.js';
import { documentOf, jsonText } from '../value.js';
import { Wrapped } from '../wrapped.js';

export function HistoryView({ route: { key, choices } }: { readonly route: Route }) {
  const before = choices.get('before') ?? '0';
  // The last answer stays while the next is awaited. Its revisions must not meet another key in an undo line.
  const asked = useAnswer(`${key} ${before}`, async (signal) => ({
    name: key,
    page: before,
    answer: await history(key, before, signal),
  }));
  return (
    <>
      <h1>History</h1>
      <p>
        <a class="code" href={linkTo('key', key)}>
          <Wrapped text={keyText(key)} />
        </a>
      </p>
      <Answered asked={asked}>
        {({ name, page, answer }) => (
          <Versions
            key={`${name} ${page}`}
            name={name}
            answer={answer}
            isFirstPage={page === '0'}
          />
        )}
      </Answered>
    </>
  );
}

/** The versions, two of which are compared. */
function Versions({
  name,
  answer,
  isFirstPage,
}: {
  readonly name: Key;
  readonly answer: HistoryAnswer;
  readonly isFirstPage: boolean;
}) {
  const { versions = [], more } = answer;
  const [newer, setNewer] = useState(0);
  const [older, setOlder] = useState(Math.min(1, versions.length - 1));
  const first = versions[older];
  const second = versions[newer];
  if (first === undefined || second === undefined) return <p>{missingText(answer)}</p>;
  return (
    <>
      <div class="panel scrolls">
        <table class="cards">
          <thead>
            <tr>
              <th>Compare</th>
              <th>Revision</th>
              <th>Event</th>
              <th>Time</th>
              <th class="number">Value size</th>
            </tr>
          </thead>
          <tbody>
            {versions.map((version, at) => (
              <tr key={version.revision}>
                <td data-title="Compare">
                  <Choice
                    name="older"
                    version={version}
                    isChosen={at === older}
                    choose={() => setOlder(at)}
                  />
                  <Choice
                    name="newer"
                    version={version}
                    isChosen={at === newer}
                    choose={() => setNewer(at)}
                  />
                </td>
                <td data-title="Revision">{version.revision}</td>
                <td data-title="Event">{eventText(version)}</td>
                <td data-title="Time">
                  {timeText(version, versions[at - 1] ?? (isFirstPage ? undefined : version))}
                </td>
                <td class="number" data-title="Value size">
                  {sizeText(Number(version.value_bytes ?? 0))}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {more === true ? (
        <p>
          <a href={linkTo('history', name, { before: versions.at(-1)?.revision })}>
            Older versions
          </a>
        </p>
      ) : (
        <p class="soft">{missingText(answer)}</p>
      )}
      {older !== newer && (
        <UndoLine
          name={name}
          changes={versions.slice(Math.min(older, newer), Math.max(older, newer))}
          later={versions.slice(0, Math.min(older, newer))}
        />
      )}
      <Comparison name={name} older={first} newer={second} />
    </>
  );
}

function Choice({
  name,
  version,
  isChosen,
  choose,
}: {
  readonly name: 'older' | 'newer';
  readonly version: KeyVersion;
  readonly isChosen: boolean;
  readonly choose: () => void;
}) {
  return (
    <input
      type="radio"
      name={name}
      checked={isChosen}
      onChange={choose}
      aria-label={`Use ${version.revision} as the ${name} revision`}
    />
  );
}

function eventText({ deleted, version }: KeyVersion): string {
  if (deleted === true) return 'deleted';
  return version === '1' ? 'created' : `modified, version ${version}`;
}

const writtenOf = (version: KeyVersion): Written => ({
  writtenAfterUnixMs: Number(version.written_after_unix_ms ?? 0),
  writtenByUnixMs: Number(version.written_by_unix_ms ?? 0),
});

/** As `history` shows it, so that `undo --at` takes it. */
function timeText(version: KeyVersion, next: KeyVersion | undefined): string {
  if (version.written_by_unix_ms === undefined) return 'unknown';
  return writtenText(writtenOf(version), next && writtenOf(next), Date.now());
}

function missingText({ versions = [], complete, ...answer }: HistoryAnswer): string {
  if (complete === true && versions.length > 0) return 'This is the full history of this key.';
  if (answer.compact_revision === undefined) return 'No versions of this key found.';
  const missing = Number(answer.missing_versions ?? 0);
  const compacted = `History is compacted up to revision ${answer.compact_revision}.`;
  if (versions.length === 0) return `No versions of this key found. ${compacted}`;
  if (missing === 0) return compacted;
  return `${compacted} Compaction has removed ${countOf(missing, 'older version')} of this key.`;
}

function Comparison({
  name,
  older,
  newer,
}: {
  readonly name: Key;
  readonly older: KeyVersion;
  readonly newer: KeyVersion;
}) {
  const [showsSecrets, setShowsSecrets] = useState(false);
  const values = [older, newer].map((version) => bytesOf(atob(version.value ?? '')));
  const [before, after] = values.map((bytes, at) => {
    // Without their revisions, which are always different.
    const document = documentOf({ key: btoa(name) }, bytes, showsSecrets, values[at - 1]);
    const isPlainJson = document.is === 'json' && !document.isMasked;
    return isPlainJson ? { ...document, text: visibleJson(jsonText(bytes)) } : document;
  });
  if (before === undefined || after === undefined) return null;
  const isMasked = before.isMasked || after.isMasked;
  return (
    <section aria-labelledby="changes">
      <h2 id="changes">
        Diff from revision {older.revision} to {newer.revision}
      </h2>
      {(isMasked || showsSecrets) && (
        <p>
          {isMasked && 'Secret data is masked. '}
          <button type="button" onClick={() => setShowsSecrets(!showsSecrets)}>
            {showsSecrets ? 'Hide Secret data' : 'Show Secret data'}
          </button>
        </p>
      )}
      {before.text === after.text && older.value !== newer.value && (
        <p class="note">The raw values differ, but their decoded text is the same.</p>
      )}
      <Changes
        before={older.deleted === true ? '' : before.text}
        after={newer.deleted === true ? '' : after.text}
      />
    </section>
  );
}
