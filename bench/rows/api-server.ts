import { CleanupList } from '../../test/support/cleanup.js';
import { startTimedApiServer, type TimedApiServer } from '../api-server.js';
import { Histogram } from '../load/histogram.js';
import type { Measures } from '../measures.js';
import { MeasuringWindow } from '../window.js';
import type { Row, RowBench } from './row.js';

const CLIENTS = 4;
const OBJECTS_PER_CLIENT = 500;
const UPDATES = 2;
const DATA_BYTES = 2000;
const PAGE = 100;

/** The life of the objects of one namespace, one call after the other. */
async function useNamespace(
  api: Pick<TimedApiServer, 'call'>,
  name: string,
  objects: number,
): Promise<void> {
  await api.call('POST', '/api/v1/namespaces', { metadata: { name } });
  const path = `/api/v1/namespaces/${name}/configmaps`;
  const data = (version: number) => ({ text: String(version).repeat(DATA_BYTES) });
  for (let number = 0; number < objects; number++) {
    await api.call('POST', path, { metadata: { name: `map-${number}` }, data: data(0) });
    for (let version = 1; version <= UPDATES; version++) {
      await api.call('PATCH', `${path}/map-${number}`, { data: data(version) });
    }
    await api.call('GET', `${path}/map-${number}`);
    if (number % PAGE === 0) await api.call('GET', `${path}?limit=${PAGE}`);
  }
  const { items } = JSON.parse(await api.call('GET', path)) as { items: unknown[] };
  if (items.length !== objects) throw new Error(`${items.length} objects instead of ${objects}`);
  await api.call('DELETE', path);
}

/** All clients at once; resolves to the p99 of their calls. */
async function useNamespaces(
  api: TimedApiServer,
  prefix: string,
  objects: number,
): Promise<number> {
  const latencies = new Histogram();
  const call: TimedApiServer['call'] = async (...parameters) => {
    const beganMs = performance.now();
    const answer = await api.call(...parameters);
    latencies.add((performance.now() - beganMs) * 1000);
    return answer;
  };
  const names = Array.from({ length: CLIENTS }, (_, number) => `${prefix}-${number}`);
  await Promise.all(names.map((name) => useNamespace({ call }, name, objects)));
  return latencies.quantileUs(0.99);
}

async function run(bench: RowBench, isWarm: boolean): Promise<Measures> {
  const server = await bench.startServer();
  const objects = bench.size(OBJECTS_PER_CLIENT, 20);
  const open = (): { window: MeasuringWindow; beganMs: number } => ({
    window: new MeasuringWindow(server.pid, bench.profile),
    beganMs: performance.now(),
  });
  const fromStart = isWarm ? undefined : open();
  const cleanup = new CleanupList();
  try {
    const api = await startTimedApiServer(cleanup, server.clientPort);
    if (isWarm) await useNamespaces(api, 'warm-up', objects);
    const { window, beganMs } = fromStart ?? open();
    const p99Us = await useNamespaces(api, 'bench', objects);
    const wallSeconds = (performance.now() - beganMs) / 1000;
    const { cpuSeconds } = window.close();
    return { cpuSeconds, wallSeconds, p99Us, ...server.memory };
  } finally {
    await cleanup.run();
  }
}

/** What a server costs under a real Kubernetes API server. */
export const API_SERVER_ROWS: Row[] = [
  {
    name: 'api-server-cold',
    title: 'under a Kubernetes API server, from the start',
    description: `The kube-apiserver on PATH starts on the empty store. Then ${CLIENTS} clients each create ${OBJECTS_PER_CLIENT} config maps of ${DATA_BYTES} B, patch them ${UPDATES} times, read, list and delete them. The latency is that of their calls.`,
    maxRounds: 2,
    run: (bench) => run(bench, false),
  },
  {
    name: 'api-server-warm',
    title: 'under a Kubernetes API server, warm',
    description: 'The same work a second time, on the same servers.',
    maxRounds: 2,
    run: (bench) => run(bench, true),
  },
];
