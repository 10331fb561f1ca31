/** Records the log and the metrics of etcd: `node dist/test/compat/monitoring/record.js <etcd 3.7.1>`. */
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { programAt } from '../../support/programs.js';
import { testDataPath } from '../../support/repository.js';
import { runScenario } from './scenario.js';
import { logShapes, metricShapes } from './shapes.js';

test('record etcd', async (t) => {
  const { log, metrics } = await runScenario(t, programAt(process.argv[2] ?? 'etcd'));
  const recording = { log: logShapes(log), metrics: metricShapes(metrics) };
  const path = testDataPath('golden', 'monitoring-3.7.1.json');
  writeFileSync(path, `${JSON.stringify(recording, undefined, 1)}\n`);
});
