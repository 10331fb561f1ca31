import { describeGates } from './feature-gates.js';
import { FLAG_TABLE, type FlagName, SECTIONS } from './flags.js';

/** Printed on stderr by --help and after an invalid command line. */
export const USAGE = `Usage:

  etcd [flags]
    Run a member.

  etcd --version
    Print the version.

  etcd -h | --help
    Print all flags.

  etcd --config-file <file>
    Run a member with the settings of a YAML or JSON file. Its keys are the names of the flags, and
    durations are in nanoseconds. Other flags and ETCD_* variables are then ignored.

  etcd gateway start [flags]
    Forward TCP connections to the members of a cluster.

  etcd grpc-proxy start [flags]
    Serve gRPC calls as a proxy for a cluster.

Each flag can also be set as an environment variable: --data-dir as ETCD_DATA_DIR.
Sizes may have a unit: 8G is 8 * 10^9 bytes, 8Gi is 8 * 2^30.
`;

function describe(name: FlagName): string {
  const flag = FLAG_TABLE[name];
  const lines = [`  --${name} '${flag.defaultText}'`, `    ${flag.help}`];
  if (name === 'feature-gates') lines.push(...describeGates().map((gate) => `    ${gate}`));
  if (flag.notNeeded !== undefined) lines.push(`    (not needed: ${flag.notNeeded})`);
  return lines.join('\n');
}

/** The list of all flags by section, printed on stdout by --help. */
export function describeFlags(): string {
  const sections = SECTIONS.map(([title, names]) => `${title}:\n${names.map(describe).join('\n')}`);
  return `\n${sections.join('\n\n')}\n`;
}
