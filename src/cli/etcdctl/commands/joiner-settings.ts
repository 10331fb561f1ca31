/** The settings of a member that joins: those of a running one, moved to the new one's addresses. */
import { isIP } from 'node:net';
import { basename, dirname, join, posix, resolve } from 'node:path';
import type { Member } from '../../../proto/generated/etcdserverpb.js';
import type { SettingsResponse, Variable } from '../../../proto/generated/kvorumpb.js';
import { isPresent } from '../../certs/present.js';
import {
  isLoopback,
  type Paths,
  pathsInPlace,
  SERVICE_PATHS,
  SETTINGS_FILE,
  tlsVariables,
  type Variables,
} from '../../certs/settings.js';

export interface Joiner {
  readonly name: string;
  readonly urls: readonly string[];
  /** The other members of the cluster that it joins. */
  readonly others: readonly Member[];
}

/** An empty value is not set. Undefined cannot be known here, so the operator must give it. */
type Draft = Record<string, string | undefined>;

/** The variables that a server's answer may set. Root will source the file in a shell. */
const VARIABLE = /^(?:ETCD|AWS)_[A-Z\d_]+$/;
const CLIENT_URLS = ['ETCD_LISTEN_CLIENT_URLS', 'ETCD_ADVERTISE_CLIENT_URLS'];
const OTHER_URLS = ['CLIENT_HTTP', 'METRICS', 'UI'].map((use) => `ETCD_LISTEN_${use}_URLS`);
/** No other member needs these, so it does not matter if a member names them without their values. */
const ONLY_ITS_OWN = /_(?:PRIORITY|LEARNER_READS|INSTANCE_ID|CLUSTER_SIZE|NO_FSYNC)$/;

/** A member that has not started has no name yet. */
export const nameOf = (member: Member): string => member.name || member.id.toString(16);

const hostOf = (url: string): string => URL.parse(url)?.hostname ?? '';
const portOf = (url: string): number => Number(/:(\d+)$/.exec(url)?.[1]);
const isWildcard = (host: string): boolean => ['0.0.0.0', '[::]'].includes(host);
/** A member cannot listen on a DNS name. */
const isAddress = (host: string): boolean =>
  host === 'localhost' || isIP(host.replace(/^\[|\]$/g, '')) !== 0;
const itemsOf = (list = ''): string[] => list.split(',').filter((item) => item !== '');
const recordOf = (variables: readonly Variable[]): Draft =>
  Object.fromEntries(variables.map(({ name, value }) => [name, value]));

/** Who the joiner is. The command line decides these. */
export function identityOf({ name, urls, others }: Joiner): Variables {
  const cluster = [
    ...others.flatMap((other) => other.peerUrls.map((url) => `${nameOf(other)}=${url}`)),
    ...urls.map((url) => `${name}=${url}`),
  ];
  return {
    ETCD_NAME: name,
    ETCD_INITIAL_ADVERTISE_PEER_URLS: urls.join(),
    ETCD_INITIAL_CLUSTER: cluster.sort().join(),
    ETCD_INITIAL_CLUSTER_STATE: 'existing',
  };
}

export class JoinerSettings {
  /** Complete if nothing is {@link unknown}. */
  readonly variables: Variables;
  /** The variables that the operator must give, each with the running member's value if that is known. */
  readonly unknown: Readonly<Draft>;
  /** What is left out or changed, and what else the new machine needs. */
  readonly notes: readonly string[];
  readonly #joiner: Joiner;
  readonly #source: SettingsResponse;
  /** The running member's variables. */
  readonly #model: Readonly<Draft>;
  readonly #hasOwnMachine: boolean;
  readonly #hasCertificate: boolean;
  readonly #inPlace: Paths;

