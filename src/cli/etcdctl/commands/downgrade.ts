import {
  DowngradeRequest_DowngradeAction,
  Maintenance,
} from '../../../proto/generated/etcdserverpb.js';
import { badArguments } from '../../framework/exit.js';
import type { Command, CommandGroup, Invocation } from '../command.js';
import { plainResult } from '../output/plain.js';
import type { Session } from '../session.js';

function targetVersion(invocation: Invocation): string {
  const [version, ...others] = invocation.arguments;
  if (version === undefined) throw badArguments('TARGET_VERSION not provided');
  if (others.length > 0) throw badArguments('too many arguments');
  if (version === '') throw badArguments('target version not provided');
  return version;
}

async function request(
  session: Session,
  name: 'validate' | 'enable' | 'cancel',
  version: string,
): Promise<void> {
  const connection = await session.connect();
  const { VALIDATE, ENABLE, CANCEL } = DowngradeRequest_DowngradeAction;
  const action = { validate: VALIDATE, enable: ENABLE, cancel: CANCEL }[name];
  const response = await connection.unary(
    Maintenance.methods.downgrade,
    { action, version },
    session.commandTimeoutMs,
  );
  const text = `Downgrade ${name} success, cluster version ${response.version}\n`;
  session.print(
    plainResult(response, Maintenance.methods.downgrade, text, {
      json: { version: response.version },
    }),
  );
}

const validate: Command = {
  usage: 'downgrade validate <TARGET_VERSION>',
  summary: 'Checks whether the cluster can be downgraded to that version',
  options: [],
  run: (session, invocation) => request(session, 'validate', targetVersion(invocation)),
};

const enable: Command = {
  usage: 'downgrade enable <TARGET_VERSION>',
  summary: 'Starts the downgrade: members of that version can join',
  options: [],
  run: (session, invocation) => request(session, 'enable', targetVersion(invocation)),
};

const cancel: Command = {
  usage: 'downgrade cancel',
  summary: 'Cancels the downgrade',
  options: [],
  run: (session) => request(session, 'cancel', ''),
};

export const downgrade: CommandGroup = {
  summary: 'Prepares the cluster for a downgrade',
  options: [],
  commands: { validate, enable, cancel },
};
