import { randomBytes } from 'node:crypto';
import { get as getPlain } from 'node:http';
import { get as getSecure } from 'node:https';
import { bytesOfText } from '../../../base/byte-text.js';
import { asError } from '../../../base/errors.js';
import { forFirstRequest } from '../../../base/go/http-client.js';
import { prefixEnd } from '../../../base/prefix-end.js';
import { KV, Maintenance, type ResponseHeader } from '../../../proto/generated/etcdserverpb.js';
import { readTlsClient, tlsDialer } from '../../../transport/tls/dialer.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { booleanOption, type OptionSpec, textOption } from '../../framework/options.js';
import { ProgressBar } from '../../framework/progress-bar.js';
import type { Command, CommandGroup, Invocation } from '../command.js';
import type { Connection } from '../connection.js';
import { reach } from '../grpc/route.js';
import { readBody } from '../plain-http.js';
import type { Session } from '../session.js';
import { type LoadReport, runLoad } from './load.js';

const CLEAN_UP_TIMEOUT_MS = 30_000;
const PERF_SECONDS = 60;
const PERF_KEY_BYTES = 256;
const PERF_VALUE_BYTES = 1024;
const DATASCALE_KEY_BYTES = 512;
const DATASCALE_VALUE_BYTES = 512;
/** Limits for passing the check: the slowest write, and the standard deviation. */
const MAX_SLOWEST_SECONDS = 0.5;
const MAX_DEVIATION_SECONDS = 0.1;

const WORKLOADS: Readonly<Record<string, 's' | 'm' | 'l' | 'xl'>> = {
  s: 's',
  small: 's',
  m: 'm',
  medium: 'm',
  l: 'l',
  large: 'l',
  xl: 'xl',
  xLarge: 'xl',
};

const PERF = {
  s: { writesPerSecond: 150, clients: 50 },
  m: { writesPerSecond: 1000, clients: 200 },
  l: { writesPerSecond: 8000, clients: 500 },
  xl: { writesPerSecond: 15_000, clients: 1000 },
};

const DATASCALE = {
  s: { keys: 10_000, clients: 50 },
  m: { keys: 100_000, clients: 200 },
  l: { keys: 1_000_000, clients: 500 },
  xl: { keys: 3_000_000, clients: 1000 },
};

function workload(invocation: Invocation): 's' | 'm' | 'l' | 'xl' {
  const load = invocation.options.text('load');
  const found = WORKLOADS[load];
  if (found !== undefined) return found;
  throw new CommandError(EXIT.badFeature, `unknown load option ${load}`);
}

function commonOptions(prefix: string): readonly OptionSpec[] {
  return [
    textOption('load', 's', 's(mall), m(edium), l(arge) or xl (xLarge)'),
    textOption('prefix', prefix, 'prefix of the test keys'),
    booleanOption('auto-compact', 'compact the history afterwards'),
    booleanOption('auto-defrag', 'defragment the store afterwards'),
  ];
}

/** The keys that a check writes, and deletes afterwards. */
class CheckedRange {
  readonly #session: Session;
  readonly #connection: Connection;
  readonly #prefix: string;
  readonly #invocation: Invocation;

  constructor(session: Session, connection: Connection, invocation: Invocation) {
    this.#session = session;
    this.#connection = connection;
    this.#invocation = invocation;
    this.#prefix = invocation.options.text('prefix');
  }

  #range() {
    const key = bytesOfText(this.#prefix);
    return { key, rangeEnd: prefixEnd(key) };
  }

  /** @throws CommandError if there are keys that would be deleted */
  async mustBeEmpty(): Promise<void> {
    const { kvs } = await this.#connection.unary(KV.methods.range, { ...this.#range(), limit: 1 });
    if (kvs.length === 0) return;
    const advice = `Delete with 'etcdctl del --prefix ${this.#prefix}' first`;
    const message = `prefix ${JSON.stringify(this.#prefix)} has keys. ${advice}`;
    throw new CommandError(EXIT.invalidInput, message);
  }

