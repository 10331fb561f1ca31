import { bytesOfText, textOfBytes } from '../../../base/byte-text.js';
import { goQuote, quoteBytes } from '../../../base/go/text.js';
import { prefixEnd } from '../../../base/prefix-end.js';
import { type Permission, Permission_Type } from '../../../proto/generated/authpb.js';
import {
  Auth,
  type AuthRoleGetResponse,
  type ResponseHeader,
} from '../../../proto/generated/etcdserverpb.js';
import type { Init } from '../../../proto/wire.js';
import { onlyArgument } from '../../framework/command.js';
import { badArguments, type CommandError } from '../../framework/exit.js';
import { booleanOption, type OptionSpec } from '../../framework/options.js';
import type { Command, CommandGroup, Invocation } from '../command.js';
import type { Method } from '../connection.js';
import { omitEmpty } from '../output/go-json.js';
import { plainResult } from '../output/plain.js';
import type { Result } from '../output/result.js';
import { roleText } from '../output/role-text.js';
import type { Session } from '../session.js';

function onlyName(invocation: Invocation, name: string): string {
  return onlyArgument(invocation, `role ${name} command requires role name as its argument`);
}

/** The permissions of a role in every format; `user get --detail` shows it too. */
export function roleResult(name: string, response: AuthRoleGetResponse): Result {
  const perm = response.perm.map(({ permType, key, rangeEnd }) => ({
    permType: omitEmpty(permType),
    key: omitEmpty(key),
    range_end: omitEmpty(rangeEnd),
  }));
  const fields = response.perm.flatMap((permission) => [
    `"PermType" :  ${typeName(permission)}`,
    `"Key" : ${quoteBytes(permission.key)}`,
    `"RangeEnd" : ${quoteBytes(permission.rangeEnd)}`,
  ]);
  const json = { perm: omitEmpty(perm) };
  return plainResult(response, Auth.methods.roleGet, roleText(name, response.perm), {
    json,
    fields,
  });
}

type Changed = { header: ResponseHeader | undefined };

/** Changes a user or a role, and prints `text`. */
export async function changeAuth<Request>(
  session: Session,
  method: Method<Request, Changed> & { readonly response: { encode(message: Changed): Buffer } },
  request: Init<NoInfer<Request>>,
  text: string,
): Promise<void> {
  const connection = await session.connect();
  session.print(plainResult(await connection.unary(method, request), method, text, { fields: [] }));
}

const TYPE_NAMES: Readonly<Record<number, string>> = {
  [Permission_Type.READ]: 'READ',
  [Permission_Type.WRITE]: 'WRITE',
  [Permission_Type.READWRITE]: 'READWRITE',
};

const typeName = ({ permType }: Permission): string => TYPE_NAMES[permType] ?? String(permType);

const add: Command = {
  usage: 'role add <role name>',
  summary: 'Adds a role',
  options: [],
  async run(session, invocation) {
    const name = onlyName(invocation, 'add');
    await changeAuth(session, Auth.methods.roleAdd, { name }, `Role ${name} created\n`);
  },
};

const remove: Command = {
  usage: 'role delete <role name>',
  summary: 'Deletes a role, also from its users',
  options: [],
  async run(session, invocation) {
    const role = onlyName(invocation, 'delete');
    await changeAuth(session, Auth.methods.roleDelete, { role }, `Role ${role} deleted\n`);
  },
};

const get: Command = {
  usage: 'role get <role name>',
  summary: 'Shows the permissions of a role',
  options: [],
  async run(session, invocation) {
    const role = onlyName(invocation, 'get');
    const connection = await session.connect();
    session.print(roleResult(role, await connection.unary(Auth.methods.roleGet, { role })));
  },
};

const list: Command = {
  usage: 'role list',
  summary: 'Lists the roles',
  options: [],
  async run(session, invocation) {
    if (invocation.arguments.length > 0) {
      throw badArguments('role list command requires no arguments');
    }
    const connection = await session.connect();
    const response = await connection.unary(Auth.methods.roleList, {});
    const { roles } = response;
    const text = roles.map((role) => `${role}\n`).join('');
    const fields = [`"Roles" :${roles.map((role) => ` ${goQuote(role)}`).join('')}`];
    const views = { json: { roles: omitEmpty(roles) }, fields };
    session.print(plainResult(response, Auth.methods.roleList, text, views));
  },
};

