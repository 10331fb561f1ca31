import { useEffect, useRef, useState } from 'preact/hooks';
import { Problem } from '../answers.js';
import { cancellation, GatewayError, stream } from '../gateway.js';
import { type Key, keyText, parseKey, prefixRange } from '../keys.js';
import { linkTo } from '../route.js';
import { type Pair, Value } from '../value.js';
import { Wrapped } from '../wrapped.js';

/** Older events leave the list. */
const MAX_EVENTS = 500;
const RETRY_MS = 1000;

interface WatchEvent {
  readonly type?: 'DELETE';
  readonly kv: Pair;
}

interface WatchAnswer {
  readonly header: { readonly revision: string };
  readonly events?: readonly WatchEvent[];
  readonly canceled?: boolean;
  readonly cancel_reason?: string;
}

interface Happened {
  readonly id: number;
  readonly at: Date;
  readonly key: Key;
  readonly isDeletion: boolean;
  readonly pair: Pair;
}

/** Gathers the events of a prefix, newest first, while `isPaused` does not hold them back. */
function useEvents(prefix: Key, isPaused: boolean) {
  const [events, setEvents] = useState<readonly Happened[]>([]);
  const [error, setError] = useState<Error>();
  const held = useRef<Happened[]>([]);
  const paused = useRef(isPaused);
  paused.current = isPaused;
  const [heldCount, setHeldCount] = useState(0);
  useEffect(() => {
    const controller = new AbortController();
    held.current = [];
    setEvents([]);
    setError(undefined);
    const release = (): void => {
      if (!paused.current && held.current.length > 0) {
        const fresh = held.current.splice(0).reverse();
        setEvents((known) => [...fresh, ...known].slice(0, MAX_EVENTS));
      }
      setHeldCount(held.current.length);
    };
    // One drawing for all events of a moment, however many there are.
    const timer = setInterval(release, 100);
    const { signal } = controller;
    const show = (problem?: Error): void => {
      if (!signal.aborted) setError(problem);
    };
    gather(prefix, held.current, signal, show).catch(show);
    return () => {
      clearInterval(timer);
      controller.abort();
    };
  }, [prefix]);
  return { events, error, heldCount };
}

/** Puts events into `held` until the server refuses; tells of breaks, after which it goes on where it was. */
async function gather(
  prefix: Key,
  held: Happened[],
  signal: AbortSignal,
  tell: (problem?: Error) => void,
): Promise<void> {
  let id = 0;
  let next = 0;
  while (!signal.aborted) {
    const request = { create_request: { ...prefixRange(prefix), start_revision: next } };
    try {
      for await (const answer of stream<WatchAnswer>('watch', request, signal)) {
        if (answer.canceled === true) throw cancellation(answer.cancel_reason);
        tell();
        // While it catches up, the answers have a later revision than their events.
        if (next === 0) next = Number(answer.header.revision) + 1;
        for (const { type, kv } of answer.events ?? []) {
          const isDeletion = type === 'DELETE';
          held.push({ id: id++, at: new Date(), key: atob(kv.key), isDeletion, pair: kv });
          if (held.length > MAX_EVENTS) held.shift();
          next = Number(kv.mod_revision) + 1;
        }
      }
    } catch (error) {
      if (error instanceof GatewayError && !error.isAway) throw error;
    }
    tell(new Error('Connection lost. The watch resumes when the member responds.'));
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

export function WatchView({ prefix }: { readonly prefix: Key }) {
  const [isPaused, setIsPaused] = useState(false);
  const [filter, setFilter] = useState('');
  const { events, error, heldCount } = useEvents(prefix, isPaused);
  const wanted = filter.toLowerCase();
  const shown = events.filter(({ key }) => keyText(key).toLowerCase().includes(wanted));
  return (
    <>
      <h1>Watch</h1>
      <PrefixForm prefix={prefix} />
      <div class="bar">
        <label>
          Filter keys{' '}
          <input
            type="search"
            value={filter}
            onInput={({ currentTarget }) => setFilter(currentTarget.value)}
          />
        </label>
        <button type="button" aria-pressed={isPaused} onClick={() => setIsPaused(!isPaused)}>
          {isPaused ? `Resume (${heldCount} buffered)` : 'Pause'}
        </button>
      </div>
      {error !== undefined && <Problem error={error} />}
      {shown.length === 0 && error === undefined && (
        <p class="soft">{events.length === 0 ? 'No events yet.' : 'No events match the filter.'}</p>
      )}
      <ol class="events panel" aria-live="off">
        {shown.map((event) => (
          <li key={event.id}>
            <Change event={event} />
          </li>
        ))}
      </ol>
    </>
  );
}

function PrefixForm({ prefix }: { readonly prefix: Key }) {
  return (
    <form
      class="bar"
      onSubmit={(event) => {
        event.preventDefault();
        const text = new FormData(event.currentTarget).get('prefix');
        location.hash = linkTo('watch', parseKey(String(text)));
      }}
    >
      <label class="wide">
        Prefix <input name="prefix" class="code" key={prefix} defaultValue={keyText(prefix)} />
      </label>
      <button type="submit">Watch</button>
    </form>
  );
}

function Change({ event }: { readonly event: Happened }) {
  const [isOpen, setIsOpen] = useState(false);
  const { key, at, isDeletion, pair } = event;
  const word = isDeletion ? 'deleted' : pair.version === '1' ? 'created' : 'modified';
  return (
    <details onToggle={({ currentTarget }) => setIsOpen(currentTarget.open)}>
      <summary>
        <time>{at.toLocaleTimeString()}</time> <span class={`word ${word}`}>{word}</span>{' '}
        <span class="code">
          <Wrapped text={keyText(key)} />
        </span>
      </summary>
      {isOpen && !isDeletion && <Value pair={pair} />}
      <p>
        Revision {pair.mod_revision}. <a href={linkTo('history', key)}>Key history</a>
      </p>
    </details>
  );
}
