import { Answered, useAnswer } from '../answers.js';
import { Crumbs } from '../crumbs.js';
import { countOf, countText, keysText, sizeText } from '../figures.js';
import { type FolderUsage, type Order, type UsageAnswer, usage } from '../inspect.js';
import { type Key, keyText } from '../keys.js';
import { hueOf, type Part, PrefixMap } from '../prefix-map.js';
import { linkTo, type Route } from '../route.js';
import { Wrapped } from '../wrapped.js';

/** The map shows what is inside so many of the largest prefixes. Each costs the server another count. */
const MAX_OPENED = 6;

const bytesOf = ({ live_bytes = '0', old_bytes = '0' }: FolderUsage): number =>
  Number(live_bytes) + Number(old_bytes);

/** What the map can show: how much of it a prefix has, and how that is shown. */
const MEASURES: Readonly<
  Record<Order, { name: string; of(child: FolderUsage): number; show(value: number): string }>
> = {
  BYTES: { name: 'Size', of: bytesOf, show: sizeText },
  KEYS: { name: 'Keys', of: ({ keys = '0' }) => Number(keys), show: countText },
  OLD_VERSIONS: {
    name: 'Old versions',
    of: ({ old_versions = '0' }) => Number(old_versions),
    show: countText,
  },
  WRITES: { name: 'Writes', of: ({ writes = '0' }) => Number(writes), show: countText },
};

export function UsageView({ route: { key, choices } }: { readonly route: Route }) {
  const wanted = choices.get('by') ?? '';
  const order = wanted in MEASURES ? (wanted as Order) : 'BYTES';
  const asked = useAnswer(`${key} ${order}`, (signal) => usage(key, order, signal));
  return (
    <>
      <h1>Usage by prefix</h1>
      <Crumbs name={key} view="usage" />
      <nav class="bar choice" aria-label="Sort by">
        {Object.entries(MEASURES).map(([by, { name }]) => (
          <a
            key={by}
            class="button"
            href={linkTo('usage', key, { by: by === 'BYTES' ? '' : by })}
            aria-current={by === order ? 'true' : undefined}
          >
            {name}
          </a>
        ))}
      </nav>
      <Answered asked={asked}>{(answer) => <Prefixes answer={answer} order={order} />}</Answered>
    </>
  );
}

interface Shown {
  readonly answer: UsageAnswer;
  readonly order: Order;
}

function Prefixes({ answer, order }: Shown) {
  const { folders = [], total = {}, rest_folders: left = '0', restricted } = answer;
  const minutes = Number(answer.writes_window_ms ?? 0) / 60_000;
  if (folders.length === 0) return <p>No keys under this prefix.</p>;
  return (
    <>
      <p class="soft">
        {keysText(Number(total.keys ?? 0))}
        {restricted === true && ' that you can read'}, {sizeText(bytesOf(total))}, of which a
        compaction can free {sizeText(Number(total.old_bytes ?? 0))}.
        {order === 'WRITES' &&
          (minutes > 0
            ? ` Writes are counted over the last ${countOf(Math.max(1, Math.round(minutes)), 'minute')}.`
            : ' No write rates yet.')}
      </p>
      <div class="usage">
        <UsageMap answer={answer} order={order} />
        <div class="panel scrolls">
          <table>
            <thead>
              <tr>
                <th>Prefix</th>
                <th class="number">Size</th>
                <th class="number">Keys</th>
                <th class="number">Old versions</th>
                <th class="number">Writes/min</th>
              </tr>
            </thead>
            <tbody>
              {folders.map((child, at) => (
                <Row
                  at={at}
                  key={child.name}
                  child={child}
                  prefix={prefixOf(answer)}
                  minutes={minutes}
                />
              ))}
            </tbody>
          </table>
        </div>
      </div>
      {left !== '0' && (
        <p class="soft">
          {countOf(Number(left), 'more prefix or key', 'more prefixes or keys')} not shown.
        </p>
      )}
    </>
  );
}

const prefixOf = ({ prefix = '' }: UsageAnswer): Key => atob(prefix);

/** A prefix links to its usage, a key to its value. */
function linkInto({ name = '', is_key }: FolderUsage, order: Order): string {
  if (is_key === true) return linkTo('key', atob(name));
  return linkTo('usage', atob(name), { by: order === 'BYTES' ? '' : order });
}

function UsageMap({ answer, order }: Shown) {
  const opened = (answer.folders ?? [])
    .slice(0, MAX_OPENED)
    .filter(({ is_key }) => is_key !== true)
    .map(({ name = '' }) => name);
  const inner = useAnswer(`${order} ${opened}`, async (signal) => {
    const found = new Map<string, Part[]>();
    for (const name of opened) {
      found.set(
        name,
        partsOf({ answer: await usage(atob(name), order, signal), order }, atob(name)),
      );
    }
    return found;
  });
  const parts = partsOf(
    { answer, order },
    prefixOf(answer),
    inner.isWaiting ? undefined : inner.answer,
  );
  return parts.length === 0 ? null : <PrefixMap parts={parts} />;
}

function partsOf(
  { answer, order }: Shown,
  within: Key,
  inner?: ReadonlyMap<string, Part[]>,
): Part[] {
  const { of, show } = MEASURES[order];
  const measured = (child: FolderUsage) => ({ weight: of(child), amount: show(of(child)) });
  const children = (answer.folders ?? []).map((child) => ({
    ...measured(child),
    name: keyText(atob(child.name ?? '').slice(within.length) || within),
    link: linkInto(child, order),
    parts: inner?.get(child.name ?? ''),
  }));
  const rest = { ...measured(answer.rest ?? {}), name: 'others' };
  return [...children, rest].filter(({ weight }) => weight > 0);
}

function Row({
  at,
  child,
  prefix,
  minutes,
}: {
  readonly at: number;
  readonly child: FolderUsage;
  readonly prefix: Key;
  readonly minutes: number;
}) {
  const { name = '', keys = '0', old_versions: old = '0', writes = '0' } = child;
  return (
    <tr>
      <td class="swatch" style={hueOf(at)}>
        <a class="code" href={linkInto(child, 'BYTES')}>
          <Wrapped text={keyText(atob(name).slice(prefix.length) || prefix)} />
        </a>
      </td>
      <td class="number">{sizeText(bytesOf(child))}</td>
      <td class="number">{countText(Number(keys))}</td>
      <td class="number">{countText(Number(old))}</td>
      <td class="number">
        {minutes > 0 ? countText(Math.round((Number(writes) / minutes) * 10) / 10) : '–'}
      </td>
    </tr>
  );
}
