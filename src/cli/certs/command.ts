import { join } from 'node:path';
import { systemClock } from '../../base/clock.js';
import { UsageError } from '../framework/arguments.js';
import type { Command, CommandGroup } from '../framework/command.js';
import {
  booleanOption,
  integerOption,
  type OptionSpec,
  type OptionValues,
  textOption,
} from '../framework/options.js';
import type { Terminal } from '../framework/terminal.js';
import { ownCommand } from '../own-command.js';
import { endOf, hostsOf } from './ca.js';
import { parseHolders } from './holders.js';
import { instructions } from './instructions.js';
import { DEFAULT_DIRECTORY, dayOf, Plan } from './plan.js';
import { writeAll } from './writes.js';

export interface CertsContext {
  readonly terminal: Pick<Terminal, 'write' | 'writeError' | 'environment'>;
}

/** A hundred years. */
const MAX_DAYS = 36_500;

const OPTIONS: readonly OptionSpec[] = [
  textOption('dir', DEFAULT_DIRECTORY, 'directory of the CA and the certificates'),
  { ...integerOption('days', 'how long the certificates are valid'), defaultText: '365' },
];

const EXAMPLES = `kvorum certs create m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3 --client root
kvorum certs create m4=db4.example.com,10.0.0.4`;

const listOption = (name: string, help: string): OptionSpec => ({
  ...textOption(name, '', help),
  kind: 'list',
});

const create: Command<CertsContext> = {
  usage: 'certs create [<member>=<address>[,<address>...]]...',
  summary: 'Makes a CA and the certificates that are missing, and prints the flags',
  options: [
    listOption('client', 'clients; the name of each is also its user'),
    listOption('anonymous-client', 'clients whose certificates name no user, such as a gRPC proxy'),
    ...OPTIONS,
  ],
  examples: EXAMPLES,
  async run({ terminal }, { arguments: members, options }) {
    const list = (name: string): string[] =>
      options.isGiven(name) ? options.text(name).split(',') : [];
    const holders = parseHolders(members, list('client'), list('anonymous-client'));
    const plan = planFor(options, terminal);
    plan.create(holders);
    const earlier = plan.memberNames();
    await carryOut(plan, terminal);
    const directory = options.text('dir');
    terminal.write(
      `Keep ${join(directory, 'ca.key')} off the members: it can sign for anybody.\n\n`,
    );
    const setting = { directory, program: ownCommand(terminal.environment) };
    const renewed = plan.outcomes
      .filter(({ action }) => action === 'Renewed')
      .map(({ path }) => path);
    terminal.write(instructions(setting, holders, { earlier, renewed }).join('\n'));
  },
};

const renew: Command<CertsContext> = {
  usage: 'certs renew [<name>...]',
  summary: 'Renews all certificates, or the named ones, with the same CA and keys',
  options: [booleanOption('ca', "also renew the CA's certificate, for ten years"), ...OPTIONS],
  async run({ terminal }, { arguments: names, options }) {
    const plan = planFor(options, terminal);
    plan.renew(names, options.boolean('ca'));
    await carryOut(plan, terminal);
    terminal.write(
      'Copy tls.crt and ca.crt of each directory to its machine. Members need no restart.\n',
    );
  },
};

export const certs: CommandGroup<CertsContext> = {
  summary: 'Makes and renews a CA and the certificates of members and clients',
  options: [],
  examples: EXAMPLES,
  commands: { create, renew },
};

function planFor(options: OptionValues, { environment }: CertsContext['terminal']): Plan {
  const [directory, days] = [options.text('dir'), options.integer('days')];
  if (directory === '') throw new UsageError('--dir is empty');
  if (days < 1 || days > MAX_DAYS) throw new UsageError(`--days must be from 1 to ${MAX_DAYS}`);
  return new Plan(directory, { unixMs: systemClock.unixMs(), days }, ownCommand(environment));
}

async function carryOut(plan: Plan, terminal: CertsContext['terminal']): Promise<void> {
  await writeAll(plan.writes);
  for (const warning of plan.warnings) terminal.writeError(`Warning: ${warning}\n`);
  for (const { action, path, certificate } of plan.outcomes) {
    const hosts = hostsOf(certificate);
    const names = hosts.length === 0 ? '' : ` for ${hosts.join(', ')}`;
    terminal.write(`${action} ${path}, valid until ${dayOf(endOf(certificate))}${names}\n`);
  }
}
