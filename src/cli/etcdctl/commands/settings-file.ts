/** `--settings-file`: the complete settings of a member that joins, from those of a running one. */
import { errorText } from '../../../base/errors.js';
import { escapeInvisible } from '../../../base/invisible.js';
import { didYouMean } from '../../../base/spelling.js';
import { reasonOf } from '../../../base/system-errors.js';
import { variableName } from '../../../config/environment.js';
import { FLAG_NAMES, loadConfig, StartError, systemDependencies } from '../../../config/index.js';
import type { Member } from '../../../proto/generated/etcdserverpb.js';
import { Inspect } from '../../../proto/generated/kvorumpb.js';
import {
  type OldSettings,
  readSettings,
  settingsText,
  type Variables,
} from '../../certs/settings.js';
import { writeAll } from '../../certs/writes.js';
import { badArguments, type CommandError } from '../../framework/exit.js';
import type { Connection } from '../connection.js';
import { isUnknownMethod } from '../inspect-queries.js';
import type { Session } from '../session.js';
import { identityOf, type Joiner, JoinerSettings, nameOf } from './joiner-settings.js';

/**
 * Writes the file, and prints what else the new machine needs. Call it before changing the cluster,
 * so that no member is added without its file. `list` has the values of `--setting`.
 * @throws CommandError
 */
export async function writeSettingsFile(
  session: Session,
  connection: Connection,
  { path, list }: { readonly path: string; readonly list: string },
  joiner: Joiner,
): Promise<void> {
  checkJoiner(joiner);
  checkFile(path, joiner.others);
  const given = parseSettings(list, joiner);
  const source = await connection
    .unary(Inspect.methods.settings, {}, session.commandTimeoutMs)
    .catch((error: unknown) => {
      if (!isUnknownMethod(error)) throw error;
      return { name: '', variables: [], withheld: [], own: [] };
    });
  const settings = new JoinerSettings(joiner, source, path, given);
  if (Object.keys(settings.unknown).length > 0) throw question(source.name, settings);
  const notes = settings.notes.map(escapeInvisible);
  const text = await checkedText(settings.variables, notes);
  await writeAll([{ path, text, isKey: false, isPrivate: true }]);
  const from = source.name === '' ? '' : `, with the settings of ${escapeInvisible(source.name)}`;
  session.terminal.writeError([`Wrote ${path}${from}`, ...notes, ''].join('\n'));
}

/** The option joins its values with commas, which a value may have too. */
function parseSettings(list: string, joiner: Joiner): Variables {
  const fixed = [...Object.keys(identityOf(joiner)), 'ETCD_CONFIG_FILE'];
  const known = FLAG_NAMES.map(variableName);
  const items = list === '' ? [] : list.split(/,(?=[A-Z\d]+_[A-Z\d_]+=)/);
  return Object.fromEntries(
    items.map((item) => {
      const [, name, value = ''] = /^([A-Z\d]+_[A-Z\d_]+)=(.*)$/s.exec(item) ?? [];
      if (name === undefined)
        throw badArguments('--setting takes a variable, like ETCD_WAL_DIR=/wal');
      if (fixed.includes(name)) throw badArguments(`--setting cannot set ${name}`);
      if (!known.includes(name) && !/^AWS_|_PROXY$/.test(name))
        throw badArguments(`${name} is not a setting. ${didYouMean(name, known) ?? ''}`.trim());
      return [name, value];
    }),
  );
}

function question(source: string, { unknown }: JoinerSettings): CommandError {
  const lines = Object.entries(unknown).map(
    ([name, model]) => `  --setting ${name}=VALUE${model ? `   (${source} has ${model})` : ''}`,
  );
  const rest =
    'The member that answered does not report its settings. Also give all others that the members have, such as their checks of certificates, compaction, quota and backup.';
  const text = [
    'nothing is changed, because these settings of the new member cannot be known. Add them, with an empty value for none:',
    ...lines,
    ...(source === '' ? [rest] : []),
  ];
  return badArguments(text.map(escapeInvisible).join('\n'));
}

/** The file's text, if a new member accepts it. */
async function checkedText(variables: Variables, notes: readonly string[]): Promise<string> {
  try {
    await loadConfig([], variables, { ...systemDependencies, hasLog: () => false });
    return settingsText(variables, notes);
  } catch (error) {
    const advice = error instanceof StartError && error.advice ? ` ${error.advice}` : '';
    const reason = escapeInvisible(`${errorText(error)}.${advice}`);
    throw badArguments(
      `the new member would not start: ${reason} --setting NAME=VALUE changes a setting`,
    );
  }
}

function checkJoiner({ name, urls, others }: Joiner): void {
  if (!urls.every((url) => /^https?:/.test(url) && URL.canParse(url))) {
    throw badArguments('--settings-file needs peer URLs with http or https');
  }
  // A gRPC proxy lists itself instead of the members, so the file would lack the cluster.
  if (!others.some(({ peerUrls }) => peerUrls.length > 0)) {
    throw badArguments(
      'this endpoint does not list the members, so it may be a proxy: set --endpoints to a member',
    );
  }
  const isPlain = (url: string): boolean => url.startsWith('http:');
  if (urls.some(isPlain) && !others.some(({ peerUrls }) => peerUrls.some(isPlain))) {
    throw badArguments(
      'the other members have peer URLs with https, and http would let anybody in',
    );
  }
  const names = [name, ...others.map((other) => other.name)];
  const unfit = names.find((each) => /[,=]/.test(each) || escapeInvisible(each) !== each);
  if (name === '' || unfit !== undefined) {
    throw badArguments(`--initial-cluster cannot list the name "${escapeInvisible(unfit ?? '')}"`);
  }
  // `--initial-cluster` would list two members of the same name as one.
  if (others.some((other) => other.name === name)) {
    throw badArguments(`a member is named ${name}: choose another name, or use "member replace"`);
  }
}

function checkFile(path: string, others: readonly Member[]): void {
  let old: OldSettings | undefined;
  try {
    old = readSettings(path);
  } catch (error) {
    throw badArguments(`cannot read ${path}: ${reasonOf(error)}`);
  }
  if (old === undefined) return;
  if (old.isEdited) {
    throw badArguments(
      `${path} has been edited, or is not kvorum's: move it aside, or name another file`,
    );
  }
  // It may be the /etc/default/etcd of a running member, which would fail at its next start.
  const owner = others.find((other) => isFileOf(other, old));
  if (owner !== undefined) {
    throw badArguments(`${path} has the settings of member ${nameOf(owner)}: name another file`);
  }
}

const isFileOf = ({ name, peerUrls }: Member, { lines }: OldSettings): boolean =>
  lines.includes(`ETCD_NAME=${name}`) ||
  lines.includes(`ETCD_INITIAL_ADVERTISE_PEER_URLS=${peerUrls.join()}`);
