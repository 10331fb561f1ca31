import { Answered, useAnswer } from '../answers.js';
import { Crumbs } from '../crumbs.js';
import { countText, keysText } from '../figures.js';
import { read } from '../gateway.js';
import { type Key, keyText, prefixRange } from '../keys.js';
import { linkTo, type Route } from '../route.js';
import { Wrapped } from '../wrapped.js';

/** More keys would keep the browser busy; a longer prefix has fewer. */
const MAX_KEYS = 50_000;
const MAX_SHOWN = 1000;

interface Found {
  readonly header: { readonly revision: string };
  readonly count?: string;
  readonly kvs?: readonly { readonly key: string }[];
}

interface Difference {
  readonly key: Key;
  readonly what: 'created' | 'modified' | 'deleted';
}

/** What is different below a prefix between two revisions, by the names of keys. */
async function compare(
  prefix: Key,
  from: number,
  to: number,
  signal: AbortSignal,
): Promise<readonly Difference[]> {
  const ask = (revision: number, options: object): Promise<Found> =>
    read('kv/range', { ...prefixRange(prefix), revision, keys_only: true, ...options }, signal);
  const countAt = async (revision: number): Promise<number> =>
    Number((await ask(revision, { count_only: true })).count ?? 0);
  const count = Math.max(...(await Promise.all([from, to].map(countAt))));
  if (count > MAX_KEYS) {
    throw new Error(`too many keys to compare (${countText(count)}): choose a longer prefix`);
  }
  const [before, touched] = await Promise.all([
    ask(from, {}),
    ask(to, { min_mod_revision: from + 1 }),
  ]);
  const old = new Set((before.kvs ?? []).map(({ key }) => key));
  const changes = (touched.kvs ?? []).map(({ key }): Difference => {
    const what = old.has(key) ? 'modified' : 'created';
    return { key: atob(key), what };
  });
  // What was not touched and is gone was deleted.
  const after = new Set(((await ask(to, {})).kvs ?? []).map(({ key }) => key));
  const gone = [...old].filter((key) => !after.has(key));
  const deletions = gone.map((key): Difference => ({ key: atob(key), what: 'deleted' }));
  return [...changes, ...deletions].sort((a, b) => (a.key < b.key ? -1 : 1));
}

/** So many revisions back is where one begins to look. */
const USUAL_SPAN = 100;

export function CompareView({ route: { key, choices } }: { readonly route: Route }) {
  const now = useAnswer('revision', async (signal) => {
    const { header } = await read<Found>('kv/range', { key: btoa('\0'), count_only: true }, signal);
    return Number(header.revision);
  });
  return (
    <>
      <h1>Compare revisions</h1>
      <Crumbs name={key} view="compare" />
      <Answered asked={now}>
        {(revision) => {
          const to = Number(choices.get('to') ?? revision);
          const from = Number(choices.get('from') ?? Math.max(1, to - USUAL_SPAN));
          return (
            <>
              <Revisions prefix={key} from={from} to={to} />
              <Differences prefix={key} from={from} to={to} />
            </>
          );
        }}
      </Answered>
    </>
  );
}

interface Span {
  readonly prefix: Key;
  readonly from: number;
  readonly to: number;
}

function Revisions({ prefix, from, to }: Span) {
  return (
    <form
      class="bar"
      onSubmit={(event) => {
        event.preventDefault();
        const fields = new FormData(event.currentTarget);
        const [start, end] = [fields.get('from'), fields.get('to')].map(String);
        location.hash = linkTo('compare', prefix, { from: start, to: end });
      }}
    >
      <label>
        From revision{' '}
        <input key={from} name="from" type="number" min="1" required defaultValue={String(from)} />
      </label>
      <label>
        to <input key={to} name="to" type="number" min="1" required defaultValue={String(to)} />
      </label>
      <button type="submit">Compare</button>
    </form>
  );
}

function Differences({ prefix, from, to }: Span) {
  const asked = useAnswer(`${prefix} ${from} ${to}`, (signal) => compare(prefix, from, to, signal));
  return (
    <Answered asked={asked}>
      {(differences) =>
        differences.length === 0 ? (
          <p>No keys changed between these revisions.</p>
        ) : (
          <>
            <p class="soft">{keysText(differences.length)} changed.</p>
            <ul class="list panel">
              {differences.slice(0, MAX_SHOWN).map(({ key, what }) => (
                <li key={key}>
                  <a href={linkTo('history', key)}>
                    <span class="code">
                      <Wrapped text={keyText(key.slice(prefix.length) || key)} />
                    </span>
                    <span class={`word ${what}`}>{what}</span>
                  </a>
                </li>
              ))}
            </ul>
          </>
        )
      }
    </Answered>
  );
}