  /** `source` has no name if the member does not report its settings. `given` overrides it. */
  constructor(joiner: Joiner, source: SettingsResponse, path: string, given: Variables) {
    this.#joiner = joiner;
    this.#source = source;
    const shared = recordOf(source.variables.filter(({ name }) => VARIABLE.test(name)));
    const withheld = Object.fromEntries(source.withheld.map((name) => [name, undefined]));
    this.#model = { ...withheld, ...shared, ...recordOf(source.own) };
    const host = hostOf(joiner.urls[0] ?? '');
    const hosts = joiner.others.flatMap(({ peerUrls }) => peerUrls.map(hostOf));
    this.#hasOwnMachine = !isLoopback(host) && !hosts.includes(host);
    const home = dirname(resolve(path));
    // A replacement keeps the old name, so its directory may have another. A client's has no `etcd.env`.
    const isOwn = basename(home) === joiner.name || basename(path) === SETTINGS_FILE;
    this.#hasCertificate = isOwn && isPresent(join(home, 'tls.crt'));
    // As with `certs create`, the data goes beside the directory of the CA.
    this.#inPlace =
      this.#hasCertificate && isPresent(join(home, '..', 'ca.crt'))
        ? pathsInPlace(basename(home), home, join(home, '..', '..'))
        : pathsInPlace(joiner.name, home, home);

    const own = { ...identityOf(joiner), ...this.#directories(), ...this.#urls() };
    const left = Object.keys(this.#model).filter((name) => !(name in own || name in shared));
    const isOnlyItsOwn = (name: string): boolean =>
      this.#model[name] !== undefined || ONLY_ITS_OWN.test(name);
    // Credentials stay out of the answer, and out of a command line. They get a file of their own.
    const isCredential = (name: string): boolean => !/^(?:ETCD_|AWS_ENDPOINT)/.test(name);
    const draft: Draft = { ...own, ...shared, ...this.#outputs() };
    for (const name of left)
      if (!isOnlyItsOwn(name) && !isCredential(name)) draft[name] = undefined;
    const tls = this.#tls({ ...draft, ...given });
    const all = Object.entries({ ...draft, ...tls, ...given });
    this.variables = Object.fromEntries(
      all.flatMap(([name, value]) => (value ? [[name, value]] : [])),
    );
    this.unknown = Object.fromEntries(
      all.flatMap(([name, value]) => (value === undefined ? [[name, this.#model[name]]] : [])),
    );
    const missing = left.filter((name) => !(name in given));
    const needed = all.flatMap(([name, value]) => (name in tls ? [] : pathsIn(name, value)));
    const [old, now] = [this.#model.ETCD_DATA_DIR, this.variables.ETCD_DATA_DIR];
    const isBeside = !this.#hasOwnMachine && posix.dirname(old ?? '') === posix.dirname(now ?? '');
    const list = (text: string, items: readonly string[]): string[] =>
      items.length === 0 ? [] : [`${text} ${[...new Set(items)].join(', ')}`];
    this.notes = [
      ...list('Not copied, so add what the new member needs:', missing.filter(isCredential)),
      ...list(`Left out, because they concern only ${source.name}:`, missing.filter(isOnlyItsOwn)),
      ...list('The new machine also needs', this.#hasOwnMachine ? needed : []),
      ...(now === undefined || now === old || isBeside
        ? []
        : [`The new member has ETCD_DATA_DIR=${now}`]),
    ];
  }

  /** The running member's value; empty if it is known not to be set. */
  #valueOf(name: string): string | undefined {
    return name in this.#model ? this.#model[name] : '';
  }

  #directories(): Draft {
    const { name } = this.#source;
    const data = name === '' ? undefined : this.#valueOf('ETCD_DATA_DIR');
    const wal = this.#valueOf('ETCD_WAL_DIR');
    const { dataDirectory } = this.#inPlace;
    const isInPlace = data === posix.join(posix.dirname(dataDirectory), `${name}.etcd`);
    if (this.#hasOwnMachine) {
      return {
        ETCD_DATA_DIR: isInPlace ? undefined : data && this.#renamed(data),
        ETCD_WAL_DIR: wal && this.#renamed(wal),
      };
    }
    // Two members cannot share a directory. On loopback they are a trial, whose data stays beside its files.
    const isTrial = isInPlace || isLoopback(hostOf(this.#joiner.urls[0] ?? ''));
    return {
      ETCD_DATA_DIR: isTrial ? dataDirectory : undefined,
      ETCD_WAL_DIR: wal === '' ? '' : undefined,
    };
  }

  /** `/data/m1` becomes `/data/m4`. A name like `etcd` is more likely that of a disk. */
  #renamed(path: string): string {
    const { dir, name, ext } = posix.parse(path);
    const isNamed =
      name === this.#source.name && !/^(?:default|etcd|data)$/.test(name) && dir !== '/';
    return isNamed ? posix.format({ dir, name: this.#joiner.name, ext }) : path;
  }

  /** What two members on one machine cannot share. */
  #outputs(): Draft {
    if (this.#hasOwnMachine) return {};
    const files = ['ETCD_AUDIT_LOG', 'ETCD_LOG_OUTPUTS'].filter((name) =>
      itemsOf(this.#model[name]).some(isFile),
    );
    return Object.fromEntries(files.map((name) => [name, undefined]));
  }

  #urls(): Draft {
    const draft: Draft = { ETCD_LISTEN_PEER_URLS: this.#peerListeners() };
    for (const name of CLIENT_URLS) draft[name] = this.#moved(name, this.#model[name]);
    for (const name of OTHER_URLS) draft[name] = this.#moved(name, this.#valueOf(name));
    // The web UI's default port is taken.
    if (!this.#hasOwnMachine && this.#model.ETCD_UI === 'true')
      draft.ETCD_LISTEN_UI_URLS ||= undefined;
    return draft;
  }

  #peerListeners(): string | undefined {
    const { urls } = this.#joiner;
    const name = 'ETCD_LISTEN_PEER_URLS';
    const advertised = itemsOf(this.#model.ETCD_INITIAL_ADVERTISE_PEER_URLS).map(hostOf);
    if (itemsOf(this.#model[name]).every((url) => advertised.includes(hostOf(url))))
      return urls.map(hostOf).every(isAddress) ? urls.join() : undefined;
    const moved = this.#moved(name, this.#model[name]);
    return urls[0]?.startsWith('https:') ? moved?.replaceAll('http:', 'https:') : moved;
  }

  /** Each URL keeps its scheme, and is reached from as far as before: one on loopback stays there. */
  #moved(name: string, list: string | undefined): string | undefined {
    if (list === undefined) return undefined;
    const moved = itemsOf(list).map((url) => {
      if (url.startsWith('unix')) return this.#hasOwnMachine ? url : undefined;
      const host = this.#hostFor(hostOf(url));
      if (host === undefined || (name.includes('LISTEN') && !isAddress(host))) return undefined;
      const port = this.#portFor(name, portOf(url));
      const isTaken =
        !this.#hasOwnMachine && port !== 0 && port === portOf(url) && host === hostOf(url);
      return isTaken ? undefined : `${url.replace(/:.*/, '')}://${host}:${port}`;
    });
    return moved.includes(undefined) ? undefined : [...new Set(moved)].join();
  }

  /** Undefined for another interface or name of the running member's machine. */
  #hostFor(host: string): string | undefined {
    const own = hostOf(this.#joiner.urls[0] ?? '');
    const hosts = new Set(itemsOf(this.#model.ETCD_INITIAL_ADVERTISE_PEER_URLS).map(hostOf));
    const isItsHost = hosts.size === 1 && hosts.has(host);
    if (isItsHost && (!isLoopback(host) || isLoopback(own))) return own;
    return isWildcard(host) || /^(?:localhost|127\.0\.0\.1|\[::1\])$/.test(host) ? host : undefined;
  }

  /** The peer port follows the joiner's. The client port is the one below it, unless the cluster has another. */
  #portFor(name: string, port: number): number {
    const old = portOf(itemsOf(this.#model.ETCD_INITIAL_ADVERTISE_PEER_URLS)[0] ?? '');
    const peerPort = portOf(this.#joiner.urls[0] ?? '');
    if (port === old) return peerPort;
    const clientPorts = new Set(itemsOf(this.#model.ETCD_LISTEN_CLIENT_URLS).map(portOf));
    const mustMove = !this.#hasOwnMachine && peerPort !== old && clientPorts.size === 1;
    return CLIENT_URLS.includes(name) && (port === old - 1 || mustMove) ? peerPort - 1 : port;
  }

  /** The certificate beside the file takes the place of the running member's. The checks stay as they are. */
  #tls(draft: Readonly<Draft>): Draft {
    const isReported = this.#source.name !== '';
    const { tlsDirectory } = this.#hasOwnMachine ? SERVICE_PATHS : this.#inPlace;
    const cas = ['', 'PEER_'].flatMap((side) => this.#model[`ETCD_${side}TRUSTED_CA_FILE`] ?? []);
    // While they are unknown, those of the others show which questions will follow.
    const clientUrls =
      draft.ETCD_LISTEN_CLIENT_URLS ?? this.#joiner.others.flatMap((other) => other.clientUrls);
    const sides = {
      ETCD_: [clientUrls, ...OTHER_URLS.map((name) => draft[name])].join(),
      ETCD_PEER_: this.#joiner.urls.join(),
    };
    const tls: Draft = {};
    for (const [prefix, urls] of Object.entries(sides)) {
      if (!/(?:https|unixs):/.test(urls) || draft[`${prefix}AUTO_TLS`] === 'true') continue;
      const [cert, key, ca] = [
        `${prefix}CERT_FILE`,
        `${prefix}KEY_FILE`,
        `${prefix}TRUSTED_CA_FILE`,
      ];
      if (this.#hasCertificate) {
        Object.assign(tls, tlsVariables(prefix, tlsDirectory));
        // It also serves for dialing.
        tls[`${prefix}CLIENT_CERT_FILE`] = tls[`${prefix}CLIENT_KEY_FILE`] = '';
        // A trusted CA makes a port demand certificates. One CA for two would let clients in as peers.
        if (isReported && !(ca in this.#model)) tls[ca] = '';
        else if (new Set(cas).size > 1) tls[ca] = undefined;
      } else if (!(cert in this.#model)) tls[cert] = tls[key] = undefined;
      if (isReported) continue;
      const checks = [ca, `${prefix}CLIENT_CERT_AUTH`];
      if (prefix === 'ETCD_PEER_') checks.push('ETCD_PEER_CERT_ALLOWED_CN');
      for (const name of checks) tls[name] ??= undefined;
    }
    return tls;
  }
}

const isFile = (output: string): boolean =>
  !/^(?:default|std(?:out|err)|systemd\/journal|\/dev\/.*)$/.test(output);

/** The files and directories that a variable names, and that must exist before the member starts. */
function pathsIn(name: string, value = ''): string[] {
  if (value === '') return [];
  if (/_(?:FILE|BUNDLE)$/.test(name)) return [value];
  // The service makes its own directory.
  if (name.endsWith('_DIR')) return /^\/(?!var\/lib\/etcd(?:\/|$))/.test(value) ? [value] : [];
  return [...value.matchAll(/(?:^file:\/\/|-key=)([^,]+)/g)].map(([, path = '']) => path);
}
