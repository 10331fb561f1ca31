import { bytesOfText } from '../../../base/byte-text.js';
import { errorText, GrpcCode } from '../../../base/errors.js';
import { prefixEnd } from '../../../base/prefix-end.js';
import {
  formatRule,
  MAX_RULES,
  PREFIX_RULES,
  parseRule,
  type QuotaRule,
  ROLE_RULES,
} from '../../../base/quota-rule.js';
import { UNIT_BYTES } from '../../../base/sizes.js';
import { Permission_Type } from '../../../proto/generated/authpb.js';
import { Auth, KV } from '../../../proto/generated/etcdserverpb.js';
import { Inspect, UsageRequest_Order } from '../../../proto/generated/kvorumpb.js';
import { badArguments, CommandError, EXIT } from '../../framework/exit.js';
import { textOption } from '../../framework/options.js';
import type { Command, CommandGroup, Invocation } from '../command.js';
import type { Connection } from '../connection.js';
import { CallError } from '../grpc/status.js';
import { isUnknownMethod } from '../inspect-queries.js';
import { alignColumns, groupDigits, showKey } from '../output/columns.js';
import type { GoJson } from '../output/go-json.js';
import { plainResult } from '../output/plain.js';
import { formatBytes } from '../output/rows.js';
import { type KeyRange, keyRange } from '../ranges.js';
import type { Session } from '../session.js';

/** Parses a size such as `500`, `20M`, `1.5GB` or `2Gi`; undefined if it is invalid. */
export function parseBytes(text: string): number | undefined {
  const [, digits = '', unit = ''] = /^(\d+(?:\.\d+)?)\s*([kmgt]i?)?b?$/i.exec(text) ?? [];
  const factor = UNIT_BYTES[unit.toLowerCase()];
  return digits === '' || factor === undefined ? undefined : Math.floor(Number(digits) * factor);
}

const ROLE = textOption(
  'role',
  '',
  'instead of a prefix: the keys that this role may write, for its users',
);

/** Whom a quota limits. */
interface Tenant {
  /** Where the rules of its kind are stored, and its name there. */
  readonly rules: string;
  readonly name: string;
  readonly title: string;
}

function tenantOf({ arguments: words, options }: Invocation, command: string): Tenant {
  const role = options.text('role');
  const [prefix] = words;
  if (role !== '' && words.length === 0)
    return { rules: ROLE_RULES, name: role, title: `role ${role}` };
  if (role === '' && prefix !== undefined && words.length === 1) {
    return { rules: PREFIX_RULES, name: prefix, title: prefix };
  }
  throw badArguments(`quota ${command} command requires a prefix as its argument, or --role`);
}

function ruleOf({ options }: Invocation): QuotaRule {
  if (!options.isGiven('bytes') && !options.isGiven('writes')) {
    throw badArguments('quota set command requires --bytes, --writes or both');
  }
  const maxBytes = options.isGiven('bytes') ? parseBytes(options.text('bytes')) : Infinity;
  if (maxBytes === undefined) throw badArguments('--bytes is a size such as 500M, 1G or 2Gi');
  const writes = /^(\d+)(?:\/s)?$/.exec(options.text('writes'))?.[1];
  if (options.isGiven('writes') && writes === undefined) {
    throw badArguments('--writes is a number of keys a second, such as 500/s');
  }
  return { maxBytes, writesPerSecond: writes === undefined ? Infinity : Number(writes) };
}

interface Usage {
  readonly bytes: number;
  readonly writesPerSecond: number;
  /** Keys that this user may not read are not counted. */
  readonly isPartial?: boolean;
}

/** The size of the keys below a prefix, and how many of them were recently written per second. */
async function usageOf(session: Session, connection: Connection, prefix: Buffer): Promise<Usage> {
  const { total, writesWindowMs, restricted } = await connection.unary(
    Inspect.methods.usage,
    {
      prefix,
      delimiter: Buffer.from('/'),
      limit: 1,
      serializable: false,
      order: UsageRequest_Order.BYTES,
      descend: false,
    },
    session.commandTimeoutMs,
  );
  const writes = writesWindowMs === 0 ? 0 : ((total?.writes ?? 0) * 1000) / writesWindowMs;
  return { bytes: total?.liveBytes ?? 0, writesPerSecond: writes, isPartial: restricted };
}

