import { asError } from '../../../base/errors.js';
import { Lease } from '../../../proto/generated/etcdserverpb.js';
import { onlyArgument } from '../../framework/command.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { booleanOption } from '../../framework/options.js';
import type { Command, CommandGroup, Invocation } from '../command.js';
import { type RenewalListener, renew, renewOnce } from '../lease-renewal.js';
import { formatLeaseId } from '../output/rows.js';
import type { Session } from '../session.js';
import { parseDecimal, parseHex } from './put.js';

const parseLeaseId = (text: string): bigint =>
  parseHex(text, true, (reason) => `bad lease ID arg (${reason}), expecting ID in Hex`);

const grant: Command = {
  usage: 'lease grant <ttl>',
  summary: 'creates a lease with a TTL in seconds',
  options: [],
  async run(session, invocation) {
    const text = onlyArgument(invocation, 'lease grant command needs TTL argument');
    const ttl = parseDecimal(text, EXIT.badArguments, (reason) => `bad TTL (${reason})`);
    const connection = await session.connect();
    try {
      const response = await connection.unary(
        Lease.methods.leaseGrant,
        { ttl },
        session.commandTimeoutMs,
      );
      session.print({ kind: 'leaseGrant', response });
    } catch (error) {
      if (error instanceof CommandError) throw error;
      throw new CommandError(EXIT.error, `failed to grant lease (${asError(error).message})`);
    }
  },
};

const revoke: Command = {
  usage: 'lease revoke <leaseID>',
  summary: 'ends a lease and deletes its keys',
  options: [],
  async run(session, invocation) {
    const id = parseLeaseId(onlyArgument(invocation, 'lease revoke command needs 1 argument'));
    const connection = await session.connect();
    try {
      const response = await connection.unary(
        Lease.methods.leaseRevoke,
        { id },
        session.commandTimeoutMs,
      );
      session.print({ kind: 'leaseRevoke', response, id });
    } catch (error) {
      if (error instanceof CommandError) throw error;
      throw new CommandError(EXIT.error, `failed to revoke lease (${asError(error).message})`);
    }
  },
};

/** For calls without a deadline: reports every error as "bad connection", like etcdctl. */
async function orBadConnection<Response>(call: Promise<Response>): Promise<Response> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof CommandError) throw error;
    throw new CommandError(EXIT.badConnection, asError(error).message);
  }
}

const timeToLive: Command = {
  usage: 'lease timetolive [options] <leaseID>',
  summary: 'shows the remaining time of a lease',
  options: [booleanOption('keys', 'show its keys too')],
  async run(session, invocation) {
    const complaint = 'lease timetolive command needs lease ID as argument';
    const text = onlyArgument(invocation, complaint);
    const connection = await session.connect();
    const keys = invocation.options.boolean('keys');
    const request = { id: parseLeaseId(text), keys };
    const response = await orBadConnection(
      connection.unary(Lease.methods.leaseTimeToLive, request),
    );
    session.print({ kind: 'leaseTimeToLive', response, withKeys: keys });
  },
};

const list: Command = {
  usage: 'lease list',
  summary: 'lists all leases',
  options: [],
  async run(session) {
    const connection = await session.connect();
    const response = await orBadConnection(connection.unary(Lease.methods.leaseLeases, {}));
    session.print({ kind: 'leaseList', response });
  },
};

/** The lease's TTL is not known yet. This is how long etcdctl waits for the first answer. */
const firstAnswerSeconds = (session: Session): number =>
  (session.options.duration('dial-timeout') || 4000) / 1000 + 1;

async function runKeepAlive(session: Session, invocation: Invocation): Promise<void> {
  const complaint = 'lease keep-alive command needs lease ID as argument';
  const id = parseLeaseId(onlyArgument(invocation, complaint));
  const once = invocation.options.boolean('once');
  const connection = await session.connect();
  if (once) {
    const response = await orBadConnection(renewOnce(connection, id));
    session.print({ kind: 'leaseKeepAlive', response });
    return;
  }
  const show: RenewalListener = (response) =>
    session.printOrDrop({ kind: 'leaseKeepAlive', response });
  await orBadConnection(renew(connection, id, firstAnswerSeconds(session), show));
  if (session.isSimple) {
    session.terminal.write(`lease ${formatLeaseId(id)} expired or revoked.\n`);
  }
}

const keepAlive: Command = {
  usage: 'lease keep-alive [options] <leaseID>',
  summary: 'renews a lease until it is interrupted',
  options: [booleanOption('once', 'renew it once')],
  run: runKeepAlive,
};

export const lease: CommandGroup = {
  summary: 'commands about leases',
  options: [],
  commands: { grant, revoke, timetolive: timeToLive, list, 'keep-alive': keepAlive },
};
