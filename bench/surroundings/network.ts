import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import type { Cleanup } from '../../test/support/cleanup.js';
import { runCommand } from '../../test/support/command.js';
import type { Program } from '../../test/support/programs.js';
import { NativeProgram, runTool } from './native-program.js';

const DEVICE = 'delay';
const ROUTING_TABLE = 100;
const KERNEL_SETTINGS = {
  // Packets from and to 127.0.0.1 may pass the device.
  'conf/all/route_localnet': 1,
  'conf/all/accept_local': 1,
  'conf/all/rp_filter': 0,
  [`conf/${DEVICE}/rp_filter`]: 0,
  // All members have one address, so one server's connections would inherit from another's.
  tcp_no_metrics_save: 1,
};

function ip(line: string): void {
  runTool('ip', ...line.split(' '));
}

async function ipBatch(lines: readonly string[]): Promise<void> {
  const stdin = `${lines.join('\n')}\n`;
  const { exitCode, stderr } = await runCommand('ip', ['-batch', '-'], { stdin });
  assert.equal(exitCode, 0, stderr);
}

/**
 * Until `cleanup` ends, drops all packets from the sockets that a process has now, also those that the kernel sends after its end.
 * Use it only within `runIsolated`, and without a {@link DelayedNetwork}.
 */
export async function dropPacketsFrom(cleanup: Cleanup, pid: number): Promise<void> {
  const { stdout } = await runCommand('ss', ['--tcp', '--all', '--numeric', '--processes']);
  const sockets = stdout.split('\n').filter((line) => line.includes(`pid=${pid},`));
  assert.ok(sockets.length > 0, `ss shows no socket of process ${pid}`);
  // The kernel gives one local port to connections of several processes, if their peers differ.
  const selectors = sockets.map((line) => {
    const [, local, peer] = /:(\d+) +\S+:(\d+|\*) /.exec(line) ?? assert.fail(line);
    return peer === '*' ? `sport ${local}` : `sport ${local} dport ${peer}`;
  });
  const drops = [...new Set(selectors)].map((selector) => `priority 1 ${selector} blackhole`);
  // The rule for local addresses has to come after ours.
  const rules = ['priority 2 lookup local', ...drops];
  await ipBatch([...rules.map((rule) => `rule add ${rule}`), 'rule delete priority 0']);
  cleanup.after(() =>
    ipBatch(['rule add priority 0 lookup local', ...rules.map((rule) => `rule delete ${rule}`)]),
  );
}

/** A member on loopback, where all have one address. Its group tells which connections it has dialed. */
export interface LinkEnd {
  readonly groupId: number;
  readonly peerPort: number;
}

/** The program, run with this group id. */
export function inGroup({ command, leadingArguments, label }: Program, groupId: number): Program {
  const flags = [`--regid=${groupId}`, '--keep-groups', '--pdeathsig=keep'];
  return { command: 'setpriv', leadingArguments: [...flags, command, ...leadingArguments], label };
}

/**
 * Until `cleanup` ends, silently drops the packets of more than `passingBytes` between a member and each of `others`, in both
 * directions and also on open connections. Use it only within `runIsolated`.
 */
export async function dropBetween(
  cleanup: Cleanup,
  one: LinkEnd,
  others: readonly LinkEnd[],
  passingBytes = 0,
): Promise<void> {
  const mark = (from: LinkEnd, to: LinkEnd): string =>
    `add rule ip links out meta skgid ${from.groupId} tcp dport ${to.peerPort} ct mark set 1`;
  await nft([
    'add table ip links',
    'add chain ip links out { type filter hook output priority 0; }',
    ...others.flatMap((other) => [mark(one, other), mark(other, one)]),
    // A drop on the way out would be reported to the sender's TCP.
    'add chain ip links in { type filter hook input priority 0; }',
    `add rule ip links in ct mark 1 meta length > ${passingBytes} drop`,
  ]);
  cleanup.after(() => nft(['delete table ip links']));
}

async function nft(lines: readonly string[]): Promise<void> {
  const { exitCode, stderr } = await runCommand('nft', [lines.join('; ')]);
  assert.equal(exitCode, 0, stderr);
}

/** Routes chosen packets of the loopback network through `delay.c`. Use it only within `runIsolated`. */
export class DelayedNetwork {
  readonly #program: NativeProgram;
  readonly #ports = new Set<number>();

  private constructor(program: NativeProgram) {
    this.#program = program;
  }

  /** At first it carries only `ping`. */
  static async start(): Promise<DelayedNetwork> {
    const network = new DelayedNetwork(await NativeProgram.start('delay', [DEVICE]));
    for (const [name, value] of Object.entries(KERNEL_SETTINGS)) {
      writeFileSync(`/proc/sys/net/ipv4/${name}`, String(value));
    }
    ip(`link set ${DEVICE} mtu 9000 txqueuelen 10000 up`);
    // CUBIC is Linux's default, but not every machine's.
    ip(`route add 127.0.0.0/8 dev ${DEVICE} src 127.0.0.1 table ${ROUTING_TABLE} congctl cubic`);
    // The rule for local addresses has to come after ours.
    ip('rule add priority 2 lookup local');
    ip('rule delete priority 0');
    network.#changeRule('add', 'ipproto icmp');
    return network;
  }

  setRoundTrip(roundTripMs: number): void {
    this.#program.set(roundTripMs * 1000);
  }

  /** Delays the connections to a port, in both directions. */
  carryPort(port: number): void {
    if (this.#ports.has(port)) return;
    this.#ports.add(port);
    this.#changeRule('add', `dport ${port}`);
    this.#changeRule('add', `sport ${port}`);
  }

  /** Undoes `carryPort`, since later servers get the same ports again. */
  releasePorts(): void {
    for (const port of this.#ports) {
      this.#changeRule('delete', `dport ${port}`);
      this.#changeRule('delete', `sport ${port}`);
    }
    this.#ports.clear();
  }

  carryEverything(): void {
    this.#changeRule('add', 'to 127.0.0.0/8');
  }

  #changeRule(action: 'add' | 'delete', selector: string): void {
    // `iif lo` matches what a process sends, but not what the device returns.
    ip(`rule ${action} priority 1 iif lo ${selector} lookup ${ROUTING_TABLE}`);
  }
}