/** The sum over what a role may write; undefined unless its permissions are prefixes, and can be read. */
async function usageOfRole(
  session: Session,
  connection: Connection,
  role: string,
): Promise<Usage | undefined> {
  const found = await connection
    .unary(Auth.methods.roleGet, { role }, session.commandTimeoutMs)
    .catch(() => undefined);
  const written = found?.perm.filter(({ permType }) => permType !== Permission_Type.READ);
  if (written?.every(({ key, rangeEnd }) => rangeEnd.equals(prefixEnd(key))) !== true)
    return undefined;
  const sum = { bytes: 0, writesPerSecond: 0 };
  let counted: Buffer | undefined;
  for (const prefix of written.map(({ key }) => key).sort(Buffer.compare)) {
    if (counted?.equals(prefix.subarray(0, counted.length)) === true) continue;
    counted = prefix;
    const { bytes, writesPerSecond, isPartial } = await usageOf(session, connection, prefix);
    if (isPartial === true) return undefined;
    sum.bytes += bytes;
    sum.writesPerSecond += writesPerSecond;
  }
  return sum;
}

/** Refuses a role that does not exist or is not bound by permissions, and warns of one that may write nothing. */
async function checkRoleWrites(
  session: Session,
  connection: Connection,
  role: string,
): Promise<void> {
  if (role === 'root') throw new CommandError(EXIT.error, 'the role root cannot have a quota');
  const { perm } = await connection.unary(Auth.methods.roleGet, { role }, session.commandTimeoutMs);
  if (perm.some(({ permType }) => permType !== Permission_Type.READ)) return;
  session.terminal.writeError(`The quota has no effect until ${role} may write some keys.\n`);
}

/** Other servers would store the rule but not enforce it. */
async function checkIsKvorum(session: Session, connection: Connection): Promise<void> {
  try {
    await usageOf(session, connection, bytesOfText(PREFIX_RULES));
  } catch (error) {
    if (!isUnknownMethod(error)) throw error;
    throw new CommandError(EXIT.error, 'this server is not kvorum: it has no such quotas');
  }
}

/** Members would ignore a further quota, or another one in its place. */
async function checkCapacityFor(
  session: Session,
  connection: Connection,
  { rules, name }: Tenant,
): Promise<void> {
  const countOf = async (range: KeyRange): Promise<number> => {
    const request = { ...range, countOnly: true };
    return (await connection.unary(KV.methods.range, request, session.commandTimeoutMs)).count;
  };
  if ((await countOf(keyRange(rules, { prefix: true }))) < MAX_RULES) return;
  if ((await countOf(keyRange(rules + name, {}))) > 0) return;
  throw new CommandError(EXIT.error, `there are already ${MAX_RULES} quotas, which is the limit`);
}

const set: Command = {
  usage: 'quota set [options] [<prefix>]',
  summary: 'Limits the data and writes below a prefix, or of a role',
  options: [
    ROLE,
    textOption('bytes', '', 'size limit of keys and values, without old versions: 500M, 1G, 2Gi'),
    textOption('writes', '', 'limit of written keys per second: 500/s'),
  ],
  examples: 'etcdctl quota set /tenants/a/ --bytes=1G --writes=500/s',
  async run(session, invocation) {
    const tenant = tenantOf(invocation, 'set');
    const rule = ruleOf(invocation);
    const connection = await session.connect();
    await checkIsKvorum(session, connection);
    if (tenant.rules === ROLE_RULES) await checkRoleWrites(session, connection, tenant.name);
    await checkCapacityFor(session, connection, tenant);
    const key = tenant.rules + tenant.name;
    const request = { key: bytesOfText(key), value: bytesOfText(formatRule(rule)) };
    const response = await connection.unary(KV.methods.put, request, session.commandTimeoutMs);
    session.print(plainResult(response, KV.methods.put, `Quota for ${tenant.title} set\n`));
  },
};

