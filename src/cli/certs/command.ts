import { systemClock } from '../../base/clock.js';
import { escapeInvisible } from '../../base/invisible.js';
import { reasonOf } from '../../base/system-errors.js';
import { UsageError } from '../framework/arguments.js';
import type { Command, CommandGroup } from '../framework/command.js';
import {
  booleanOption,
  listOption,
  type OptionSpec,
  type OptionValues,
  textOption,
} from '../framework/options.js';
import type { Terminal } from '../framework/terminal.js';
import { ownCommand } from '../own-command.js';
import { endOf, hostsOf } from './ca.js';
import { parseDays } from './days.js';
import { instructions } from './instructions.js';
import { planSettings, sortMembers } from './members.js';
import { CertificatePlan, DEFAULT_DIRECTORY, dayOf } from './plan.js';
import { itemsOf, parseSubjects } from './subjects.js';
import { isSystemError, writeAll } from './writes.js';

export interface CertsContext {
  readonly terminal: Pick<Terminal, 'write' | 'writeError' | 'environment'>;
}

const OPTIONS: readonly OptionSpec[] = [
  textOption('dir', DEFAULT_DIRECTORY, 'directory of the CA and the certificates'),
  textOption(
    'days',
    '',
    'how long the certificates are valid; by default as long as before, and new ones 365',
  ),
];

const EXAMPLES = `kvorum certs create m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3 --client root
kvorum certs create m4=db4.example.com,10.0.0.4`;

const create: Command<CertsContext> = {
  usage: 'certs create [<member>=<address>[,<address>...]]...',
  summary: "Makes a CA, the certificates that are missing, and the members' settings",
  options: [
    listOption('client', '', 'clients; the name of each is also its user'),
    listOption(
      'anonymous-client',
      '',
      'clients whose certificates name no user, such as a gRPC proxy',
    ),
    ...OPTIONS,
  ],
  examples: EXAMPLES,
  async run({ terminal }, { arguments: words, options }) {
    const list = (name: string): string[] =>
      options.isGiven(name) ? itemsOf(options.text(name)) : [];
    const subjects = parseSubjects(words, list('client'), list('anonymous-client'));
    const directory = options.text('dir');
    const { plan, members, settings } = await carryOut(options, terminal, (plan) => {
      plan.create(subjects);
      const renewed = subjects.flatMap(({ name }) => (plan.isRenewed(name) ? name : []));
      const members = sortMembers(directory, subjects, { earlier: plan.memberNames(), renewed });
      const settings = planSettings(directory, members.initial);
      plan.writes.push(...settings.writes);
      for (const warning of settings.warnings) plan.warnings.add(warning);
      return { plan, members, settings };
    });
    for (const line of settings.outcomes) terminal.write(`${line}\n`);
    terminal.write(`Keep ${plan.caKeyFile} off the members: it can sign for anybody.\n\n`);
    const setting = { directory, program: ownCommand(terminal.environment) };
    terminal.write(instructions(setting, subjects, members).join('\n'));
  },
};

const renew: Command<CertsContext> = {
  usage: 'certs renew [<name>...]',
  summary: 'Renews all certificates, or the named ones, with the same CA and keys',
  options: [
    booleanOption('ca', "also renew the CA's certificate, for at least ten years"),
    ...OPTIONS,
  ],
  async run({ terminal }, { arguments: names, options }) {
    await carryOut(options, terminal, (plan) => plan.renew(names, options.boolean('ca')));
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

/** Plans with `decide`, writes the files, and prints what has happened to each. */
async function carryOut<Decision>(
  options: OptionValues,
  terminal: CertsContext['terminal'],
  decide: (plan: CertificatePlan) => Decision,
): Promise<Decision> {
  const directory = options.text('dir');
  if (directory === '') throw new UsageError('--dir is empty');
  const days = options.isSet('days') ? parseDays(options.text('days')) : undefined;
  try {
    const program = ownCommand(terminal.environment);
    const plan = new CertificatePlan(directory, { unixMs: systemClock.unixMs(), days }, program);
    const decision = decide(plan);
    report(plan, await writeAll(plan.writes), terminal);
    return decision;
  } catch (cause) {
    if (!isSystemError(cause)) throw cause;
    const { path = directory } = cause as NodeJS.ErrnoException;
    throw new Error(`cannot read ${path}: ${reasonOf(cause)}`, { cause });
  }
}

function report(
  plan: CertificatePlan,
  exposed: readonly string[],
  terminal: CertsContext['terminal'],
): void {
  const warnings = [...plan.warnings];
  if (exposed.length > 0) {
    warnings.push(
      `this file system keeps no permissions, so others may read ${exposed.join(', ')}`,
    );
  }
  for (const warning of warnings) terminal.writeError(`Warning: ${escapeInvisible(warning)}\n`);
  for (const { action, path, certificate } of plan.outcomes) {
    const hosts = hostsOf(certificate);
    const names = hosts.length === 0 ? '' : ` for ${hosts.join(', ')}`;
    terminal.write(`${action} ${path}, valid until ${dayOf(endOf(certificate))}${names}\n`);
  }
}
