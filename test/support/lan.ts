/** Machines and their switch are network namespaces, which need no root and end with the test. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import type { Cleanup } from './cleanup.js';
import { type CommandResult, RunningCommand, runCommand } from './command.js';

const OWN_NETWORK = ['--map-root-user', '--net', '--mount'];
const BRIDGE = 'ip link add lan type bridge';
const STAY = ['sh', '-c', 'ip link set lo up && echo up && exec cat'];

/** For the `skip` of a test. */
export const UNLESS_NAMESPACES =
  spawnSync('unshare', [...OWN_NETWORK, 'sh', '-c', BRIDGE]).status !== 0 &&
  'this user may not make network namespaces';

function launch(cleanup: Cleanup, command: string, words: readonly string[]): RunningCommand {
  const running = new RunningCommand(command, words);
  cleanup.after(() => running.signal('SIGKILL'));
  return running;
}

/** A machine with a network and mounts of its own. */
export class LanMachine {
  /** The arguments of `nsenter` that lead here. */
  readonly #entry: readonly string[];
  readonly #cleanup: Cleanup;

  private constructor(cleanup: Cleanup, { pid }: RunningCommand) {
    this.#cleanup = cleanup;
    this.#entry = [`--target=${pid}`, '--user', '--preserve-credentials', '--net', '--mount'];
  }

  /** The first machine, which is also the switch. */
  static async createSwitch(cleanup: Cleanup): Promise<LanMachine> {
    const holder = launch(cleanup, 'unshare', [...OWN_NETWORK, ...STAY]);
    await holder.waitForOutput('up');
    const machine = new LanMachine(cleanup, holder);
    await machine.run('sh', '-c', BRIDGE);
    return machine;
  }

  /** Another machine at this switch. */
  async addMachine(): Promise<LanMachine> {
    const holder = this.launch('unshare', '--net', '--mount', ...STAY);
    await holder.waitForOutput('up');
    const machine = new LanMachine(this.#cleanup, holder);
    const { pid } = holder;
    await this.run(
      'sh',
      '-c',
      `ip link add p${pid} up master lan type veth peer name lan netns ${pid}`,
    );
    return machine;
  }

  async setAddress(address: string): Promise<void> {
    const script = `ip addr flush dev lan; ip addr add ${address}/24 dev lan; ip link set lan up`;
    await this.run('sh', '-ec', script);
  }

  launch(...words: string[]): RunningCommand {
    return launch(this.#cleanup, 'nsenter', [...this.#entry, ...words]);
  }

  attempt(...words: string[]): Promise<CommandResult> {
    return runCommand('nsenter', [...this.#entry, ...words]);
  }

  /** The output of a command that must succeed. */
  async run(...words: string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.attempt(...words);
    assert.equal(exitCode, 0, `${words.at(-1)}\n${stdout}${stderr}`);
    return stdout;
  }
}