  newKey(sizeBytes: number): Buffer {
    return Buffer.concat([bytesOfText(this.#prefix), randomBytes(8), Buffer.alloc(sizeBytes - 8)]);
  }

  async #deleteKeys(): Promise<ResponseHeader | undefined> {
    try {
      const range = this.#range();
      return (await this.#connection.unary(KV.methods.deleteRange, range, CLEAN_UP_TIMEOUT_MS))
        .header;
    } catch (error) {
      const reason = asError(error).message;
      const line = `FAIL: Cleanup failed during key deletion: ERROR(${reason})\n`;
      this.#session.terminal.write(line);
      throw new CommandError(EXIT.error, '');
    }
  }

  /** Deletes the keys. Print the results of the check also if this fails: it may have taken long. */
  async remove(): Promise<void> {
    const { terminal } = this.#session;
    const { options } = this.#invocation;
    const timeoutMs = CLEAN_UP_TIMEOUT_MS;
    const header = await this.#deleteKeys();
    if (options.boolean('auto-compact')) {
      const revision = header?.revision ?? 0;
      terminal.write(`Compacting with revision ${revision}\n`);
      await this.#connection.unary(KV.methods.compact, { revision, physical: true }, timeoutMs);
      terminal.write(`Compacted with revision ${revision}\n`);
    }
    if (!options.boolean('auto-defrag')) return;
    for (const endpoint of await this.#session.endpoints()) {
      terminal.write(`Defragmenting ${JSON.stringify(endpoint)}\n`);
      const connection = await this.#session.connect([endpoint]);
      await connection.unary(Maintenance.methods.defragment, {}, timeoutMs);
      terminal.write(`Defragmented ${JSON.stringify(endpoint)}\n`);
    }
  }
}

async function connectAll(session: Session, count: number): Promise<Connection[]> {
  return Promise.all(Array.from({ length: count }, () => session.connect()));
}

async function runPerf(session: Session, invocation: Invocation): Promise<void> {
  const { writesPerSecond, clients } = PERF[workload(invocation)];
  const connections = await connectAll(session, clients);
  const [first] = connections;
  if (first === undefined) return;
  const range = new CheckedRange(session, first, invocation);
  await range.mustBeEmpty();
  const interrupted = new AbortController();
  const restore = session.terminal.onInterrupt(() => interrupted.abort());
  const progress = new ProgressBar(session.terminal, 'Writing');
  const report = await runLoad({
    connections,
    writesPerSecond,
    durationMs: PERF_SECONDS * 1000,
    nextRequest: () => ({
      key: range.newKey(PERF_KEY_BYTES),
      value: Buffer.alloc(PERF_VALUE_BYTES),
    }),
    signal: interrupted.signal,
    onProgress: (share) => progress.show(share, 1),
  });
  progress.finish();
  restore();
  try {
    await range.remove();
  } finally {
    printPerf(session, report, writesPerSecond);
  }
}

function printPerf(session: Session, report: LoadReport, wanted: number): void {
  const lines: string[] = [];
  let passes = report.errors.size === 0;
  if (!passes) lines.push('FAIL: too many errors');
  for (const [error, count] of report.errors) lines.push(`FAIL: ERROR(${error}) -> ${count}`);
  const check = (good: boolean, pass: string, fail: string): void => {
    passes &&= good;
    lines.push(good ? `PASS: ${pass}` : fail);
  };
  const rate = Math.trunc(report.perSecond) + 1;
  const slowest = report.slowestSeconds;
  const deviation = report.deviationSeconds;
  check(
    report.perSecond / wanted > 0.9,
    `Throughput is ${rate} writes/s`,
    `FAIL: Throughput too low: ${rate} writes/s`,
  );
  check(
    slowest <= MAX_SLOWEST_SECONDS,
    `Slowest request took ${slowest.toFixed(6)}s`,
    `Slowest request took too long: ${slowest.toFixed(6)}s`,
  );
  check(
    deviation <= MAX_DEVIATION_SECONDS,
    `Stddev is ${deviation.toFixed(6)}s`,
    `Stddev too high: ${deviation.toFixed(6)}s`,
  );
  lines.push(passes ? 'PASS' : 'FAIL');
  session.terminal.write(`${lines.join('\n')}\n`);
  if (!passes) throw new CommandError(EXIT.error, '');
}

async function runDatascale(session: Session, invocation: Invocation): Promise<void> {
  const { keys, clients } = DATASCALE[workload(invocation)];
  const connections = await connectAll(session, clients);
  const [first] = connections;
  const [endpoint = ''] = await session.endpoints();
  if (first === undefined) return;
  const range = new CheckedRange(session, first, invocation);
  await range.mustBeEmpty();
  const before = await residentBytes(endpoint, session, 'before');
  const sizeBytes = DATASCALE_KEY_BYTES + DATASCALE_VALUE_BYTES;
  const load = `${keys} key-value pairs, ${sizeBytes} bytes per key-value`;
  const title = `Start data scale check for work load [${load}, ${clients} concurrent clients].`;
  session.terminal.write(`${title}\n`);
  const progress = new ProgressBar(session.terminal, 'Writing');
  const report = await runLoad({
    connections,
    writes: keys,
    nextRequest: () => ({
      key: range.newKey(DATASCALE_KEY_BYTES),
      value: Buffer.alloc(DATASCALE_VALUE_BYTES),
    }),
    onProgress: (share) => progress.show(share, 1),
  });
  progress.finish();
  const after = await residentBytes(endpoint, session, 'after');
  try {
    await range.remove();
  } finally {
    printDatascale(session, report, after - before);
  }
}

function printDatascale(session: Session, report: LoadReport, usedBytes: number): void {
  if (report.errors.size > 0) {
    const counts = [...report.errors].map(([text, count]) => `FAIL: ERROR(${text}) -> ${count}\n`);
    session.terminal.write(`FAIL: too many errors\n${counts.join('')}`);
    throw new CommandError(EXIT.error, '');
  }
  const usedMb = (usedBytes / (1024 * 1024)).toFixed(2);
  session.terminal.write(`PASS: Approximate system memory used : ${usedMb} MB.\n`);
}

const perf: Command = {
  usage: 'check perf [options]',
  summary: 'Measures write throughput and latency for a minute',
  options: commonOptions('/etcdctl-check-perf/'),
  run: runPerf,
};

const datascale: Command = {
  usage: 'check datascale [options]',
  summary: 'Writes many keys and shows how much memory the first endpoint needs for them',
  options: commonOptions('/etcdctl-check-datascale/'),
  run: runDatascale,
};

export const check: CommandGroup = {
  summary: 'Measures how a cluster performs',
  options: [],
  commands: { perf, datascale },
};

const METRIC = /^process_resident_memory_bytes\s+(\S+)/m;

/**
 * The memory used by the server behind an endpoint, according to its metrics.
 * @throws CommandError after printing why it is unknown
 */
async function residentBytes(
  endpoint: string,
  session: Session,
  moment: 'before' | 'after',
): Promise<number> {
  let complaint: string;
  try {
    const value = METRIC.exec(await fetchMetrics(endpoint, session))?.[1];
    if (value !== undefined) return Number(value);
    complaint = 'could not find: process_resident_memory_bytes';
  } catch (error) {
    complaint = `fetch error: ${asError(error).message}`;
  }
  const metric = 'process_resident_memory_bytes';
  const failure = `FAIL: Could not read ${metric} ${moment} the put operations.`;
  session.terminal.write(`${complaint}\n${failure}\n`);
  throw new CommandError(EXIT.error, '');
}

async function fetchMetrics(endpoint: string, session: Session): Promise<string> {
  const { options, commandTimeoutMs: timeoutMs } = session;
  const hasScheme = /^https?:\/\//.test(endpoint);
  const url = `${hasScheme ? endpoint : `http://${endpoint}`}/metrics`;
  const { protocol, hostname, port } = new URL(url);
  const host = hostname.replace(/^\[|\]$/g, '');
  const isSecure = protocol === 'https:';
  const address = { kind: 'tcp', host, port: Number(port || (isSecure ? 443 : 80)) } as const;
  const socket = await reach(address, { timeoutMs });
  if (!isSecure) return readBody(getPlain(url, { createConnection: () => socket }));
  const createConnection = () => {
    const client = readTlsClient({
      certFile: options.text('cert'),
      keyFile: options.text('key'),
      caFile: options.text('cacert'),
      skipsVerification: options.boolean('insecure-skip-tls-verify'),
    });
    return forFirstRequest(tlsDialer(client, { host })({ host, socket }));
  };
  return readBody(getSecure(url, { createConnection }));
}
