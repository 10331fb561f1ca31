import { mayBeSecret } from '../../base/secrets.js';
import { CommandError, EXIT } from '../framework/exit.js';
import type { OptionSpec } from '../framework/options.js';
import { variableName } from './global-options.js';

export type Environment = Readonly<Record<string, string | undefined>>;

/** Variables that only `watch` reads. */
const WATCH_VARIABLES = ['ETCDCTL_WATCH_KEY', 'ETCDCTL_WATCH_RANGE_END'];

const CONFLICT =
  'conflicting environment variable is shadowed by corresponding command-line flag ' +
  '(either unset environment variable or disable flag))';

/**
 * Reports wrong variables: an unknown one causes a warning, one whose option was given too an error.
 * @throws CommandError
 */
export function checkEnvironment(
  environment: Environment,
  specs: readonly OptionSpec[],
  isGiven: (optionName: string) => boolean,
  writeLine: (
    level: 'warn' | 'fatal',
    message: string,
    fields: { readonly 'environment-variable': string },
  ) => void,
): void {
  const known = new Map(specs.map(({ name }) => [variableName(name), name]));
  for (const [variable, value] of Object.entries(environment)) {
    if (!variable.startsWith('ETCDCTL_') || value === undefined) continue;
    const option = known.get(variable);
    if (option !== undefined && isGiven(option)) {
      writeLine('fatal', CONFLICT, { 'environment-variable': variable });
      throw new CommandError(EXIT.error, '');
    }
    if (option === undefined && !WATCH_VARIABLES.includes(variable)) {
      const shown = {
        'environment-variable': `${variable}=${mayBeSecret(variable) ? '***' : value}`,
      };
      writeLine('warn', 'unrecognized environment variable', shown);
    }
  }
}
