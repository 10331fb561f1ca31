import { Auth } from '../../../proto/generated/etcdserverpb.js';
import { onlyArgument } from '../../framework/command.js';
import { badArguments } from '../../framework/exit.js';
import { booleanOption, type OptionSpec, textOption } from '../../framework/options.js';
import type { Command, CommandGroup, Invocation } from '../command.js';
import { omitEmpty } from '../output/go-json.js';
import { plainResult } from '../output/plain.js';
import { askPassword, readPasswordLine } from '../passwords.js';
import type { Session } from '../session.js';
import { changeAuth, roleResult } from './role.js';

const INTERACTIVE: OptionSpec = {
  ...booleanOption('interactive', 'ask for the password; if false, read it from stdin'),
  defaultText: 'true',
};

function onlyName(invocation: Invocation, name: string): string {
  return onlyArgument(invocation, `user ${name} command requires user name as its argument`);
}

function userAndRole(invocation: Invocation, complaint: string): { user: string; role: string } {
  const [user, role] = invocation.arguments;
  if (user === undefined || role === undefined || invocation.arguments.length > 2) {
    throw badArguments(complaint);
  }
  return { user, role };
}

/** @throws CommandError if no password is given, or the two inputs differ */
async function newPassword(session: Session, invocation: Invocation, name: string) {
  const { terminal } = session;
  if (!invocation.options.boolean('interactive')) return readPasswordLine(terminal);
  const password = await askPassword(session, `Password of ${name}: `);
  if (password === '') throw badArguments('empty password');
  const prompt = `Type password of ${name} again for confirmation: `;
  const again = await askPassword(session, prompt);
  if (again !== password) throw badArguments('given passwords are different');
  return password;
}

interface NewUser {
  readonly name: string;
  readonly password: string;
  readonly options: { readonly noPassword: boolean };
}

async function newUser(session: Session, invocation: Invocation): Promise<NewUser> {
  const text = onlyName(invocation, 'add');
  const options = { noPassword: invocation.options.boolean('no-password') };
  if (options.noPassword) return { name: text, password: '', options };
  const given = invocation.options.text('new-user-password');
  if (given !== '') return { name: text, password: given, options };
  const colon = text.indexOf(':');
  if (colon === 0) throw badArguments('empty user name is not allowed');
  if (colon > 0) {
    return { name: text.slice(0, colon), password: text.slice(colon + 1), options };
  }
  return { name: text, password: await newPassword(session, invocation, text), options };
}

const add: Command = {
  usage: 'user add <user name or user:password> [options]',
  summary: 'Adds a user',
  options: [
    INTERACTIVE,
    textOption('new-user-password', '', 'the password'),
    booleanOption('no-password', 'a user without a password, who needs a certificate'),
  ],
  async run(session, invocation) {
    const user = await newUser(session, invocation);
    await changeAuth(session, Auth.methods.userAdd, user, `User ${user.name} created\n`);
  },
};

const remove: Command = {
  usage: 'user delete <user name>',
  summary: 'Removes a user',
  options: [],
  async run(session, invocation) {
    const name = onlyName(invocation, 'delete');
    await changeAuth(session, Auth.methods.userDelete, { name }, `User ${name} deleted\n`);
  },
};

const get: Command = {
  usage: 'user get <user name> [options]',
  summary: 'Shows the roles of a user',
  options: [booleanOption('detail', 'show the permissions of the roles too')],
  async run(session, invocation) {
    const name = onlyName(invocation, 'get');
    const connection = await session.connect();
    const response = await connection.unary(Auth.methods.userGet, { name });
    const { roles } = response;
    if (!invocation.options.boolean('detail')) {
      const text = `User: ${name}\nRoles:${roles.map((role) => ` ${role}`).join('')}\n`;
      const json = { roles: omitEmpty(roles) };
      session.print(plainResult(response, Auth.methods.userGet, text, { json }));
      return;
    }
    session.terminal.write(`User: ${name}\n`);
    for (const role of roles) {
      session.terminal.write('\n');
      session.print(roleResult(role, await connection.unary(Auth.methods.roleGet, { role })));
    }
  },
};

const list: Command = {
  usage: 'user list',
  summary: 'Lists the users',
  options: [],
  async run(session, invocation) {
    if (invocation.arguments.length > 0) {
      throw badArguments('user list command requires no arguments');
    }
    const connection = await session.connect();
    const response = await connection.unary(Auth.methods.userList, {});
    const text = response.users.map((user) => `${user}\n`).join('');
    const json = { users: omitEmpty(response.users) };
    session.print(plainResult(response, Auth.methods.userList, text, { json }));
  },
};

const passwd: Command = {
  usage: 'user passwd <user name> [options]',
  summary: 'Changes the password of a user',
  options: [INTERACTIVE],
  async run(session, invocation) {
    const name = onlyName(invocation, 'passwd');
    const password = await newPassword(session, invocation, name);
    const text = 'Password updated\n';
    await changeAuth(session, Auth.methods.userChangePassword, { name, password }, text);
  },
};

const grantRole: Command = {
  usage: 'user grant-role <user name> <role name>',
  summary: 'Grants a role to a user',
  options: [],
  async run(session, invocation) {
    const complaint = 'user grant command requires user name and role name as its argument';
    const { user, role } = userAndRole(invocation, complaint);
    const text = `Role ${role} is granted to user ${user}\n`;
    await changeAuth(session, Auth.methods.userGrantRole, { user, role }, text);
  },
};

const revokeRole: Command = {
  usage: 'user revoke-role <user name> <role name>',
  summary: 'Revokes a role of a user',
  options: [],
  async run(session, invocation) {
    const complaint = 'user revoke-role requires user name and role name as its argument';
    const { user, role } = userAndRole(invocation, complaint);
    const text = `Role ${role} is revoked from user ${user}\n`;
    await changeAuth(session, Auth.methods.userRevokeRole, { name: user, role }, text);
  },
};

export const user: CommandGroup = {
  summary: 'Adds, changes, shows and removes users',
  options: [],
  commands: {
    add,
    delete: remove,
    get,
    list,
    passwd,
    'grant-role': grantRole,
    'revoke-role': revokeRole,
  },
};
