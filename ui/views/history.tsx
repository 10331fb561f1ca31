import { useState } from 'preact/hooks';
import { visibleJson } from '../../src/base/invisible.js';
import { type Written, writtenText } from '../../src/base/written-time.js';
import { Answered, useAnswer } from '../answers.js';
import { Changes } from '../changes.js';
import { countText, sizeText } from '../figures.js';
import { type HistoryAnswer, history, type KeyVersion } from '../inspect.js';
import { bytesOf, type Key, keyText } from '../keys.js';
import { linkTo, type Route } from '../route.js';
import { documentOf, jsonText } from '../value.js';

export function HistoryView({ route: { key, choices } }: { readonly route: Route }) {
  const before = choices.get('before') ?? '0';
  const asked = useAnswer(`${key} ${before}`, (signal) => history(key, before, signal));
  return (
    <>
      <h1>History</h1>
      <p>
        <a class="code" href={linkTo('key', key)}>
          {keyText(key)}
        </a>
      </p>
      <Answered asked={asked}>
        {(answer) => (
          <Versions
            key={`${key} ${before}`}
            name={key}
            answer={answer}
            isFirstPage={before === '0'}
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
        <table>
          <thead>
            <tr>
              <th>Compare</th>
              <th>Revision</th>
              <th>What happened</th>
              <th>When</th>
              <th class="number">Size</th>
            </tr>
          </thead>
          <tbody>
            {versions.map((version, at) => (
              <tr key={version.revision}>
                <td>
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
                <td>{version.revision}</td>
                <td>{eventText(version)}</td>
                <td>
                  {timeText(version, versions[at - 1] ?? (isFirstPage ? undefined : version))}
                </td>
                <td class="number">{sizeText(Number(version.value_bytes ?? 0))}</td>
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
      <Comparison older={first} newer={second} />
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
      aria-label={`${version.revision} as the ${name} one`}
    />
  );
}

function eventText({ deleted, version }: KeyVersion): string {
  if (deleted === true) return 'deleted';
  return version === '1' ? 'created' : `changed, version ${version}`;
}

const writtenOf = (version: KeyVersion): Written => ({
  writtenAfterUnixMs: Number(version.written_after_unix_ms ?? 0),
  writtenByUnixMs: Number(version.written_by_unix_ms ?? 0),
});

/** As `history` shows it, so that `undo --at` takes it. */
function timeText(version: KeyVersion, next: KeyVersion | undefined): string {
  if (version.written_by_unix_ms === undefined) return 'not known';
  return writtenText(writtenOf(version), next && writtenOf(next), Date.now());
}

function missingText({ versions = [], complete, ...answer }: HistoryAnswer): string {
  if (complete === true) return 'This is all that ever happened to this key.';
  const missing = Number(answer.missing_versions ?? 0);
  const end = `was removed by compactions, up to revision ${answer.compact_revision ?? 0}.`;
  if (versions.length === 0) return `Nothing is known of this key. What there was ${end}`;
  if (missing === 0) return `What happened before ${end}`;
  return `${countText(missing)} versions before these are missing: what there was ${end}`;
}

function Comparison({ older, newer }: { readonly older: KeyVersion; readonly newer: KeyVersion }) {
  const [showsSecrets, setShowsSecrets] = useState(false);
  const [before, after] = [older, newer].map((version) => {
    const bytes = bytesOf(atob(version.value ?? ''));
    // Without their revisions, which are always different.
    const document = documentOf({}, bytes, showsSecrets);
    return document.is === 'json' ? { ...document, text: visibleJson(jsonText(bytes)) } : document;
  });
  if (before === undefined || after === undefined) return null;
  const isMasked = before.isMasked || after.isMasked;
  return (
    <section aria-labelledby="changes">
      <h2 id="changes">
        From revision {older.revision} to {newer.revision}
      </h2>
      {(isMasked || showsSecrets) && (
        <p>
          {isMasked && 'Changes of secret data do not show. '}
          <button type="button" onClick={() => setShowsSecrets(!showsSecrets)}>
            {showsSecrets ? 'Hide the secret data' : 'Show the secret data'}
          </button>
        </p>
      )}
      {before.text === after.text && older.value !== newer.value && (
        <p class="note">The stored bytes differ in a way that is not shown here.</p>
      )}
      <Changes
        before={older.deleted === true ? '' : before.text}
        after={newer.deleted === true ? '' : after.text}
      />
    </section>
  );
}
