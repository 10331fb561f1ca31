/** Many clients connect at once to a busy member, and each reads one key. */
import { connect } from 'node:net';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { callMethod } from '../call.js';
import { GATEWAY_READ, isGatewayAnswer } from '../load/busy-load.js';
import { LoadConnection } from '../load/connection.js';
import type { BusyJob } from '../load/jobs.js';
import { startBackgroundJob } from '../load/run-job.js';
import type { Measures } from '../measures.js';
import type { RowBench } from '../rows/row.js';
import type { BenchServer } from '../server.js';
import { findRoles } from './roles.js';
import { settle, timeWork } from './work.js';

/** With the busy clients, so many fit into a limit of 20,000 open files. */
const MAX_WAITING = 18_000;
/** Connections that are begun in one turn of the event loop. */
const BATCH = 100;
/** gRPC's first pause after a failed connection. */
const RETRY_MS = 1000;
/** The kernel searches long for a free port once an address has used half of them. */
const SOURCE_ADDRESSES = 64;

interface Crowd {
  readonly clients: number;
  /** Connects and reads. Rejects if that fails. */
  ask(index: number): Promise<unknown>;
}

/** Clients of the JSON gateway, at one member. Each leaves when it has its answer. */
export async function measureNewClients(bench: RowBench, scale: number): Promise<Measures> {
  const server = await bench.startServer();
  const crowd: Crowd = {
    clients: bench.size(2000, 20) * scale,
    ask: (index) => askGateway(server.clientPort, `127.0.1.${1 + (index % SOURCE_ADDRESSES)}`),
  };
  return whileBusy(bench, server, 'gateway-reads', () => timeCrowd([server], crowd));
}

/** gRPC clients with mutual TLS, at the leader of three members. They stay connected. */
export async function measureReconnection(bench: RowBench): Promise<Measures> {
  const servers = await bench.startTlsCluster();
  const { leader, term } = await findRoles(servers);
  const opened: LoadConnection[] = [];
  const ask = async (): Promise<void> => {
    const client = await LoadConnection.open(leader.clientPort, leader.tls);
    opened.push(client);
    await new Promise((resolve, reject) => {
      client.onFailure = reject;
      callMethod(client, KV.methods.range, { key: Buffer.from('x') }).then(resolve, reject);
    });
  };
  try {
    const crowd = { clients: bench.size(2000, 50), ask };
    const measures = await whileBusy(bench, leader, 'puts', () => timeCrowd(servers, crowd));
    return { ...measures, elections: Number((await findRoles(servers)).term - term) };
  } finally {
    for (const client of opened) client.close();
  }
}

/** The busy clients have a process of their own, so that they go on while this one connects. */
async function whileBusy(
  bench: RowBench,
  { clientPort, pid, tls }: BenchServer,
  calls: BusyJob['calls'],
  work: () => Promise<Measures>,
): Promise<Measures> {
  const target = { port: clientPort, serverPid: pid, profile: false, ...(tls && { tls }) };
  const clients = bench.size(500, 10);
  const busy = await startBackgroundJob({ kind: 'busy', calls, clients, ...target });
  const measured = settle(bench).then(work);
  await Promise.allSettled([measured]);
  const [measures, result] = await Promise.all([measured, busy.stop()]);
  return {
    ...measures,
    failures: (measures.failures ?? 0) + result.failures,
    backgroundPerSecond: result.count / result.seconds,
  };
}

/** A client that fails tries again, and is counted. */
async function timeCrowd(servers: readonly BenchServer[], crowd: Crowd): Promise<Measures> {
  let [answered, failures, isOver] = [0, 0, false];
  const askUntilAnswered = async (index: number): Promise<void> => {
    while (!isOver) {
      try {
        await crowd.ask(index);
        answered++;
        return;
      } catch {
        failures++;
        await setTimeout(RETRY_MS);
      }
    }
  };
  const run = async (): Promise<void> => {
    const asked: Promise<void>[] = [];
    while (asked.length < crowd.clients && !isOver) {
      if (asked.length - answered >= MAX_WAITING) await setTimeout(1);
      else if (asked.push(askUntilAnswered(asked.length)) % BATCH === 0) await setImmediate();
    }
    await Promise.all(asked);
  };
  const describeProgress = (): string => `${answered} of ${crowd.clients} clients have an answer`;
  try {
    return { ...(await timeWork(servers, { run, describeProgress })), failures };
  } finally {
    isOver = true;
  }
}

function askGateway(port: number, localAddress: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, localAddress });
    socket.on('data', (chunk: Buffer) => {
      if (!isGatewayAnswer(chunk)) return;
      resolve();
      socket.removeAllListeners('close').destroy();
    });
    socket.on('error', reject).on('close', () => reject(new Error('closed without an answer')));
    socket.write(GATEWAY_READ);
  });
}
