/** How the API server names its keys: `<registry><resource>/<name>`, or `<registry><resource>/<namespace>/<name>`. */

/** The default of `--etcd-prefix`. */
export const DEFAULT_REGISTRY = '/registry/';
/** An `--etcd-prefix` of more parts is not recognised by itself. */
const MAX_REGISTRY_DEPTH = 4;

const RESOURCE = /^(?:(?:services|[^/.]*\.[^/]*)\/[^/]+|(?!services\/)[^/.]+)\//;

export const VOLUME_KEY = /\/persistentvolumes\/[^/]+$/;

export const isNamespaceName = (name: string): boolean => /^[a-z\d][a-z\d-]*$/.test(name);

/** How a path below the registry begins: `pods/`, but `services/specs/` and `example.com/widgets/`. */
export const resourceOf = (path: string): string | undefined => RESOURCE.exec(path)?.[0];

/** The beginnings of a key that may be the registry, the shortest first. */
export function registriesOf(key: string): string[] {
  const parts = key.split('/', MAX_REGISTRY_DEPTH + 3).slice(0, -2);
  return parts[0] === '' ? parts.map((_, at) => `${parts.slice(0, at + 1).join('/')}/`) : [];
}

/** The namespace that a path below the registry names, or whose object it names. */
export function namespaceOf(path: string): string | undefined {
  const resource = resourceOf(path);
  const [name = '', ...rest] = path.slice(resource?.length ?? path.length).split('/');
  const fits = rest.length === (resource === 'namespaces/' ? 0 : 1);
  return fits && isNamespaceName(name) ? name : undefined;
}

/** The parts of an object's key. */
export interface Address {
  readonly registry: string;
  readonly resource: string;
  /** Empty if its resource has none. */
  readonly namespace: string;
  readonly name: string;
}

export function addressOf(registry: string, key: string): Address | undefined {
  const resource = resourceOf(key.slice(registry.length));
  if (resource === undefined) return undefined;
  const [name = '', namespace = ''] = key
    .slice(registry.length + resource.length)
    .split('/')
    .reverse();
  return { registry, resource, namespace, name };
}
