import { parseArgs } from 'node:util';
import { type Benchmark, FLAGS, type Options, optionsOf } from './command-line.js';
import { ROWS } from './rows/index.js';
import type { Row } from './rows/row.js';

const LOOPBACK: Benchmark<Row> = {
  name: 'loopback',
  command: 'npm run bench --',
  help: `Compares kvorum with etcd on loopback and this machine's disk. A row is chosen by its name, several by the
beginning of theirs; without any, all are run.

  --node <path>             kvorum on this Node.js; several times for a column for each
  --cpu-prof                profile each build of kvorum on the named rows instead; in a cluster, the loaded member
  --core                    profile kvorum's handlers without the transport, in this process`,
  takes: 'rows',
  rows: ROWS,
  defaults: { rounds: 5, seconds: 4, warmupMs: 1500 },
};

export interface LoopbackOptions extends Options<Row> {
  readonly nodes: readonly string[];
  readonly cpuProfile: boolean;
  readonly core: boolean;
}

/** The command line of `npm run bench`. @throws with a message for the user. */
export function readCommandLine(args: readonly string[]): LoopbackOptions {
  const parsed = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      ...FLAGS,
      node: { type: 'string', multiple: true },
      'cpu-prof': { type: 'boolean', default: false },
      core: { type: 'boolean', default: false },
    },
  });
  const { node: nodes = [], 'cpu-prof': cpuProfile, core } = parsed.values;
  if (cpuProfile && parsed.positionals.length === 0) throw new Error('--cpu-prof needs a row');
  return { ...optionsOf(LOOPBACK, parsed), nodes, cpuProfile, core };
}
