/** The Grafana dashboard against a real Prometheus that watches two members. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../cluster/support/cluster.js';
import { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { freePorts } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

interface Panel {
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}

const path = join(repositoryRoot, 'deploy', 'grafana', 'dashboard.json');
const { panels } = JSON.parse(readFileSync(path, 'utf8')) as { panels: readonly Panel[] };
/** Members measure it every half a minute, for which this test does not wait. */
const SELDOM = 'etcd_network_peer_round_trip_time_seconds';
/** Only what never comes is late. */
const WAIT_MS = 60_000;

/** Starts a Prometheus that looks at these addresses every second; returns how to ask whether it has numbers. */
async function startPrometheus(
  context: TestContext,
  program: string,
  targets: readonly string[],
): Promise<(expression: string) => Promise<boolean>> {
  const directory = temporaryDirectory(context);
  const job = { job_name: 'etcd', static_configs: [{ targets }] };
  const config = { global: { scrape_interval: '1s' }, scrape_configs: [job] };
  writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(config));
  const [port] = await freePorts(1);
  const prometheus = new RunningCommand(program, [
    `--config.file=${join(directory, 'prometheus.yml')}`,
    `--storage.tsdb.path=${join(directory, 'data')}`,
    `--web.listen-address=127.0.0.1:${port}`,
  ]);
  context.after(async () => {
    prometheus.signal('SIGTERM');
    await prometheus.end();
  });
  return async (expression) => {
    const query = new URLSearchParams({ query: expression });
    const answer = await fetch(`http://127.0.0.1:${port}/api/v1/query?${query}`).catch(() => {});
    // Not yet there, or not yet ready.
    if (answer === undefined || answer.status === 503) return false;
    const text = await answer.text();
    assert.equal(answer.status, 200, text);
    const { data } = JSON.parse(text) as { data: { result: { value: [number, string] }[] } };
    return data.result.some(({ value }) => value[1] !== 'NaN');
  };
}

test('every panel of the dashboard shows something', async (context) => {
  const program = requireProgram(context, 'prometheus');
  if (program === undefined) return;
  const cluster = await Cluster.start(context, { size: 2, flags: ['--metrics=extensive'] });
  const [member] = cluster.members;
  assert.ok(member !== undefined);
  const addresses = cluster.members.map(({ clientAddress }) => clientAddress);
  const hasNumbers = await startPrometheus(context, program, addresses);

  const expressions = panels.flatMap(({ title, targets = [] }) =>
    targets.map(({ expr }) => ({ title, expr })),
  );
  const open = new Set(expressions.filter(({ expr }) => !expr.includes(SELDOM)));
  const deadlineMs = Date.now() + WAIT_MS;
  while (open.size > 0) {
    const titles = [...open].map(({ title, expr }) => `${title}: ${expr}`);
    assert.ok(Date.now() < deadlineMs, `without data: ${titles.join('\n')}`);
    await member.client.put('a', 'b');
    await assert.rejects(member.client.call(KV.methods.compact, { revision: 2 ** 40 }));
    for (const one of open) {
      const expression = one.expr.replaceAll('$__rate_interval', '10s').replaceAll('$job', 'etcd');
      if (await hasNumbers(expression)) open.delete(one);
    }
    await delay(500);
  }
});
