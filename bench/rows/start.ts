import { measuresOf, type Row } from './row.js';

const VALUE_BYTES = 256;
const KEYS = 10_000;
/** Later it is as fast as in the row of puts one at a time. */
const FIRST_MS = 2000;

/** What people feel who start a server: for a test, or again and again in a rolling change. */
export const START_ROWS: Row[] = [
  {
    name: 'start',
    title: 'start on an empty directory',
    description:
      'One member is started on an empty directory: until its peer port takes connections, and until it has answered a linearizable read; CPU time until then.',
    async run(bench) {
      const { firstStart } = await bench.startServer();
      return firstStart;
    },
  },
  {
    name: 'first-puts',
    title: 'Put, 1×1, in the first two seconds after a start',
    description: `Values of ${VALUE_BYTES} B, one call at a time, right after the first answer.`,
    async run(bench) {
      const server = await bench.startServer();
      const result = await bench.load({
        kind: 'unary',
        connections: 1,
        streams: 1,
        workload: { kind: 'put', prefix: '/bench/', keys: KEYS, valueBytes: VALUE_BYTES },
        limit: { warmupMs: 0, durationMs: bench.size(FIRST_MS, 500) },
      });
      return { ...measuresOf(result), peakMegabytes: server.memory.peakMegabytes };
    },
  },
];
