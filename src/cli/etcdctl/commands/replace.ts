import { errorText } from '../../../base/errors.js';
import { Cluster, type Member } from '../../../proto/generated/etcdserverpb.js';
import { badArguments, CommandError, EXIT } from '../../framework/exit.js';
import type { Command } from '../command.js';
import type { Connection } from '../connection.js';
import type { Session } from '../session.js';
import { whenHealthy } from './learner.js';
import { connectToAnother } from './member-endpoint.js';
import {
  addAndShow,
  checkUrls,
  PEER_URLS,
  peerUrls,
  promoteAndReport,
  SETTINGS_OPTIONS,
  writeSettings,
} from './new-member.js';

const hexId = ({ id }: Pick<Member, 'id'>): string => id.toString(16);

const isLearnerAt = ({ isLearner, peerUrls: known }: Member, urls: readonly string[]): boolean =>
  isLearner && known.some((url) => urls.includes(url));

const addCommand = (name: string, urls: readonly string[]): string =>
  `member add ${name} --auto-promote --peer-urls=${urls.join(',')}`;

/**
 * Determines the member to be replaced. A removal cannot be undone, so this first checks everything that
 * would prevent the new member from joining.
 * @throws CommandError
 */
function lostMember(text: string, urls: readonly string[], members: readonly Member[]): Member {
  const begun = members.find((member) => isLearnerAt(member, urls));
  // A command that is repeated cannot name the id of the learner that it has added.
  if (begun !== undefined && hexId(begun) !== text) {
    throw badArguments(
      `the new member is already added: continue with "member promote ${hexId(begun)} --wait"; ` +
        `if it has lost its data, use "member replace ${hexId(begun)} --peer-urls=${urls.join()}"`,
    );
  }
  const called = members.filter((member) => member.name === text || hexId(member) === text);
  const [lost] = called;
  if (lost === undefined || called.length > 1) {
    // An earlier run may have been killed between its two changes.
    const name = /^[\da-f]{12,16}$/.test(text) ? 'NAME' : text;
    const ifRemoved = `; if it is removed already, use "${addCommand(name, urls)}"`;
    throw badArguments(
      `${called.length} members have the name ${text}: use an ID from "member list"${lost ? '' : ifRemoved}`,
    );
  }
  const others = members.filter((member) => member !== lost);
  const owner = others.find(({ peerUrls: known }) => known.some((url) => urls.includes(url)));
  if (owner !== undefined) {
    throw badArguments(`these peer URLs belong to member ${hexId(owner)}`);
  }
  const learner = others.find(({ isLearner }) => isLearner);
  if (learner !== undefined) {
    throw badArguments(
      `member ${hexId(learner)} is a learner, and there can only be one: promote or remove it first`,
    );
  }
  return lost;
}

export const replace: Command = {
  usage: 'member replace <name or memberID> --peer-urls=<urls>',
  summary: 'replaces a lost member',
  isAddition: true,
  options: [PEER_URLS, ...SETTINGS_OPTIONS],
  async run(session, invocation) {
    const [text, ...others] = invocation.arguments;
    if (text === undefined || others.length > 0)
      throw badArguments('the name or ID of the lost member is missing');
    const urls = peerUrls(invocation);
    const first = await session.connect();
    checkUrls(urls);
    const timeoutMs = session.commandTimeoutMs;
    const { members, header } = await first.unary(
      Cluster.methods.memberList,
      { linearizable: true },
      timeoutMs,
    );
    const lost = lostMember(text, urls, members);
    const isLostOne = header?.memberId === lost.id;
    const connection = isLostOne ? await connectToAnother(session, header, timeoutMs) : first;
    if (connection === undefined)
      throw badArguments('only the member to be replaced responds: set --endpoints to the others');
    const { id } = lost;
    const name = lost.name || hexId(lost);
    await writeSettings(session, connection, invocation, async () => ({
      name,
      urls,
      others: members.filter((member) => member !== lost),
    }));
    const response = await connection.unary(Cluster.methods.memberRemove, { id }, timeoutMs);
    session.print({ kind: 'memberChange', change: 'removed from', id, response });
    const newId = await addReplacement(session, connection, { name, urls });
    if (!isLearnerAt(lost, urls)) return await promoteAndReport(session, connection, newId);
    const promote = `member promote ${hexId({ id: newId })} --wait`;
    session.terminal.writeError(`the new member is a learner, too: "${promote}" gives it a vote\n`);
  },
};

async function addReplacement(
  session: Session,
  connection: Connection,
  { name, urls }: { readonly name: string; readonly urls: readonly string[] },
): Promise<bigint> {
  try {
    return await whenHealthy(() =>
      addAndShow(session, connection, { name, urls, isLearner: true }),
    );
  } catch (error) {
    throw new CommandError(
      EXIT.error,
      `${errorText(error)}: the old member is removed, but the new one is not added yet: use "${addCommand(name, urls)}"`,
    );
  }
}
