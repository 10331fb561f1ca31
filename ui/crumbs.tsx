import { DELIMITER } from './inspect.js';
import { type Key, keyText } from './keys.js';
import { linkTo } from './route.js';
import { Wrapped } from './wrapped.js';

/** The prefixes on the way to a key or prefix, each a link to a view of it. */
export function Crumbs({ name, view }: { readonly name: Key; readonly view: string }) {
  const ends = [...name.matchAll(/[^/]\//g)].map(({ index }) => index + 1 + DELIMITER.length);
  const prefixes = ends.map((end, at) => ({ path: name.slice(0, end), start: ends[at - 1] ?? 0 }));
  const rest = name.slice(ends.at(-1) ?? 0);
  return (
    <nav class="crumbs code" aria-label="Prefixes">
      <a href={linkTo(view)}>all keys</a>{' '}
      {prefixes.map(({ path, start }) => (
        <a key={path} href={linkTo(view, path)}>
          <Wrapped text={keyText(path.slice(start))} />
          <wbr />
        </a>
      ))}
      {rest !== '' && (
        <b>
          <Wrapped text={keyText(rest)} />
        </b>
      )}
    </nav>
  );
}