const remove: Command = {
  usage: 'quota remove [options] [<prefix>]',
  summary: 'Removes the limits of a prefix or a role',
  options: [ROLE],
  async run(session, invocation) {
    const { rules, name, title } = tenantOf(invocation, 'remove');
    const connection = await session.connect();
    const request = { key: bytesOfText(rules + name) };
    const response = await connection.unary(
      KV.methods.deleteRange,
      request,
      session.commandTimeoutMs,
    );
    if (response.deleted === 0) throw new CommandError(EXIT.error, `${title} has no quota`);
    session.print(plainResult(response, KV.methods.deleteRange, `Quota for ${title} removed\n`));
  },
};

interface ListedQuota {
  readonly of: { readonly prefix: string } | { readonly role: string };
  readonly used: Usage | undefined;
  readonly rule?: QuotaRule;
  /** Why members ignore this quota: its key was not written by `quota set`. */
  readonly error?: string;
}

function limitsIn(value: Buffer): Pick<ListedQuota, 'rule' | 'error'> {
  try {
    return { rule: parseRule(value.toString()) };
  } catch (error) {
    return { error: errorText(error) };
  }
}

function rowOf({ of, used, rule }: ListedQuota): string[] {
  const limit = (value: number | undefined, show: (value: number) => string): string => {
    if (value === undefined) return 'invalid';
    return value === Infinity ? '-' : show(value);
  };
  return [
    used === undefined ? '?' : formatBytes(used.bytes),
    limit(rule?.maxBytes, formatBytes),
    used === undefined ? '?' : groupDigits(Math.round(used.writesPerSecond)),
    limit(rule?.writesPerSecond, groupDigits),
    'role' in of ? `(role ${of.role})` : of.prefix,
  ];
}

function jsonOf({ of, used, rule, error }: ListedQuota): GoJson {
  const { maxBytes = Infinity, writesPerSecond = Infinity } = rule ?? {};
  return {
    ...of,
    ...(used !== undefined && { bytes: used.bytes, writes_per_second: used.writesPerSecond }),
    ...(maxBytes !== Infinity && { max_bytes: maxBytes }),
    ...(writesPerSecond !== Infinity && { max_writes_per_second: writesPerSecond }),
    ...(error !== undefined && { error }),
  };
}

const list: Command = {
  usage: 'quota list',
  summary: 'Shows the limits of prefixes and roles, and their usage',
  options: [],
  async run(session, { arguments: words }) {
    if (words.length > 0) throw badArguments('quota list command accepts no arguments');
    const connection = await session.connect();
    const read = (rules: string) =>
      connection.unary(
        KV.methods.range,
        keyRange(rules, { prefix: true }),
        session.commandTimeoutMs,
      );
    const response = await read(PREFIX_RULES);
    const quotas: ListedQuota[] = [];
    for (const { key, value } of response.kvs) {
      const prefix = key.subarray(PREFIX_RULES.length);
      const used = await usageOf(session, connection, prefix);
      quotas.push({ of: { prefix: showKey(prefix) }, used, ...limitsIn(value) });
    }
    // A user may be in charge of prefixes only.
    const ofRoles = await read(ROLE_RULES).catch((error: unknown) => {
      if (error instanceof CallError && error.code === GrpcCode.permissionDenied)
        return { kvs: [] };
      throw error;
    });
    for (const { key, value } of ofRoles.kvs) {
      const role = key.subarray(ROLE_RULES.length);
      const used = await usageOfRole(session, connection, role.toString());
      quotas.push({ of: { role: showKey(role) }, used, ...limitsIn(value) });
    }
    const header = ['SIZE', 'LIMIT', 'WRITES/S', 'LIMIT', 'PREFIX'];
    const rows = quotas.map(rowOf);
    const json = quotas.map(jsonOf);
    const text = alignColumns({ header, rows });
    session.print({
      ...plainResult(response, KV.methods.range, text, { json: { quotas: json } }),
      rows: { header, rows },
    });
  },
};

export const quota: CommandGroup = {
  summary: 'Limits the data and writes of prefixes and roles',
  options: [],
  commands: { set, remove, list },
};
