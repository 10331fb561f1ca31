/** `--settings-file`: the complete settings of a member that joins, from those of a running one. */
import { basename, dirname, join, resolve } from 'node:path';
import { escapeInvisible } from '../../../base/invisible.js';
import { reasonOf } from '../../../base/system-errors.js';
import type { Member } from '../../../proto/generated/etcdserverpb.js';
import { Inspect, type SettingsResponse } from '../../../proto/generated/kvorumpb.js';
import { isPresent } from '../../certs/present.js';
import {
  FIRST_SETTINGS,
  type Identity,
  isLoopback,
  type OldSettings,
  ownVariables,
  pathsInPlace,
  readSettings,
  SERVICE_PATHS,
  SETTINGS_FILE,
  settingsText,
  tlsVariables,
  type Variables,
} from '../../certs/settings.js';
import { writeAll } from '../../certs/writes.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import type { Connection } from '../connection.js';
import { isUnknownMethod } from '../inspect-queries.js';
import type { Session } from '../session.js';

export interface Joiner {
  readonly name: string;
  readonly urls: readonly string[];
  /** The other members of the cluster that it joins. */
  readonly others: readonly Member[];
}

/**
 * The variables that a server's answer may set. No others are allowed, because root will source the
 * file in a shell.
 */
const VARIABLE = /^(?:ETCD|AWS)_[A-Z\d_]+$/;
/** Not copied to a member on the same machine, because both would write to the same file. */
const OUTPUTS = ['ETCD_AUDIT_LOG', 'ETCD_LOG_OUTPUTS'];
/**
 * The variables of a separate client certificate. A certificate from `certs create` also works for
 * dialing.
 */
const FOR_DIALING = /^ETCD_(?:PEER_)?CLIENT_(?:CERT|KEY)_FILE$/;

/**
 * Writes the file, and prints what else the new machine needs. Call it before changing the cluster,
 * so that no member is added without its file.
 * @throws CommandError
 */
export async function writeSettingsFile(
  session: Session,
  connection: Connection,
  path: string,
  joiner: Joiner,
): Promise<void> {
  checkJoiner(joiner);
  checkFile(path, joiner.others);
  const source = await connection
    .unary(Inspect.methods.settings, {}, session.commandTimeoutMs)
    .catch((error: unknown) => {
      if (!isUnknownMethod(error)) throw error;
      return { name: '', variables: [], withheld: [] };
    });
  const { variables, notes } = settingsOf(joiner, source, path);
  await writeAll([{ path, text: settingsText(variables, notes), isKey: false }]);
  const from = source.name === '' ? '' : `, with the settings of ${escapeInvisible(source.name)}`;
  session.terminal.writeError([`Wrote ${path}${from}`, ...notes, ''].join('\n'));
}

const refusal = (text: string): CommandError => new CommandError(EXIT.badArguments, text);

function checkJoiner({ name, urls, others }: Joiner): void {
  if (!urls.every((url) => /^https?:/.test(url) && URL.canParse(url))) {
    throw refusal('--settings-file needs peer URLs with http or https');
  }
  // A gRPC proxy lists itself instead of the members, so the file would lack the cluster.
  if (!others.some(({ peerUrls }) => peerUrls.length > 0)) {
    throw refusal(
      'this endpoint does not list the members, so it may be a proxy: set --endpoints to a member',
    );
  }
  const names = [name, ...others.map((other) => other.name)];
  const unfit = names.find((each) => /[,=]/.test(each) || escapeInvisible(each) !== each);
  if (name === '' || unfit !== undefined) {
    throw refusal(`--initial-cluster cannot list the name "${escapeInvisible(unfit ?? '')}"`);
  }
  // `--initial-cluster` would list two members of the same name as one.
  if (others.some((other) => other.name === name)) {
    throw refusal(`a member is named ${name}: choose another name, or use "member replace"`);
  }
}

function checkFile(path: string, others: readonly Member[]): void {
  let old: OldSettings | undefined;
  try {
    old = readSettings(path);
  } catch (error) {
    throw refusal(`cannot read ${path}: ${reasonOf(error)}`);
  }
  if (old === undefined) return;
  if (old.isEdited) {
    throw refusal(
      `${path} has been edited, or is not kvorum's: move it aside, or name another file`,
    );
  }
  // It may be the /etc/default/etcd of a running member, which would fail at its next start.
  const owner = others.find((other) => isFileOf(other, old));
  if (owner !== undefined) {
    throw refusal(`${path} has the settings of member ${nameOf(owner)}: name another file`);
  }
}

const isFileOf = ({ name, peerUrls }: Member, { lines }: OldSettings): boolean =>
  lines.includes(`ETCD_NAME=${name}`) ||
  lines.includes(`ETCD_INITIAL_ADVERTISE_PEER_URLS=${peerUrls.join()}`);

/** A member that has not started has no name yet. */
const nameOf = (member: Member): string => member.name || member.id.toString(16);

