/** Scripts and dashboards that were written for etcd find what they look for. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { FAMILIES_WITHOUT_MEANING } from '../../http/metrics-without-meaning.js';
import { serverUnderTest } from '../../support/programs.js';
import { testDataPath } from '../../support/repository.js';
import { ABSENT_PHRASES, OCCASIONAL_PHRASES, OTHER_FIELDS } from './log-differences.js';
import { runScenario } from './scenario.js';
import { type LogShapes, logShapes, type MetricShapes, metricShapes } from './shapes.js';

const etcd: { log: LogShapes; metrics: MetricShapes } = JSON.parse(
  readFileSync(testDataPath('golden', 'monitoring-3.7.1.json'), 'utf8'),
);

function differences(line: string, ours: LogShapes): string[] {
  const matches = (pattern: RegExp): boolean => pattern.test(line.replace(/^\w+: /, ''));
  const fields = ours[line];
  if (Object.values(ABSENT_PHRASES).flat().some(matches))
    return fields === undefined ? [] : [`${line} is excused, but there`];
  if (fields === undefined) return OCCASIONAL_PHRASES.some(matches) ? [] : [line];
  const excused = Object.values(OTHER_FIELDS).flat();
  return Object.entries(etcd.log[line] ?? {})
    .filter(([name, format]) => fields[name] !== format && !excused.includes(name))
    .map(([name, format]) => `${line}: ${name} is ${fields[name]} instead of ${format}`);
}

test('a cluster reports its life as etcd 3.7.1 does', async (t) => {
  const { log, metrics } = await runScenario(t, serverUnderTest());

  await t.test('the log has its phrases, levels and fields', () => {
    const ours = logShapes(log);
    assert.deepEqual(
      Object.keys(etcd.log).flatMap((line) => differences(line, ours)),
      [],
    );
  });

  await t.test('followers name the member that has won the election', () => {
    const lines = [...log.matchAll(/raft.node: (\w+) elected leader (\w+) at term (\d+)/g)];
    assert.ok(lines.some(([, id, leader]) => id !== leader));
    for (const [line, , leader, term] of lines)
      assert.ok(log.includes(`${leader} became leader at term ${term}"`), line);
  });

  await t.test('the metrics have its types, labels and buckets', () => {
    const ours = metricShapes(metrics);
    for (const [name, shape] of Object.entries(etcd.metrics)) {
      // A counter of failures has labels only after the first one.
      if (name.includes('failures') && ours[name] === 'counter {}') continue;
      assert.equal(ours[name], FAMILIES_WITHOUT_MEANING.has(name) ? undefined : shape, name);
    }
  });

  await t.test('the range and the compaction are measured', () => {
    assert.match(metrics, /range_duration_seconds_count\{success="true"\} 1$/m);
    assert.match(metrics, /index_compaction_pause_duration_milliseconds_count [1-9]/);
    assert.match(metrics, /db_compaction_pause_duration_milliseconds_count [1-9]/);
    assert.match(log, /"number-of-keys-compacted":24\d,/);
  });
});
