import { FlagValueError, goQuote } from '../../../base/go/text.js';
import { quotedValue } from '../../../base/shell-line.js';
import { parseUrls } from '../../../config/urls.js';
import { Cluster, type Member } from '../../../proto/generated/etcdserverpb.js';
import { badArguments, CommandError, EXIT } from '../../framework/exit.js';
import { listOption, type OptionSpec, textOption } from '../../framework/options.js';
import type { Invocation } from '../command.js';
import type { Connection } from '../connection.js';
import type { Session } from '../session.js';
import type { Joiner } from './joiner-settings.js';
import { promoteWhenInSync } from './learner.js';

export const PEER_URLS = textOption('peer-urls', '', 'peer URLs of the member, comma-separated');

export const SETTINGS_OPTIONS: readonly OptionSpec[] = [
  textOption(
    'settings-file',
    '',
    "write the new member's complete settings to this file, for /etc/default/etcd",
  ),
  listOption('setting', '', 'a line of that file, as NAME=VALUE; may be repeated'),
];

/** Writes the file of `--settings-file`, if that is given. */
export async function writeSettings(
  session: Session,
  connection: Connection,
  { options }: Invocation,
  joiner: () => Promise<Joiner>,
): Promise<void> {
  const list = options.text('setting');
  if (!options.isSet('settings-file')) {
    if (list !== '') throw badArguments('--setting needs --settings-file');
    return;
  }
  const path = options.text('settings-file');
  if (path === '') throw badArguments('--settings-file is empty');
  const { writeSettingsFile } = await import('./settings-file.js');
  await writeSettingsFile(session, connection, { path, list }, await joiner());
}

export function peerUrls(invocation: Invocation): string[] {
  const list = invocation.options.text('peer-urls');
  if (list === '') throw badArguments('member peer urls not provided');
  return list.split(',');
}

/** etcd's client checks the URLs before it asks the server. */
export function checkUrls(urls: readonly string[]): void {
  try {
    parseUrls(urls.join(','));
  } catch (error) {
    if (error instanceof FlagValueError) throw new CommandError(EXIT.error, error.message);
    throw error;
  }
}

/** The settings with which the new member must be started. */
function startSettings(name: string, urls: string, id: bigint, members: readonly Member[]): string {
  const pairs = members.flatMap((item) =>
    item.peerUrls.map((url) => `${item.id === id ? name : item.name}=${url}`),
  );
  // Another member may have any name, and the new one is added by now.
  const line = (variable: string, value: string): string =>
    quotedValue(value) === undefined
      ? `# ${variable} has no spelling that a shell and systemd read alike: ${goQuote(value)}`
      : `${variable}=${quotedValue(value)}`;
  return [
    '',
    line('ETCD_NAME', name),
    line('ETCD_INITIAL_CLUSTER', pairs.join(',')),
    line('ETCD_INITIAL_ADVERTISE_PEER_URLS', urls),
    'ETCD_INITIAL_CLUSTER_STATE="existing"',
    '',
  ].join('\n');
}

/** Adds a member and shows the settings with which it must be started; returns its id. */
export async function addAndShow(
  session: Session,
  connection: Connection,
  { name, urls, isLearner }: { name: string; urls: readonly string[]; isLearner: boolean },
): Promise<bigint> {
  const request = { peerUrls: [...urls], isLearner };
  const response = await connection.unary(
    Cluster.methods.memberAdd,
    request,
    session.commandTimeoutMs,
  );
  session.print({ kind: 'memberAdd', response });
  const id = response.member?.id ?? 0n;
  if (session.isSimple) {
    session.terminal.write(startSettings(name, urls.join(','), id, response.members));
  }
  return id;
}

export async function promoteAndReport(
  session: Session,
  connection: Connection,
  id: bigint,
): Promise<void> {
  const response = await promoteWhenInSync(session, connection, id, true);
  session.print({ kind: 'memberChange', change: 'promoted in', id, response });
}
