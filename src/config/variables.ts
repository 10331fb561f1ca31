/** A member's settings as variables, from which `member add` writes those of a new member. */
import { formatDuration } from '../base/go/duration.js';
import type { MemberVariables } from './config.js';
import { type Environment, isKey, variableName } from './environment.js';
import { FLAG_NAMES, FLAG_TABLE, type FlagName, type FlagValues } from './flags.js';

/** Flags that say how this member came into its cluster. A new member needs none of them. */
const OF_THE_START =
  /^(?:initial-(?:cluster$|cluster-state|restore|root)|discovery|new-addresses|force-new|config-file)/;

/** Where this member is. A new member's follow from these, so they are reported even at their defaults. */
const PLACES = /^(?:data|wal)-dir$|^listen-|advertise-.*-urls$/;

/** The other flags that describe one member. A flag that is not listed in this file is copied. */
const OWN: ReadonlySet<FlagName> = new Set<FlagName>([
  'name',
  'leader-priority',
  'learner-reads',
  'distributed-tracing-instance-id',
  // This flag numbers the members of the original --initial-cluster, which a new member does not
  // get.
  'cluster-size',
  'unsafe-no-fsync',
]);

const OF_S3 = /^(?:AWS_\w+|(?:HTTPS?|ALL|NO)_PROXY)$/i;
const S3_WITHOUT_SECRET =
  /^AWS_(?:(?:DEFAULT_)?REGION|ENDPOINT_URL(?:_S3)?|S3_ADDRESSING_STYLE|CA_BUNDLE)$/;
/** A URL with a user or a query may hold a password. */
const MAY_HAVE_PASSWORD = /:\/\/.*[@?]/s;

export function memberVariables(values: FlagValues, environment: Environment): MemberVariables {
  const shared: Record<string, string> = {};
  const withheld: string[] = [];
  const own: Record<string, string> = {};
  const add = (variable: string, text: string, isShared: boolean): void => {
    // An empty value cannot be passed on, because an empty variable counts as not set.
    if (isShared && text !== '' && !MAY_HAVE_PASSWORD.test(text)) shared[variable] = text;
    else withheld.push(variable);
  };
  for (const name of FLAG_NAMES) {
    const text = textOf(name, values[name]);
    const variable = variableName(name);
    const isPlace = PLACES.test(name);
    if (isPlace && !MAY_HAVE_PASSWORD.test(text)) own[variable] = text;
    if (text === textOf(name, FLAG_TABLE[name].defaultValue)) continue;
    // Without a backup, the key was only for the restore.
    const isOfStart =
      OF_THE_START.test(name) ||
      (name === 'backup-encryption-key-file' && values['backup-url'] === '');
    if (isOfStart || OWN.has(name)) own[variable] = '';
    if (!isOfStart) add(variable, text, !isPlace && !OWN.has(name) && !isKey(name, text));
  }
  if ([values['backup-url'], values['witness-url']].some((url) => /^s3:/i.test(url))) {
    for (const [variable, text] of Object.entries(environment)) {
      if (text && OF_S3.test(variable)) add(variable, text, S3_WITHOUT_SECRET.test(variable));
    }
  }
  return Object.freeze({
    shared: Object.freeze(shared),
    withheld: Object.freeze(withheld),
    own: Object.freeze(own),
  });
}

/** The text from which the flag gets this value. */
function textOf(name: FlagName, value: FlagValues[FlagName]): string {
  if (typeof value === 'number') {
    if (FLAG_TABLE[name].kind === 'duration') return formatDuration(value);
    // Go's largest integers are rounded up as JavaScript numbers, and the flag would reject the
    // result.
    return String(Math.min(value, Number.MAX_SAFE_INTEGER));
  }
  if (typeof value !== 'object') return String(value);
  if (Array.isArray(value)) return value.join();
  if ('spellings' in value) return String(value.spellings);
  return Object.entries(value)
    .map((gate) => gate.join('='))
    .join();
}
