/** Tells the operator which commands to run with the new certificates and settings. */
import { join, resolve } from 'node:path';
import { shellLine } from '../../base/shell-line.js';
import { filesOf } from './files.js';
import { clientUrlOf, type Members, type Place, peerUrlOf, settingsFileOf } from './members.js';
import { isLoopback, SERVICE_PATHS, SETTINGS_FILE, withSlashes } from './settings.js';
import type { Subject } from './subjects.js';

export interface Setting {
  /** Of the certificates. */
  readonly directory: string;
  /** What starts kvorum, quoted for a shell. */
  readonly program: string;
}

const CAVEATS = {
  'may-have-run':
    'The commands below create a new cluster. If one of these members has run already, name only the members to add.\n',
  'may-be-new':
    'If no member has run yet, run this command again: it then writes the settings of a new cluster.\n',
};

/** Paragraphs with the next steps. */
export function instructions(
  setting: Setting,
  subjects: readonly Subject[],
  { initial, joining, alone, renewed, doubt }: Members,
): string[] {
  const { directory } = setting;
  const elsewhere = initial.filter((place) => alone.includes(place));
  return [
    ...renewed.map(({ name }) => forRenewed(filesOf(directory, name).certFile)),
    ...(doubt === undefined ? [] : [CAVEATS[doubt]]),
    ...(elsewhere.length === 0 ? [] : [forOwnMachines(directory, elsewhere)]),
    ...initial.flatMap((place) => (elsewhere.includes(place) ? [] : inPlace(setting, place))),
    ...joining.map((place) => forJoining(setting, place, alone.includes(place))),
    ...subjects
      .filter(({ kind }) => kind !== 'member')
      .map(({ name }) => forClient(directory, name, initial)),
  ];
}

/**
 * A shell line with forward slashes: the paths may be made on Windows for a member that runs on
 * Linux.
 */
const portableLine = (...words: readonly string[]): string => shellLine(...words.map(withSlashes));

const forRenewed = (certFile: string): string =>
  `Copy ${portableLine(certFile)} to its member, which needs no restart. To move members, see "New addresses" in docs/cluster.md.\n`;

/** Without `set -a`, the variables would not reach the member. */
const startLine = (file: string, program: string): string =>
  `  (set -a && . ${file} && exec ${program})\n`;

function forOwnMachines(directory: string, places: readonly Place[]): string {
  const copies = places.map(
    ({ name, host }) => `${portableLine(join(directory, name))} to ${host}`,
  );
  const files = `-m 600 -t ${SERVICE_PATHS.tlsDirectory} ca.crt tls.crt tls.key`;
  return [
    `Copy ${copies.join(', ')}.`,
    "In that directory, run as root, with kvorum's service installed (docs/install.md):",
    `  install -D -o etcd ${files}`,
    `  install -b -m 600 ${SETTINGS_FILE} /etc/default/etcd`,
    '  systemctl enable --now etcd',
    'or without systemd:',
    `  install -D ${files}`,
    startLine(`./${SETTINGS_FILE}`, 'kvorum'),
  ].join('\n');
}

function inPlace({ directory, program }: Setting, { name, host }: Place): string {
  const file = resolve(settingsFileOf(directory, name));
  const home = portableLine(resolve(directory, name));
  const where = isLoopback(host) ? '' : ` on ${host}, with ${home} at the same path`;
  const start =
    process.platform === 'win32'
      ? `  node --env-file="${file}" "${process.argv[1]}"\n`
      : startLine(shellLine(file), program);
  return `To start ${name}${where}:\n${start}`;
}

function forJoining(setting: Setting, place: Place, isAlone: boolean): string {
  const { directory, program } = setting;
  const { name } = place;
  const add = portableLine(
    ...['member', 'add', name, '--learner', `--peer-urls=${peerUrlOf(place)}`],
    `--settings-file=${settingsFileOf(directory, name)}`,
  );
  const start = isAlone ? forOwnMachines(directory, [place]) : inPlace(setting, place);
  return [
    `To add ${name} to the cluster and write its settings, run:`,
    `  ${program} ${add}`,
    `${start}Then give it a vote with \`${program} member promote <id> --wait\`.\n`,
  ].join('\n');
}

function forClient(directory: string, name: string, cluster: readonly Place[]): string {
  // Variables outlast a change of the working directory.
  const { caFile, certFile, keyFile } = filesOf(resolve(directory), name);
  const endpoints = cluster.length === 0 ? [] : [`ETCDCTL_ENDPOINTS=${cluster.map(clientUrlOf)}`];
  const variables = [
    ...endpoints,
    `ETCDCTL_CACERT=${caFile}`,
    `ETCDCTL_CERT=${certFile}`,
    `ETCDCTL_KEY=${keyFile}`,
  ];
  const lines = variables.map((variable) => `  export ${shellLine(variable)}\n`);
  return `To connect as ${name}:\n${lines.join('')}`;
}
