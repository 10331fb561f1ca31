/** The public surface of a built package, one item a line, as its users can find it out. */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Command, type CommandEntry, commandsOf } from '../../src/cli/framework/command.js';
import { localProgram } from '../../src/cli/kvorum-commands.js';
import type { Cleanup } from '../support/cleanup.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { GrpcClient, GrpcError } from '../support/grpc.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { programAt } from '../support/programs.js';
import { testDataPath } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { columnLines } from './columns.js';
import { listExports } from './exports.js';
import { packageRoot } from './project.js';

export const SURFACE_FILE = testDataPath('promises', 'surface.txt');

export function promisedSurface(): string[] {
  return readFileSync(SURFACE_FILE, 'utf8')
    .split('\n')
    .filter((line) => line !== '');
}

export async function currentSurface(cleanup: Cleanup): Promise<string[]> {
  const serverFlags = await listServerFlags();
  const lines = [
    ...listExports(cleanup),
    ...serverFlags,
    ...(await listCommands()),
    ...(await listAbbreviations()),
    ...(await listServed(cleanup, serverFlags)),
  ];
  return [...new Set(lines)].sort();
}

export const matches = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, found = '']) => found);

/** What a command line prints; undefined if it fails. */
export async function outputOf(line: string): Promise<string | undefined> {
  const [program = '', ...args] = line.split(' ');
  const path = join(packageRoot, 'bin', program);
  if (!existsSync(path)) return undefined;
  const { exitCode, stdout, stderr } = await runCommand(path, args);
  return exitCode === 0 ? stdout + stderr : undefined;
}

/** The exports of a module of dist/src; none if the package does not have it. */
async function internal(path: string) {
  const file = join(packageRoot, 'dist', 'src', path);
  return existsSync(file) ? await import(pathToFileURL(file).href) : {};
}

async function listServerFlags(): Promise<string[]> {
  const help = (await outputOf('etcd --help')) ?? '';
  // The help leaves out the names of older releases.
  const { LEGACY_NAMES } = await internal('config/legacy-flags.js');
  const flags = [...matches(help, /^ {2}--([\w.-]+)/gm), ...LEGACY_NAMES];
  return [
    ...flags.map((name) => `flag etcd --${name}`),
    ...matches(help, /^ +(\w+)=true\|false/gm).map((name) => `feature-gate ${name}`),
  ];
}

export const flagsIn = (help: string, command: string): string[] =>
  [...help.matchAll(/^ {2}(?:(-\w), | {4})(--[\w-]+)/gm)]
    .flatMap(([, short, long]) => [short, long])
    .filter((flag) => flag !== undefined && flag !== '-h' && flag !== '--help')
    .map((flag) => `flag ${command} ${flag}`);

export interface HelpPage {
  readonly command: string;
  /** Without the flags that all commands have. */
  readonly help: string;
}

/** The help of a command, and of the commands that it lists. */
async function helpPagesOf(command: string): Promise<HelpPage[]> {
  const help = await outputOf(`${command} --help`);
  if (help === undefined || !help.includes(`${command} `)) return [];
  const pages = [{ command, help: help.split('Global Flags:')[0] ?? '' }];
  for (const section of matches(help, /^[\w -]*commands:?\n((?: {2}.*\n)+)/gim)) {
    for (const word of matches(section, /^ {2}([a-z][\w-]*)/gm)) {
      if (word !== 'help') pages.push(...(await helpPagesOf(`${command} ${word}`)));
    }
  }
  return pages;
}

let knownPages: Promise<HelpPage[]> | undefined;

export function helpPages(): Promise<HelpPage[]> {
  knownPages ??= readHelpPages();
  return knownPages;
}

