/**
 * `kvorum demo`. The members are threads of this process, so none can outlive it, and they listen on free ports, so
 * the demo never meets an etcd on this machine. Only SIGKILL leaves something: their temporary directory.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { errorText } from '../../base/errors.js';
import { ignoreSignals } from '../../daemon/signals.js';
import { startThreadedCluster, type ThreadedCluster } from '../../library/cluster.js';
import type { ThreadedMember } from '../../library/member/member.js';
import { FREE_URL } from '../../library/settings.js';
import { UsageError } from '../framework/arguments.js';
import type { Command } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import type { Terminal } from '../framework/terminal.js';
import { ownCommand } from '../own-command.js';
import { DemoCluster } from './demo-cluster.js';

/** As in production, not as in tests: the demo should show the real thing. */
const FLAGS = {
  'heartbeat-interval': 100,
  'election-timeout': 1000,
  'unsafe-no-fsync': false,
  'listen-ui-urls': FREE_URL,
};
const ENDING_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'];
/** How often to look for a new leader. */
const REPORT_INTERVAL_MS = 200;
/** After this time, the process ends even if a thread hangs. Its exit deletes the directory. */
const MAX_ENDING_MS = 10_000;
/** No order is longer; the rest of a line is dropped. */
const MAX_LINE_LENGTH = 100;

export const demo: Command<{ readonly terminal: Terminal }> = {
  usage: 'demo',
  summary: 'Runs three members with the web UI on this machine, until Ctrl-C',
  options: [],
  examples: '# While it runs, type "stop 1" or "start 1" to watch a fail-over.\nkvorum demo',
  async run({ terminal }, invocation) {
    if (invocation.arguments.length > 0) throw new UsageError('it takes no arguments');
    const ending = whenToEnd();
    const say = (text: string): void => {
      if (!ending.aborted) process.stdout.write(`${text}\n`);
    };
    say('Starting three members…');
    const cluster = await startThreadedCluster({ flags: FLAGS }).catch((error: unknown) => {
      throw new CommandError(EXIT.error, `the demo cannot start: ${errorText(error)}`);
    });
    try {
      const leader = await cluster.leader();
      say(introduction(cluster, leader, ownCommand(terminal.environment)));
      await runUntil(ending, new DemoCluster(cluster, leader, say));
    } finally {
      await cluster.stop();
    }
    process.stdout.write('\nThe demo has ended, and its data is deleted.\n');
  },
};

/** Aborts at a signal, or when nobody reads the output any more. */
function whenToEnd(): AbortSignal {
  const ending = new AbortController();
  const end = (): void => ending.abort();
  ignoreSignals();
  // Not `once`: npx passes Ctrl-C on, so it arrives twice.
  for (const signal of ENDING_SIGNALS) process.on(signal, end);
  process.stdout.on('error', end);
  ending.signal.addEventListener('abort', () => {
    void delay(MAX_ENDING_MS).then(() => process.exit(EXIT.error));
  });
  return ending.signal;
}

async function runUntil(ending: AbortSignal, cluster: DemoCluster): Promise<void> {
  let isReading = false;
  while (!ending.aborted) {
    if (!isReading && !isInBackground()) {
      isReading = true;
      onLines((line) => void cluster.follow(line));
    }
    await cluster.report();
    await delay(REPORT_INTERVAL_MS);
  }
}

/** The end of the input does not end the demo: a script or a container may give it none. */
function onLines(follow: (line: string) => void): void {
  let begun = '';
  process.stdin.on('error', () => {});
  process.stdin.setEncoding('utf8').on('data', (text: string) => {
    const lines = `${begun}${text}`.split('\n').map((line) => line.slice(0, MAX_LINE_LENGTH));
    begun = lines.pop() ?? '';
    for (const line of lines) follow(line);
  });
}

/** After `kvorum demo &`, reading from the terminal would suspend the process, and so all members. */
function isInBackground(): boolean {
  try {
    // The fields after the name, in proc_pid_stat(5).
    const [, , group, , , foreground] = readFileSync('/proc/self/stat', 'latin1')
      .replace(/^.*\) /s, '')
      .split(' ');
    return process.stdin.isTTY === true && foreground !== '-1' && foreground !== group;
  } catch {
    // Other systems have no such file.
    return false;
  }
}

function introduction(cluster: ThreadedCluster, leader: ThreadedMember, command: string): string {
  const { members, urls, directory } = cluster;
  const rows = members.map(
    (member) =>
      `  ${member.name}  ${member.url}  web UI: ${member.uiUrl}${member === leader ? '  (leader)' : ''}`,
  );
  const follower = members.find((member) => member !== leader);
  // Not --endpoints: the client refuses that flag in a shell that has the variable.
  const endpoints =
    process.platform === 'win32'
      ? `$env:ETCDCTL_ENDPOINTS='${urls.join()}'`
      : `export ETCDCTL_ENDPOINTS=${urls.join()}`;
  return `${rows.join('\n')}

Try this in a second terminal${command === 'kvorum' ? '' : ', in the same directory'}:
  ${endpoints}
  ${command} put greeting hello
  ${command} get greeting
  ${command} status

To watch a fail-over, open ${follower?.uiUrl} and stop the leader. Type here:
  stop ${members.indexOf(leader) + 1}
The other two elect a new leader, and the commands above keep working.

Ctrl-C ends the demo and deletes its data. Only kill -9 leaves ${directory} behind.`;
}
