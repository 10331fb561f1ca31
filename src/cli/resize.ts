import { writeSync } from 'node:fs';
import { errorText } from '../base/errors.js';
import { MAX_CLUSTER_SIZE } from '../base/numbered-members.js';
import { type Environment, FLAG_NAMES, loadConfig, systemDependencies } from '../config/index.js';
import { writeOutput } from '../daemon/standard-output.js';
import { resize } from '../embed/resize.js';
import type { Command } from './framework/command.js';
import { textOption } from './framework/options.js';

const USAGE = `Usage: kvorum resize SIZE [flags of a member]

Prepares a cluster that runs with --cluster-size for another size, from 1 to ${MAX_CLUSTER_SIZE}. It removes the
members beyond that size, unless this would cost the quorum, and lets those within it join.
Afterwards, change --cluster-size for all members; running ones need no restart.

Of a member's flags, variables or configuration file, it uses --initial-cluster,
--initial-cluster-token, the present --cluster-size and the peer certificates.
`;

/** For completion. It takes the flags of a member, which `runResize` reads. */
export const RESIZE: Command<never> = {
  usage: 'resize SIZE',
  summary: 'Prepares a cluster for another --cluster-size',
  options: FLAG_NAMES.map((name) => textOption(name, '', '')),
  run: async () => {},
};

/**
 * The Helm chart's hook gets checksums of the pods' present and next template. They are variables,
 * because the chart may run an earlier image, which would refuse a new flag.
 */
function updateOf(environment: Environment): { advice: string } | undefined {
  const { KVORUM_NEXT_PODS: next, KVORUM_PRESENT_PODS: present } = environment;
  if (!next || next === present) return undefined;
  return {
    advice: `Wait until the pods are ready. To go on anyway, upgrade with \`--set ${environment.KVORUM_ALLOWING_VALUE}\`, or roll back with \`--no-hooks\``,
  };
}

/** `kvorum resize`; returns the exit code. */
export async function runResize(
  argv: readonly string[],
  environment: Environment,
): Promise<number> {
  const [word = '', ...flags] = argv;
  if (argv.some((argument) => /^--?h(?:elp)?$/.test(argument))) {
    writeOutput(USAGE);
    return 0;
  }
  const size = Number(word);
  try {
    const isSize = /^[1-9]$/.test(word) && size <= MAX_CLUSTER_SIZE;
    // These are the settings of a member that runs, although its data is elsewhere.
    const running = { ...systemDependencies, hasLog: () => true };
    const request = isSize ? await loadConfig(flags, environment, running) : undefined;
    if (request?.action !== 'start') {
      writeSync(2, USAGE);
      return 2;
    }
    const problems = await resize(request.config, size, updateOf(environment));
    if (problems.length === 0) writeOutput(`The cluster is prepared for --cluster-size=${size}\n`);
    else
      writeSync(2, `The size stays ${size}, but no member confirms it: ${problems.join('; ')}\n`);
    return 0;
  } catch (error) {
    writeSync(2, `Error: ${errorText(error)}\n`);
    return 1;
  }
}
