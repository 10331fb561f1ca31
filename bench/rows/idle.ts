import { setTimeout } from 'node:timers/promises';
import { wakeUpsOf } from '../processes.js';
import { MeasuringWindow } from '../window.js';
import type { Row } from './row.js';

/** What a start left behind gets this long to settle. */
const SETTLE_MS = 3000;

/** What a server costs that nobody asks anything. */
export const IDLE_ROWS: Row[] = [
  {
    name: 'idle',
    title: 'a fresh server without requests, one minute',
    description: 'CPU time and wake-ups in a minute without any request, and the memory held then.',
    async run(bench) {
      const server = await bench.startServer();
      await setTimeout(bench.size(SETTLE_MS, 500));
      const window = new MeasuringWindow(server.pid, bench.profile);
      const seconds = bench.size(60, 2);
      const wakeUpsBefore = wakeUpsOf(server.pid);
      await setTimeout(seconds * 1000);
      const wakeUpsPerSecond = (wakeUpsOf(server.pid) - wakeUpsBefore) / seconds;
      const { cpuSeconds } = window.close();
      const { residentMegabytes, peakMegabytes } = server.memory;
      return { cpuSeconds, wakeUpsPerSecond, residentMegabytes, peakMegabytes };
    },
  },
];
