/** A machine made of namespaces, whose first process is a real systemd. */
import { randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cleanup } from '../../support/cleanup.js';
import { type CommandResult, RunningCommand, runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { repositoryRoot } from '../../support/repository.js';
import { waitUntil } from '../../support/wait.js';
import { IMAGE_PATH } from '../image/build.js';
import { run } from '../image/host.js';
import { removeCgroup } from '../kubeadm/cgroups.js';

const NAMESPACES = ['--mount', '--net', '--pid', '--uts', '--ipc', '--cgroup'];
const CLEAN_ENVIRONMENT = ['env', '-i', `PATH=${IMAGE_PATH}`, 'HOME=/root'];
/** Enough for npm to install the package on a busy machine. */
const COMMAND_TIMEOUT_S = 900;

/** The directory of this process's cgroup in the hierarchy of cgroup v2, if that is mounted. */
export function ownCgroup(): string | undefined {
  const [, mountPoint] = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8')) ?? [];
  const [, path = ''] = /^0::(.*)/m.exec(readFileSync('/proc/self/cgroup', 'utf8')) ?? [];
  return mountPoint === undefined ? undefined : join(mountPoint, path);
}

/** It has its own files, processes, network and cgroup (`init.sh`). No packet leaves. */
export class Machine {
  readonly name: string;
  readonly #initArguments: readonly string[];
  readonly #cgroup = join(ownCgroup() ?? '', `kvorum-machine-${randomUUID()}`);
  #process: RunningCommand | undefined;

  /** It is off until {@link boot}, and is removed when `cleanup` ends. */
  constructor(cleanup: Cleanup, root: string, name: string) {
    this.name = name;
    this.#initArguments = [root, temporaryDirectory(cleanup), name];
    cleanup.after(() => this.cutPower());
  }

  /** Returns as soon as systemd answers. */
  async boot(): Promise<void> {
    mkdirSync(this.#cgroup);
    this.#process = new RunningCommand('sh', [
      '-c',
      'echo $$ > "$0/cgroup.procs" && exec "$@"',
      this.#cgroup,
      ...CLEAN_ENVIRONMENT,
      'unshare',
      ...NAMESPACES,
      '--fork',
      '--kill-child',
      join(repositoryRoot, 'test', 'suites', 'systemd', 'init.sh'),
      ...this.#initArguments,
    ]);
    await this.#process.waitForOutput('the machine is up');
    await this.until('systemctl is-active basic.target');
  }

  async shutDown(): Promise<void> {
    run('bash', ['-c', `kill -RTMIN+4 ${this.#firstPid()}`]);
    await this.#process?.end();
    await this.cutPower();
  }

  async cutPower(): Promise<void> {
    if (this.#process === undefined) return;
    this.#process.signal('SIGKILL');
    this.#process = undefined;
    await removeCgroup(this.#cgroup);
  }

  /** Gives it the bridge `lan` with its address, at each boot. */
  async setAddress(address: string): Promise<void> {
    await this.run(`cat > /etc/systemd/system/lan.service <<END
      [Unit]
      Before=network-online.target
      [Service]
      Type=oneshot
      RemainAfterExit=true
      ExecStart=ip link add lan up type bridge
      ExecStart=ip address add ${address}/24 dev lan
      [Install]
      WantedBy=network-online.target\nEND
      systemctl enable --now lan`);
  }

  /** Lays a cable between the bridges of two machines. It lasts until one of them is off. */
  async connect(other: Machine): Promise<void> {
    const name = `cable${other.#firstPid()}`;
    const end = (machine: Machine) => ['name', name, 'netns', machine.#firstPid()];
    const add = ['ip', 'link', 'add', ...end(this), 'type', 'veth', 'peer', ...end(other)];
    run('unshare', ['--net', ...add]);
    for (const each of [this, other]) {
      await each.run(`systemctl start lan; ip link set ${name} master lan up`);
    }
  }

  /** Runs a script of bash as the machine's root, in /root. */
  attempt(script: string): Promise<CommandResult> {
    const enter = [`--target=${this.#firstPid()}`, ...NAMESPACES, ...CLEAN_ENVIRONMENT];
    const shell = ['timeout', `${COMMAND_TIMEOUT_S}`, 'bash', '-ec', `cd\n${script}`];
    // A shutdown stops the script, and nsenter with it. Then only a kill from here ends it.
    return runCommand('nsenter', [...enter, ...shell], {
      timeoutMs: (COMMAND_TIMEOUT_S + 5) * 1000,
    });
  }

  /**
   * Like {@link attempt}; returns the standard output, trimmed.
   * @throws Error with the output and the end of the journal if it fails
   */
  async run(script: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.attempt(script);
    if (exitCode !== 0) throw await this.#failure(`${script} failed:\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Waits until a script succeeds. */
  async until(script: string): Promise<void> {
    try {
      await waitUntil(script, async () => (await this.attempt(script)).exitCode === 0);
    } catch (error) {
      throw await this.#failure(String(error));
    }
  }

  async #failure(what: string): Promise<Error> {
    const { stdout } = await this.attempt('journalctl -n 15 -o cat | cut -c -600');
    return new Error(`${what}\nThe journal ends with:\n${stdout}`);
  }

  #firstPid(): string {
    const pid = this.#process?.pid;
    return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
  }
}