function settingsOf(
  joiner: Joiner,
  source: SettingsResponse,
  path: string,
): { variables: Variables; notes: string[] } {
  const { name, urls, others } = joiner;
  const identity = identityOf(joiner);
  const host = hostOf(urls[0] ?? '');
  const hasOwnMachine =
    !isLoopback(host) && !others.some(({ peerUrls }) => peerUrls.map(hostOf).includes(host));
  const home = dirname(resolve(path));
  // A replacement keeps the old name, so its directory may have another. A client's has no `etcd.env`.
  const isOwn = basename(home) === name || basename(path) === SETTINGS_FILE;
  const hasCertificate = isOwn && isPresent(join(home, 'tls.crt'));
  // As with `certs create`, the data goes beside the directory of the CA.
  const inPlace =
    hasCertificate && isPresent(join(home, '..', 'ca.crt'))
      ? pathsInPlace(basename(home), home, join(home, '..', '..'))
      : pathsInPlace(name, home, home);
  const paths = hasOwnMachine ? SERVICE_PATHS : inPlace;
  const reported = [...source.variables.map((each) => each.name), ...source.withheld];
  const tlsOf = (prefix: string, url = ''): Variables => {
    if (!hasCertificate || !url.startsWith('https:') || reported.includes(`${prefix}AUTO_TLS`))
      return {};
    // A trusted CA makes a port demand certificates, so the joiner gets one only if the source has one.
    const caFile = `${prefix}TRUSTED_CA_FILE`;
    const hasCa = source.name === '' || reported.includes(caFile);
    const all = Object.entries(tlsVariables(prefix, paths.tlsDirectory));
    return Object.fromEntries(all.filter(([variable]) => hasCa || variable !== caFile));
  };
  const own = {
    ...ownVariables(identity, paths.dataDirectory),
    ...tlsOf('ETCD_', identity.clientUrl),
    ...tlsOf('ETCD_PEER_', urls[0]),
  };
  if (source.name === '') {
    const note =
      'The member that answered does not report its settings. Add those that the members share, such as ETCD_BACKUP_URL, and make TLS and compaction the same as theirs';
    return { variables: { ...own, ...(hasCertificate ? FIRST_SETTINGS : {}) }, notes: [note] };
  }
  const isNeeded = (variable: string): boolean =>
    !(variable in own) && !(hasCertificate && FOR_DIALING.test(variable));
  const offered = source.variables.filter((each) => isNeeded(each.name));
  const copied = offered.filter(
    (each) =>
      VARIABLE.test(each.name) &&
      !/\p{Cc}/u.test(each.value) &&
      (hasOwnMachine || !OUTPUTS.includes(each.name)),
  );
  const left = [
    ...source.withheld.filter(isNeeded),
    ...offered.flatMap((each) => (copied.includes(each) ? [] : each.name)),
  ];
  const needed = hasOwnMachine ? [...new Set(copied.flatMap(pathsIn))] : [];
  const notes = [
    ...(left.length === 0
      ? []
      : [`Not copied, so add what the new member needs: ${left.join(', ')}`]),
    ...(needed.length === 0 ? [] : [`The new machine also needs ${needed.join(', ')}`]),
  ];
  const shared = Object.fromEntries(copied.map((each) => [each.name, each.value]));
  return { variables: { ...own, ...shared }, notes: notes.map(escapeInvisible) };
}

const hostOf = (url: string): string => (URL.canParse(url) ? new URL(url).hostname : '');
const portOf = (url: string): number => Number(/:(\d+)$/.exec(url)?.[1]);

/**
 * The files and directories that a variable names, and that must exist before the member starts.
 */
function pathsIn({ name, value }: { name: string; value: string }): string[] {
  if (/_(?:FILE|BUNDLE)$/.test(name)) return [value];
  return [...value.matchAll(/(?:^file:\/\/|-key=)([^,]+)/g)].map(([, path = '']) => path);
}

/**
 * The joiner's URLs and initial cluster. Its client port is that of an existing member with the
 * same peer port, or else its peer port minus one.
 */
function identityOf({ name, urls, others }: Joiner): Identity {
  const [peerUrl = ''] = urls;
  const { protocol, hostname } = new URL(peerUrl);
  const models = others.flatMap(({ peerUrls, clientUrls }) =>
    clientUrls.flatMap((url) =>
      /^https?:/.test(url) && URL.canParse(url) ? { peerUrls, url } : [],
    ),
  );
  const twin = models.find(({ peerUrls }) => peerUrls.map(portOf).includes(portOf(peerUrl)));
  const scheme = (twin ?? models[0])?.url.replace(/(?<=:).*/, '') ?? protocol;
  // A cluster that serves clients only on loopback must not be opened to the network.
  const isLocal = models.length > 0 && models.every(({ url }) => isLoopback(hostOf(url)));
  const host = isLocal && !isLoopback(hostname) ? '127.0.0.1' : hostname;
  const port = twin === undefined ? portOf(peerUrl) - 1 : portOf(twin.url);
  const items = (member: string, list: readonly string[]): string[] =>
    list.map((url) => `${member}=${url}`);
  return {
    name,
    peerUrls: urls,
    clientUrl: `${scheme}//${host}:${port}`,
    cluster: [
      ...others.flatMap((each) => items(nameOf(each), each.peerUrls)),
      ...items(name, urls),
    ].sort(),
    state: 'existing',
  };
}
