import { useEffect, useState } from 'preact/hooks';
import type { Key } from './keys.js';

/**
 * What the web UI shows: a view, its key or prefix, and its options. All of it is stored in the
 * URL.
 */
export interface Route {
  readonly view: string;
  readonly key: Key;
  readonly choices: URLSearchParams;
}

/** The address of a view: `#/keys/registry/pods/?page=2`. */
export function linkTo(
  view: string,
  key: Key = '',
  choices: Readonly<Record<string, string | number | undefined>> = {},
): string {
  const given = Object.entries(choices).flatMap(([name, value]) =>
    value === undefined || value === '' ? [] : [[name, String(value)]],
  );
  const query = given.length === 0 ? '' : `?${new URLSearchParams(given)}`;
  return `#/${view}/${encodeURIComponent(key).replaceAll('%2F', '/')}${query}`;
}

function currentRoute(): Route {
  const [, view = '', key = '', query = ''] =
    /^#\/([a-z]*)\/?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  return { view, key: decoded(key), choices: new URLSearchParams(query) };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

export function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useEffect(() => {
    const change = (): void => setRoute(currentRoute());
    addEventListener('hashchange', change);
    return () => removeEventListener('hashchange', change);
  }, []);
  return route;
}
