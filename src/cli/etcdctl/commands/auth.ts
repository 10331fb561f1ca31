import { Auth } from '../../../proto/generated/etcdserverpb.js';
import { badArguments } from '../../framework/exit.js';
import type { Command, CommandGroup, Invocation } from '../command.js';
import { CallError } from '../connection.js';
import { omitEmpty } from '../output/go-json.js';
import { plainResult } from '../output/plain.js';

const ROOT = 'root';
const NO_ROOT_ROLE = 'etcdserver: root user does not have root role';

function noArguments(invocation: Invocation, name: string): void {
  if (invocation.arguments.length === 0) return;
  const message = `auth ${name} command does not accept any arguments`;
  throw badArguments(message);
}

const enable: Command = {
  usage: 'auth enable',
  summary: 'Enables authentication; the user root gets the role root if it does not have it',
  options: [],
  async run(session, invocation) {
    noArguments(invocation, 'enable');
    const connection = await session.connect();
    const timeoutMs = session.commandTimeoutMs;
    try {
      await connection.unary(Auth.methods.authEnable, {}, timeoutMs);
    } catch (error) {
      const lacksRole = error instanceof CallError && error.details === NO_ROOT_ROLE;
      if (!lacksRole) throw error;
      await connection.unary(Auth.methods.roleAdd, { name: ROOT }, timeoutMs);
      await connection.unary(Auth.methods.userGrantRole, { user: ROOT, role: ROOT }, timeoutMs);
      await connection.unary(Auth.methods.authEnable, {}, timeoutMs);
    }
    session.terminal.write('Authentication Enabled\n');
  },
};

const disable: Command = {
  usage: 'auth disable',
  summary: 'Disables authentication',
  options: [],
  async run(session, invocation) {
    noArguments(invocation, 'disable');
    const connection = await session.connect();
    await connection.unary(Auth.methods.authDisable, {}, session.commandTimeoutMs);
    session.terminal.write('Authentication Disabled\n');
  },
};

const status: Command = {
  usage: 'auth status',
  summary: 'Shows whether authentication is enabled',
  options: [],
  async run(session, invocation) {
    noArguments(invocation, 'status');
    const connection = await session.connect();
    const response = await connection.unary(Auth.methods.authStatus, {}, session.commandTimeoutMs);
    const { enabled, authRevision } = response;
    const text = `Authentication Status: ${enabled}\nAuthRevision: ${authRevision}\n`;
    const json = { enabled: omitEmpty(enabled), authRevision: omitEmpty(authRevision) };
    session.print(plainResult(response, Auth.methods.authStatus, text, { json }));
  },
};

export const auth: CommandGroup = {
  summary: 'Enables and disables authentication',
  options: [],
  commands: { enable, disable, status },
};