const RANGE_OPTIONS: readonly OptionSpec[] = [
  booleanOption('prefix', 'for all keys with this prefix'),
  booleanOption('from-key', 'for all keys from this one on'),
];

/** The range given by arguments and options; the end is empty for a single key. */
function permittedRange(
  invocation: Invocation,
  [first = '', end]: readonly string[],
): { key: Buffer; rangeEnd: Buffer } {
  const prefix = invocation.options.boolean('prefix');
  const fromKey = invocation.options.boolean('from-key');
  const both = (): CommandError =>
    badArguments('--from-key and --prefix flags are mutually exclusive');
  const key = bytesOfText(first);
  const openEnd = Buffer.from([0]);
  if (key.length === 0) {
    if (prefix && fromKey) throw both();
    return { key: Buffer.from([0]), rangeEnd: prefix || fromKey ? openEnd : Buffer.alloc(0) };
  }
  if (end === undefined) {
    if (prefix && fromKey) throw both();
    if (prefix) return { key, rangeEnd: prefixEnd(key) };
    return { key, rangeEnd: fromKey ? openEnd : Buffer.alloc(0) };
  }
  const given = prefix ? 'prefix' : 'from-key';
  if (prefix || fromKey) throw badArguments(`unexpected endkey argument with --${given} flag`);
  return { key, rangeEnd: bytesOfText(end) };
}

const PERMISSION_TYPES: Readonly<Record<string, Permission_Type>> = {
  READ: Permission_Type.READ,
  WRITE: Permission_Type.WRITE,
  READWRITE: Permission_Type.READWRITE,
};

const grantPermission: Command = {
  usage: 'role grant-permission [options] <role name> <permission type> <key> [endkey]',
  summary: 'Grants a role the permission to read, write or readwrite keys',
  options: RANGE_OPTIONS,
  async run(session, invocation) {
    const [name = '', type = '', ...range] = invocation.arguments;
    if (range.length === 0) {
      const expected = 'role name, permission type, and key [endkey] as its argument';
      throw badArguments(`role grant command requires ${expected}`);
    }
    const permType = PERMISSION_TYPES[type.toUpperCase()];
    if (permType === undefined) throw badArguments(`invalid permission type: ${type}`);
    const perm = { permType, ...permittedRange(invocation, range) };
    const text = `Role ${name} updated\n`;
    await changeAuth(session, Auth.methods.roleGrantPermission, { name, perm }, text);
  },
};

const revokePermission: Command = {
  usage: 'role revoke-permission <role name> <key> [endkey]',
  summary: 'Revokes a permission of a role',
  options: RANGE_OPTIONS,
  async run(session, invocation) {
    const [role = '', ...range] = invocation.arguments;
    if (range.length === 0) {
      const expected = 'role name and key [endkey] as its argument';
      throw badArguments(`role revoke-permission command requires ${expected}`);
    }
    const { key, rangeEnd } = permittedRange(invocation, range);
    const text = `Permission of ${revoked(range[0] ?? '', rangeEnd)} is revoked from role ${role}\n`;
    await changeAuth(session, Auth.methods.roleRevokePermission, { role, key, rangeEnd }, text);
  },
};

function revoked(key: string, rangeEnd: Buffer): string {
  if (rangeEnd.length === 0) return `key ${key}`;
  const isOpen = rangeEnd.equals(Buffer.from([0]));
  return `range [${key}, ${isOpen ? '<open ended>' : `${textOfBytes(rangeEnd)})`}`;
}

export const role: CommandGroup = {
  summary: 'Adds, changes, shows and removes roles',
  options: [],
  commands: {
    add,
    delete: remove,
    get,
    list,
    'grant-permission': grantPermission,
    'revoke-permission': revokePermission,
  },
};
