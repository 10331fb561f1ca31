import {
  Cluster,
  type Member,
  type MemberListResponse,
} from '../../../proto/generated/etcdserverpb.js';
import { onlyArgument } from '../../framework/command.js';
import { badArguments } from '../../framework/exit.js';
import { booleanOption, textOption } from '../../framework/options.js';
import type { Command, CommandGroup, Invocation } from '../command.js';
import type { Connection } from '../connection.js';
import type { Session } from '../session.js';
import { isSerializable } from './get.js';
import { promoteWhenInSync } from './learner.js';
import { connectForChange } from './member-endpoint.js';
import {
  addAndShow,
  checkUrls,
  PEER_URLS,
  peerUrls,
  promoteAndReport,
  SETTINGS_OPTIONS,
  writeSettings,
} from './new-member.js';
import { parseHex } from './put.js';
import { replace } from './replace.js';

const list: Command = {
  usage: 'member list [options]',
  summary: 'lists the members',
  options: [textOption('consistency', 'l', 'l for linearizable, s for serializable')],
  async run(session, invocation) {
    const linearizable = !isSerializable(invocation.options.text('consistency'));
    const connection = await session.connect();
    const timeoutMs = session.commandTimeoutMs;
    const response = await connection.unary(
      Cluster.methods.memberList,
      { linearizable },
      timeoutMs,
    );
    session.print({ kind: 'memberList', response });
  },
};

function newMemberName(invocation: Invocation): string {
  const [name, ...others] = invocation.arguments;
  if (name === undefined) throw badArguments('member name not provided');
  if (others.length === 0) return name;
  const hints = invocation.arguments
    .filter((word) => word.toLowerCase().startsWith('http'))
    .map((word) => `, did you mean --peer-urls=${word}`);
  throw badArguments(`too many arguments${hints.join('')}`);
}

/**
 * All members except the new one at `urls`, which an earlier run without `--settings-file` may have
 * added already.
 * @throws CommandError if a member has started at those URLs
 */
async function otherMembers(
  { commandTimeoutMs }: Session,
  connection: Connection,
  urls: readonly string[],
): Promise<Member[]> {
  const request = { linearizable: true };
  const { members } = await connection.unary(Cluster.methods.memberList, request, commandTimeoutMs);
  const there = members.find((member) => member.peerUrls.some((url) => urls.includes(url)));
  if (there?.name) {
    throw badArguments(`Peer URLs already exists: they belong to member ${there.id.toString(16)}`);
  }
  return members.filter((member) => member !== there);
}

const add: Command = {
  usage: 'member add <name> --peer-urls=<urls> [options]',
  summary: 'adds a member',
  options: [
    PEER_URLS,
    booleanOption('learner', 'add it as a learner, which has no vote'),
    booleanOption('auto-promote', 'wait until the learner is in sync, then promote it'),
    ...SETTINGS_OPTIONS,
  ],
  async run(session, invocation) {
    const name = newMemberName(invocation);
    const urls = peerUrls(invocation);
    const isPromoted = invocation.options.boolean('auto-promote');
    const isLearner = invocation.options.boolean('learner') || isPromoted;
    const connection = await connectForChange(session);
    checkUrls(urls);
    await writeSettings(session, connection, invocation, async () => ({
      name,
      urls,
      others: await otherMembers(session, connection, urls),
    }));
    const id = await addAndShow(session, connection, { name, urls, isLearner });
    if (isPromoted) await promoteAndReport(session, connection, id);
  },
};

/** A command that changes one member, given by its id. */
function changeOf(
  name: 'remove' | 'update' | 'promote',
  details: Pick<Command, 'usage' | 'summary' | 'options'>,
  change: 'removed from' | 'updated in' | 'promoted in',
  call: (
    connection: Connection,
    id: bigint,
    invocation: Invocation,
    session: Session,
  ) => Promise<MemberListResponse>,
): Command {
  return {
    ...details,
    async run(session: Session, invocation: Invocation): Promise<void> {
      const text = onlyArgument(invocation, 'member ID is not provided');
      const describe = (reason: string): string =>
        `bad member ID arg (${reason}), expecting ID in Hex`;
      const id = parseHex(text, false, describe);
      if (name === 'update') peerUrls(invocation);
      const connection = await connectForChange(session, name === 'remove' ? id : undefined);
      const response = await call(connection, id, invocation, session);
      session.print({ kind: 'memberChange', change, id, response });
    },
  };
}

const remove = changeOf(
  'remove',
  { usage: 'member remove <memberID>', summary: 'removes a member', options: [] },
  'removed from',
  (connection, id, _, { commandTimeoutMs }) =>
    connection.unary(Cluster.methods.memberRemove, { id }, commandTimeoutMs),
);

const update = changeOf(
  'update',
  {
    usage: 'member update <memberID> --peer-urls=<urls>',
    summary: 'changes the peer URLs of a member',
    options: [PEER_URLS],
  },
  'updated in',
  (connection, id, invocation, { commandTimeoutMs }) => {
    const urls = peerUrls(invocation);
    checkUrls(urls);
    return connection.unary(Cluster.methods.memberUpdate, { id, peerUrls: urls }, commandTimeoutMs);
  },
);

const promote = changeOf(
  'promote',
  {
    usage: 'member promote <memberID> [options]',
    summary: 'promotes a learner to a voting member',
    options: [booleanOption('wait', 'wait until the learner is in sync')],
  },
  'promoted in',
  (connection, id, { options }, session) =>
    options.boolean('wait')
      ? promoteWhenInSync(session, connection, id)
      : connection.unary(Cluster.methods.memberPromote, { id }, session.commandTimeoutMs),
);

export const member: CommandGroup = {
  summary: 'commands about the members of the cluster',
  options: [],
  commands: { list, add, remove, update, promote, replace },
};
