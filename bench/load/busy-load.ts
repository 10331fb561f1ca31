import { once } from 'node:events';
import type { Socket } from 'node:net';
import { Connections } from './connections.js';
import type { BusyJob, JobResult } from './jobs.js';
import { Meter } from './meter.js';
import { openSocket } from './socket.js';
import { UnaryLoad } from './unary-load.js';

const BODY = '{"key":"eA==","serializable":true}';
/** Reads a key through the JSON gateway, over HTTP/1.1. */
export const GATEWAY_READ = Buffer.from(
  `POST /v3/kv/range HTTP/1.1\r\nHost: bench\r\nContent-Length: ${BODY.length}\r\n\r\n${BODY}`,
);

/** An error has no revision. On loopback, so short a body comes in one piece. */
export const isGatewayAnswer = (chunk: Buffer): boolean => chunk.includes('"revision"');

interface Control {
  readonly stopped: Promise<void>;
  ready(): void;
}

/** Each client has a connection of its own, and makes one call after the other. The process has to end afterwards. */
export function runBusyJob(job: BusyJob, control: Control): Promise<JobResult> {
  return job.calls === 'puts' ? keepPutting(job, control) : keepReading(job, control);
}

function keepPutting(job: BusyJob, { stopped, ready }: Control): Promise<JobResult> {
  const connections = new Connections(job);
  const workload = { kind: 'put', prefix: '/busy/', keys: 1000, valueBytes: 256 } as const;
  const shape = { ...job, connections: job.clients, streams: 1, workload };
  const load = new UnaryLoad(shape, connections);
  return connections.within(async () => {
    await load.start();
    ready();
    return load.measure(stopped);
  });
}

async function keepReading(job: BusyJob, { stopped, ready }: Control): Promise<JobResult> {
  const sockets: Socket[] = [];
  // The load begins when the server has accepted all of them.
  while (sockets.length < job.clients) {
    const socket = await openSocket(job.port, undefined);
    socket.write(GATEWAY_READ);
    await once(socket, 'data');
    sockets.push(socket);
  }
  const meter = new Meter(job);
  meter.open();
  await new Promise<void>((resolve, reject) => {
    for (const socket of sockets) {
      let sentMs = performance.now();
      socket.on('data', (chunk: Buffer) => {
        if (!isGatewayAnswer(chunk)) return;
        const nowMs = performance.now();
        meter.add(nowMs - sentMs);
        sentMs = nowMs;
        socket.write(GATEWAY_READ);
      });
      socket.on('error', reject).on('close', () => reject(new Error('a busy client was closed')));
      socket.write(GATEWAY_READ);
    }
    ready();
    void stopped.then(resolve);
  });
  meter.close();
  return meter.measured;
}
