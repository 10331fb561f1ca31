import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import type { Cleanup } from '../../test/support/cleanup.js';
import { runCommand } from '../../test/support/command.js';
import type { Program } from '../../test/support/programs.js';
import { NativeProgram, runTool } from './native-program.js';

const DEVICE = 'delay';
const ROUTING_TABLE = 100;
/** What waits before a slow link. Further packets are dropped. */
const QUEUE_BYTES = 30_000;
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
  await filterBetween(cleanup, one, others, 'in', [`meta length > ${passingBytes} drop`]);
}

/** Like {@link dropBetween}, for a random share of the packets. */
export async function loseBetween(
  cleanup: Cleanup,
  one: LinkEnd,
  others: readonly LinkEnd[],
  percent: number,
): Promise<void> {
  await filterBetween(cleanup, one, others, 'in', [`numgen random mod 100 < ${percent} drop`]);
}

/** Like {@link dropBetween}, but new connections are refused, and open ones work. */
export async function refuseBetween(
  cleanup: Cleanup,
  one: LinkEnd,
  others: readonly LinkEnd[],
): Promise<void> {
  const rule = 'tcp flags & (syn | ack) == syn reject with tcp reset';
  await filterBetween(cleanup, one, others, 'in', [rule]);
}

let queueCount = 0;

/** Like {@link dropBetween}, but all these links share one rate in each direction. Call {@link useEthernetPackets} first. */
export async function throttleBetween(
  cleanup: Cleanup,
  one: LinkEnd,
  others: readonly LinkEnd[],
  kilobitsPerSecond: number,
): Promise<void> {
  const tc = (line: string) => runTool('tc', ...line.split(' '));
  // Packets without a class pass unshaped.
  if (queueCount === 0) tc('qdisc add dev lo root handle 1: htb');
  const [inward, outward] = [`1:${++queueCount}`, `1:${++queueCount}`];
  for (const id of [inward, outward]) {
    tc(`class add dev lo parent 1: classid ${id} htb rate ${kilobitsPerSecond}kbit quantum 1514`);
    tc(`qdisc add dev lo parent ${id} bfifo limit ${QUEUE_BYTES}`);
  }
  await filterBetween(cleanup, one, others, 'out', [
    `meta priority set "${inward}"`,
    `meta skgid ${one.groupId} meta priority set "${outward}"`,
  ]);
}

/** Loopback would pass 64 KB as one packet, which is lost or queued as a whole. Use it only within `runIsolated`. */
export function useEthernetPackets(): void {
  ip('link set lo mtu 1500 gso_max_segs 1');
}

/** A connection's mark has one of its 32 bits for each filter that is in force. */
const usedBits = new Set<number>();

/**
 * Until `cleanup` ends, applies rules of nft to the packets between a member and each of `others`. Packets are dropped
 * on their way `in`, because a drop on the way `out` would be reported to the sender's TCP.
 */
async function filterBetween(
  cleanup: Cleanup,
  one: LinkEnd,
  others: readonly LinkEnd[],
  chain: 'in' | 'out',
  rules: readonly string[],
): Promise<void> {
  let bit = 1;
  while (usedBits.has(bit)) bit *= 2;
  usedBits.add(bit);
  const table = `ip links${bit}`;
  const mark = (from: LinkEnd, to: LinkEnd): string =>
    `add rule ${table} out meta skgid ${from.groupId} tcp dport ${to.peerPort} ct mark set ct mark | ${bit}`;
  await nft([
    `add table ${table}`,
    `add chain ${table} out { type filter hook output priority 0; }`,
    ...others.flatMap((other) => [mark(one, other), mark(other, one)]),
    `add chain ${table} in { type filter hook input priority 0; }`,
    ...rules.map((rule) => `add rule ${table} ${chain} ct mark & ${bit} != 0 ${rule}`),
  ]);
  cleanup.after(async () => {
    await nft([`delete table ${table}`]);
    usedBits.delete(bit);
  });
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