async function readHelpPages(): Promise<HelpPage[]> {
  const pages: HelpPage[] = [];
  // `kvorum` hands all other commands to these programs.
  const local = Object.keys(commandsOf(localProgram()));
  const own = ['call', 'status', 'undo', 'export', 'import', ...local].map(
    (word) => `kvorum ${word}`,
  );
  for (const command of ['etcdctl', 'etcdutl', 'etcd gateway', 'etcd grpc-proxy', ...own]) {
    pages.push(...(await helpPagesOf(command)));
  }
  return pages;
}

async function listCommands(): Promise<string[]> {
  const lines = flagsIn((await outputOf('etcdctl options')) ?? '', 'etcdctl');
  for (const { command, help } of await helpPages()) {
    lines.push(`command ${command}`, ...flagsIn(help, command));
  }
  const { bin } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8'));
  return [...lines, ...Object.keys(bin).map((name) => `program ${name}`)];
}

/** Each beginning of a word that selects a command. A new command must not take one away. */
async function listAbbreviations(): Promise<string[]> {
  const { commandsOf, resolveName } = await internal('cli/framework/command.js');
  if (commandsOf === undefined) return [];
  const lines: string[] = [];
  const visit = async (
    path: string,
    commands: Readonly<Record<string, CommandEntry<unknown> | Command<unknown>>>,
  ): Promise<void> => {
    for (const [name, entry] of Object.entries(commands)) {
      for (let word = name.slice(0, -1); word !== ''; word = word.slice(0, -1)) {
        if (resolveName(commands, word) === name)
          lines.push(`abbreviation ${path} ${word} = ${name}`);
      }
      // The groups of kvorum are those of etcdctl.
      const loaded = 'load' in entry && path !== 'kvorum' ? await entry.load() : entry;
      if ('commands' in loaded) await visit(`${path} ${name}`, loaded.commands);
    }
  };
  const { ETCDCTL, KVORUM } = await internal('cli/etcdctl/registry.js');
  const { ETCDUTL } = await internal('cli/etcdutl/registry.js');
  for (const program of [ETCDCTL, ETCDUTL, KVORUM]) await visit(program.name, commandsOf(program));
  await visit('etcd gateway', (await internal('cli/proxy/gateway.js')).gatewayCommands.commands);
  await visit(
    'etcd grpc-proxy',
    (await internal('cli/proxy/grpc-proxy.js')).grpcProxyCommands.commands,
  );
  return lines;
}

/** The texts of the files below a directory of the package whose names end so. */
export function textsIn(directory: string, ending: string): string[] {
  const path = join(packageRoot, directory);
  if (!existsSync(path)) return [];
  return readdirSync(path, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(ending))
    .map((name) => readFileSync(join(path, name), 'utf8'));
}

