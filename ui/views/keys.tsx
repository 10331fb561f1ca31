import { Answered, useAnswer } from '../answers.js';
import { Crumbs } from '../crumbs.js';
import { countText, keysText, sizeText } from '../figures.js';
import { read } from '../gateway.js';
import { browse, type KeySummary, parentOf, search } from '../inspect.js';
import { type Key, keyText, parseKey } from '../keys.js';
import { linkTo, type Route } from '../route.js';
import { type Pair, Value } from '../value.js';
import { Wrapped } from '../wrapped.js';

/** What the list shows: a page of a prefix, or of what was found below it. */
interface Place {
  readonly prefix: Key;
  /** Empty: the prefix itself. */
  readonly wanted: string;
  /** Where the page begins, as the answer before has told. */
  readonly from: string;
}

/** Prefixes and keys on one side, and on the other the key that was chosen. */
export function KeysView({ route }: { readonly route: Route }) {
  const { choices } = route;
  const chosen = route.view === 'key' ? route.key : undefined;
  const place = {
    prefix: chosen === undefined ? route.key : (choices.get('in') ?? parentOf(chosen)),
    wanted: choices.get('search') ?? '',
    from: choices.get('from') ?? '',
  };
  return (
    <div class={chosen === undefined ? 'browser' : 'browser split'}>
      <section aria-label="Keys" onKeyDown={moveThroughList}>
        <h1>Keys</h1>
        <Crumbs name={place.prefix} view="keys" />
        <SearchForm place={place} />
        {place.wanted === '' ? (
          <Children place={place} chosen={chosen} />
        ) : (
          <Found place={place} chosen={chosen} />
        )}
      </section>
      {chosen !== undefined && <ChosenKey name={chosen} />}
    </div>
  );
}

/** The way to a key that leaves the list as it is. */
const linkToKey = (key: Key, { prefix, wanted, from }: Place): string =>
  linkTo('key', key, { in: parentOf(key) === prefix ? '' : prefix, search: wanted, from });

function SearchForm({ place: { prefix, wanted } }: { readonly place: Place }) {
  return (
    <form
      class="bar"
      onSubmit={(event) => {
        event.preventDefault();
        const text = String(new FormData(event.currentTarget).get('text'));
        location.hash = linkTo('keys', prefix, { search: text });
      }}
    >
      <input
        key={wanted}
        name="text"
        type="search"
        class="wide"
        defaultValue={wanted}
        placeholder="Search key names…"
        aria-label="Search key names under this prefix"
      />
      <button type="submit">Search</button>
    </form>
  );
}

interface ListProps {
  readonly place: Place;
  readonly chosen: Key | undefined;
}

function Children({ place, chosen }: ListProps) {
  const { prefix, from } = place;
  const asked = useAnswer(`${prefix} ${from}`, (signal) => browse(prefix, from, signal));
  return (
    <Answered asked={asked}>
      {({ entries = [], next, keys, restricted }) => (
        <>
          <p class="soft">
            {keysText(Number(keys ?? 0))}
            {restricted === true && ' that you can read'}
          </p>
          <ul class="list panel">
            {entries.map((entry) =>
              entry.key === undefined ? (
                <PrefixRow
                  key={entry.folder}
                  prefix={atob(entry.folder ?? '')}
                  within={place.prefix}
                  count={Number(entry.keys ?? 0)}
                />
              ) : (
                <KeyRow key={entry.key.key} found={entry.key} place={place} chosen={chosen} />
              ),
            )}
          </ul>
          <NextPage place={place} next={next} />
        </>
      )}
    </Answered>
  );
}

function Found({ place, chosen }: ListProps) {
  const { prefix, wanted, from } = place;
  const asked = useAnswer(`${prefix} ${from} ${wanted}`, (signal) =>
    search(prefix, parseKey(wanted), from, signal),
  );
  return (
    <Answered asked={asked}>
      {({ keys = [], next }) => (
        <>
          <p class="soft">
            {keys.length === 0 ? 'No keys' : keysText(keys.length)} matching “
            {keyText(parseKey(wanted))}”{next !== undefined && ' on this page'}.{' '}
            <a href={linkTo('keys', prefix)}>Clear search</a>
          </p>
          <ul class="list panel">
            {keys.map((found) => (
              <KeyRow key={found.key} found={found} place={place} chosen={chosen} />
            ))}
          </ul>
          <NextPage place={place} next={next} />
        </>
      )}
    </Answered>
  );
}

function PrefixRow({
  prefix,
  within,
  count,
}: {
  readonly prefix: Key;
  readonly within: Key;
  readonly count: number;
}) {
  return (
    <li>
      <a href={linkTo('keys', prefix)}>
        <span class="code">
          <Wrapped text={keyText(prefix.slice(within.length))} />
        </span>
        <small>{keysText(count)}</small>
      </a>
    </li>
  );
}

function KeyRow({ found, place, chosen }: ListProps & { readonly found: KeySummary }) {
  const key = atob(found.key);
  return (
    <li>
      <a href={linkToKey(key, place)} aria-current={key === chosen ? 'true' : undefined}>
        <span class="code">
          <Wrapped text={keyText(key.slice(place.prefix.length) || key)} />
        </span>
        <small>{sizeText(Number(found.value_bytes ?? 0))}</small>
      </a>
    </li>
  );
}

function NextPage({ place, next }: { readonly place: Place; readonly next: string | undefined }) {
  const { prefix, wanted, from } = place;
  if (next === undefined && from === '') return null;
  return (
    <nav class="bar" aria-label="Pages">
      {from !== '' && <a href={linkTo('keys', prefix, { search: wanted })}>First page</a>}
      {next !== undefined && (
        <a href={linkTo('keys', prefix, { search: wanted, from: next })}>Next page</a>
      )}
    </nav>
  );
}

function ChosenKey({ name }: { readonly name: Key }) {
  const asked = useAnswer(name, async (signal) => {
    const { kvs = [] } = await read<{ kvs?: Pair[] }>('kv/range', { key: btoa(name) }, signal);
    return kvs;
  });
  return (
    <section class="chosen" aria-label="Selected key">
      <h2 class="code">
        <Wrapped text={keyText(name)} />
      </h2>
      <nav class="bar">
        <a href={linkTo('history', name)}>History</a>
        <a href={linkTo('watch', name)}>Watch</a>
        <a href={linkTo('keys', parentOf(name))}>Close</a>
      </nav>
      <Answered asked={asked}>
        {([pair]) =>
          pair === undefined ? (
            <p>Key not found.</p>
          ) : (
            <>
              <Facts pair={pair} />
              <Value key={pair.key} pair={pair} />
            </>
          )
        }
      </Answered>
    </section>
  );
}

function Facts({ pair }: { readonly pair: Pair }) {
  const { create_revision: created, mod_revision: changed, version, lease } = pair;
  return (
    <p class="soft">
      Create revision {created}, mod revision {changed}, version {countText(Number(version ?? 0))}
      {lease !== undefined && `, lease ${BigInt(lease).toString(16)}`}
    </p>
  );
}

/** The arrow keys go through the entries, as Tab does. */
function moveThroughList(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  const links = [...document.querySelectorAll<HTMLElement>('.list a')];
  const at = links.indexOf(document.activeElement as HTMLElement);
  const next = step === undefined ? undefined : links[at + step];
  if (next === undefined || (at === -1 && step === -1)) return;
  event.preventDefault();
  next.focus();
}
