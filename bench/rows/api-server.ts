import { ApiServer } from '../api-server.js';
import { MeasuringWindow } from '../window.js';
import type { Row } from './row.js';

const CLIENTS = 4;
const OBJECTS_PER_CLIENT = 500;
const UPDATES = 2;
const DATA_BYTES = 2000;
const PAGE = 100;

/** The life of the objects of one namespace, one call after the other. */
async function useNamespace(api: ApiServer, name: string, objects: number): Promise<void> {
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

/** What a server costs under a real Kubernetes API server. */
export const API_SERVER_ROWS: Row[] = [
  {
    name: 'api-server',
    title: 'under a Kubernetes API server',
    description: `The kube-apiserver on PATH starts on the empty store. Then ${CLIENTS} clients each create ${OBJECTS_PER_CLIENT} config maps of ${DATA_BYTES} B, patch them ${UPDATES} times, read, list and delete them.`,
    async run(bench) {
      const server = await bench.startServer();
      const window = new MeasuringWindow(server.pid, bench.profile);
      const beganMs = performance.now();
      const api = await ApiServer.start(server.clientPort);
      try {
        const objects = bench.size(OBJECTS_PER_CLIENT, 20);
        const names = Array.from({ length: CLIENTS }, (_, number) => `bench-${number}`);
        await Promise.all(names.map((name) => useNamespace(api, name, objects)));
        const wallSeconds = (performance.now() - beganMs) / 1000;
        const { cpuSeconds } = window.close();
        return { cpuSeconds, wallSeconds, peakMegabytes: server.memory.peakMegabytes };
      } finally {
        await api.kill();
      }
    },
  },
];
