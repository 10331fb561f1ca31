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
/** No command is longer; the rest of a line is dropped. */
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
      const lacksDirectory = (error as NodeJS.ErrnoException).syscall === 'mkdtemp';
      const advice = lacksDirectory ? '. Choose another directory with the variable TMPDIR' : '';
      throw new CommandError(EXIT.error, `the demo cannot start: ${errorText(error)}${advice}`);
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

const COMMAND = /^(stop|start)\s+(?:member)?\s*([1-9])$/i;

/** The cluster of `kvorum demo`: it runs the user's commands, and reports what happens to it. */
class DemoCluster {
  readonly #cluster: ThreadedCluster;
  readonly #say: (line: string) => void;
  readonly #states = new Map<ThreadedMember, 'running' | 'stopping' | 'stopped' | 'starting'>();
  /** The leader that was last reported to the user. */
  #leader: ThreadedMember | undefined;

  constructor(cluster: ThreadedCluster, leader: ThreadedMember, say: (line: string) => void) {
    this.#cluster = cluster;
    this.#leader = leader;
    this.#say = say;
    for (const member of cluster.members) this.#states.set(member, 'running');
  }

  /**
   * Runs a typed line. Do not wait for it: a start ends only when a majority runs, which may need
   * another line.
   */
  async follow(line: string): Promise<void> {
    if (line.trim() === '') return;
    const [, verb = '', number] = COMMAND.exec(line.trim()) ?? [];
    const member = this.#cluster.members[Number(number) - 1];
    if (member === undefined) {
      this.#say('Type "stop 1" or "start 1" (or 2, or 3). Ctrl-C ends the demo.');
      return;
    }
    const state = this.#states.get(member);
    const isStop = verb.toLowerCase() === 'stop';
    if (isStop && (state === 'running' || state === 'starting')) await this.#stop(member);
    else if (!isStop && state === 'stopped') await this.#start(member);
    else this.#say(`${member.name} is ${state}.`);
  }

  /** Reports a change of the leader, and members that have ended by themselves. */
  async report(): Promise<void> {
    for (const [member, state] of this.#states) {
      if (state === 'running' && !member.isServing) this.#setStopped(member, 'has failed');
    }
    const leader = await this.#cluster.currentLeader();
    if (leader === this.#leader) return;
    const up = [...this.#states.values()].filter((state) => state === 'running').length;
    // With a majority, the election is over in a moment.
    if (leader === undefined && up > this.#states.size / 2) return;
    this.#leader = leader;
    if (leader !== undefined) this.#say(`${leader.name} is the leader now.`);
    else this.#say('There is no leader: the cluster needs two running members to serve.');
  }

  async #stop(member: ThreadedMember): Promise<void> {
    this.#states.set(member, 'stopping');
    await member.stop();
    this.#setStopped(member, 'has stopped');
  }

  async #start(member: ThreadedMember): Promise<void> {
    this.#states.set(member, 'starting');
    this.#say(`${member.name} is starting.`);
    const failure = await member.restart().then(() => undefined, errorText);
    // It was stopped meanwhile.
    if (this.#states.get(member) !== 'starting') return;
    if (failure !== undefined) return this.#setStopped(member, `cannot start (${failure})`);
    this.#states.set(member, 'running');
    this.#say(`${member.name} is back.`);
  }

  #setStopped(member: ThreadedMember, event: string): void {
    this.#states.set(member, 'stopped');
    const number = this.#cluster.members.indexOf(member) + 1;
    this.#say(`${member.name} ${event}. To start it again, type: start ${number}`);
  }
}