/** Routes, metrics and tables of a member that has everything switched on. */
async function listServed(cleanup: Cleanup, serverFlags: readonly string[]): Promise<string[]> {
  const [pagePort] = await freePorts(1);
  const pageUrl = `http://127.0.0.1:${pagePort}`;
  const backupUrl = pathToFileURL(temporaryDirectory(cleanup)).href;
  const flags = [
    '--metrics=extensive',
    '--enable-pprof',
    `--listen-ui-urls=${pageUrl}`,
    `--backup-url=${backupUrl}`,
    `--witness-url=${pathToFileURL(temporaryDirectory(cleanup))}`,
  ].filter((flag) => serverFlags.includes(`flag etcd ${flag.split('=')[0]}`));
  const program = programAt(join(packageRoot, 'bin', 'etcd'));
  const member = await startMember(cleanup, { program, flags });
  const get = async (path: string) => (await fetch(member.clientUrl + path)).text();
  const metrics = [...(await get('/metrics')).matchAll(/^# TYPE (\S+) (\w+)/gm)]
    // These are prom-client's, and depend on the version of Node.js.
    .filter(([, name]) => !name?.startsWith('nodejs_'))
    .map(([, name, type]) => `metric ${name} ${type}`);
  const paths = await possiblePaths(get);
  const hasPage = flags.some((flag) => flag.includes(pageUrl));
  const routes = [
    ...(await answeredPaths('client', member.clientUrl, paths)),
    ...(await answeredPaths('peer', member.peerUrl, paths)),
    ...(hasPage ? await answeredPaths('page', pageUrl, ['/', '/ui', '/metrics']) : []),
  ];
  const methods = await answeredMethods(cleanup, member.clientAddress);
  return [...metrics, ...routes, ...methods, ...(await listColumns(member.clientUrl, backupUrl))];
}

async function listColumns(clientUrl: string, backupUrl: string): Promise<string[]> {
  const endpoint = `--endpoints=${clientUrl}`;
  const commands = {
    'kvorum status': endpoint,
    'etcdctl usage': endpoint,
    'etcdutl backup list': backupUrl,
  };
  const offered = (await helpPages()).map(({ command }) => command);
  const lines: string[] = [];
  for (const [name, argument] of Object.entries(commands)) {
    if (!offered.includes(name)) continue;
    for (const command of [name, `${name} -w table`]) {
      let output: string | undefined;
      // The first backup takes a moment.
      await waitUntil(command, async () => {
        output = await outputOf(`${command} ${argument}`);
        return output !== undefined;
      });
      lines.push(...columnLines(command, output ?? ''));
    }
  }
  return lines;
}

/** Whatever may be a route: the member's answers decide. */
async function possiblePaths(get: (path: string) => Promise<string>): Promise<string[]> {
  const sources = ['http', 'peer'].flatMap((name) => textsIn(`dist/src/${name}`, '.js'));
  const paths = matches(sources.join('\n'), /'(\/[a-z][\w/-]*)'/g);
  const { GATEWAY_ROUTES = {} } = await internal('http/gateway/routes.js');
  for (const route of Object.keys(GATEWAY_ROUTES)) paths.push(`/v3/${route}`);
  for (const probe of ['/livez', '/readyz']) {
    const checks = matches(await get(`${probe}?verbose&include=disk`), /^\[[+-]\](\w+)/gm);
    paths.push(probe, ...checks.map((name) => `${probe}/${name}`));
  }
  paths.push('/v3beta/kv/range', '/debug/pprof/', '/debug/pprof/heap', '/debug/pprof/allocs');
  const promised = matches(promisedSurface().join('\n'), /^route (?:client|peer) (.*)/gm);
  return [...new Set([...paths, ...promised])];
}

async function answeredPaths(port: string, url: string, paths: readonly string[]) {
  const lines: string[] = [];
  for (const path of paths) {
    const response = await fetch(url + path, { redirect: 'manual' });
    await response.body?.cancel();
    const isKnown =
      response.status !== 404 &&
      (port === 'page' || response.status < 300 || response.status >= 400);
    if (isKnown) lines.push(`route ${port} ${path}`);
  }
  return lines;
}

const UNIMPLEMENTED = 12;
/** No message begins so: a method refuses it without doing anything. */
const MALFORMED = Buffer.from([0xff]);

/** The methods of proto/ that the member serves. */
async function answeredMethods(cleanup: Cleanup, address: string): Promise<string[]> {
  const client = new GrpcClient(address);
  cleanup.after(() => client.close());
  const lines: string[] = [];
  for (const text of textsIn('proto', '.proto')) {
    const [name] = matches(text, /^package ([\w.]+);/gm);
    for (const [, service, body = ''] of text.matchAll(/^service (\w+) \{([\s\S]*?)^\}/gm)) {
      for (const method of matches(body, /^\s*rpc (\w+)/gm)) {
        const path = `/${name}.${service}/${method}`;
        const answer = await client.unary(path, MALFORMED).catch((error: unknown) => error);
        const isMissing = answer instanceof GrpcError && answer.code === UNIMPLEMENTED;
        if (!isMissing) lines.push(`route grpc ${path}`);
      }
    }
  }
  return lines;
}
