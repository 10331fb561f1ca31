import { execFileSync } from 'node:child_process';
import { cpSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import {
  etcdVersion,
  findOnPath,
  type Program,
  programAt,
  serverUnderTest,
} from '../test/support/programs.js';
import { repositoryRoot } from '../test/support/repository.js';
import { benchDirectory } from './directories.js';

/** What the programs are bundled from, and what they need to run. */
const COPIED = ['package.json', 'bin', 'scripts', 'proto', 'dist'];

export type ContenderName = 'etcd' | 'kvorum';

/** One of the servers that are compared. */
export interface Contender {
  readonly name: ContenderName;
  /** Of its column, such as `etcd 3.7.1`. Only this build is `kvorum`. */
  readonly title: string;
  readonly program: Program;
}

export interface ContenderChoice {
  /** Each has an `etcd`. If there are any, they are all contenders. */
  readonly directories: readonly string[];
  /** Leave etcd out. */
  readonly alone: boolean;
  /** The `bin/etcd` of other builds, as `path` or `title=path`. */
  readonly builds: readonly string[];
}

/** etcd, other builds, and then this one: on each of `nodes`, or else on the Node.js that runs the benchmark. */
export function contendersOf(
  { directories, alone, builds }: ContenderChoice,
  nodes: readonly string[] = [],
): Contender[] {
  if (directories.length > 0) return directories.map((path) => serverAt(join(path, 'etcd'), path));
  const etcd = alone ? undefined : etcdContender();
  if (etcd === undefined && !alone) console.error('no etcd on PATH, and no KVORUM_BENCH_ETCD');
  return [
    ...(etcd === undefined ? [] : [etcd]),
    ...builds.map(otherBuild),
    ...(nodes.length > 0 ? nodes.map(kvorumOn) : [kvorumContender()]),
  ];
}

/** The server at `path`; undefined if none is named, and there is no etcd on the PATH. */
export function etcdContender(
  path = process.env.KVORUM_BENCH_ETCD ?? findOnPath('etcd'),
): Contender | undefined {
  return path === undefined ? undefined : serverAt(path, path);
}

/** This repository's bin/etcd, or KVORUM_SERVER. */
export function kvorumContender(): Contender {
  return { name: 'kvorum', title: 'kvorum', program: serverUnderTest() };
}

/** etcd does not get kvorum's flags. */
export function flagsFor({ name }: Contender, kvorumFlags: readonly string[]): readonly string[] {
  return name === 'kvorum' ? kvorumFlags : [];
}

/** A real etcd is titled by its version, and another build of kvorum by `title`. */
function serverAt(path: string, title: string): Contender {
  if (resolve(path) === join(repositoryRoot, 'bin', 'etcd')) return kvorumContender();
  const program = programAt(resolve(path));
  if (program.command === process.execPath) return { name: 'kvorum', title, program };
  return { name: 'etcd', title: `etcd ${etcdVersion(program)}`, program };
}

export function otherBuild(argument: string): Contender {
  const [, title = argument, path = argument] = /^([^=/]+)=(.+)$/.exec(argument) ?? [];
  return { name: 'kvorum', title, program: programAt(resolve(path)) };
}

/** A copy of this build for another Node.js, which would refuse the code that this one has compiled. */
function kvorumOn(node: string): Contender {
  const directory = benchDirectory();
  for (const name of COPIED) {
    cpSync(join(repositoryRoot, name), join(directory, name), { recursive: true });
  }
  symlinkSync(join(repositoryRoot, 'node_modules'), join(directory, 'node_modules'));
  for (const step of ['bundle-programs.mjs', 'warm-client.mjs', 'warm-server.mjs']) {
    execFileSync(node, [join(directory, 'scripts', step)], { stdio: 'inherit' });
  }
  const title = `Node ${execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()}`;
  const leadingArguments = [join(directory, 'bin', 'etcd')];
  return { name: 'kvorum', title, program: { command: node, leadingArguments, label: title } };
}
