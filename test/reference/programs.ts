/** The parts of docs/reference.md that come from the built programs. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Cleanup } from '../support/cleanup.js';
import { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { code, type Parts, table } from './page.js';

async function metrics(cleanup: Cleanup): Promise<string> {
  const backupUrl = pathToFileURL(temporaryDirectory(cleanup));
  const flags = ['--metrics=extensive', `--backup-url=${backupUrl}`, `--witness-url=${backupUrl}`];
  const member = await startMember(cleanup, { flags });
  const [port] = await freePorts(1);
  const proxy = new RunningCommand(join(repositoryRoot, 'bin', 'etcd'), [
    'grpc-proxy',
    'start',
    `--endpoints=${member.clientAddress}`,
    `--listen-addr=127.0.0.1:${port}`,
  ]);
  cleanup.after(() => proxy.signal('SIGKILL'));
  const urls = [`${member.clientUrl}/metrics`, `http://127.0.0.1:${port}/proxy/metrics`];
  const read = () => Promise.all(urls.map(async (url) => (await fetch(url)).text()));
  await waitUntil('the proxy', () => read().then(Boolean, () => false));
  const families = (await read())
    .join('\n')
    .matchAll(/^# HELP (kvorum_\S+) (.*)\n# TYPE \1 (\w+)/gm);
  const rows = new Map<string, string[]>();
  for (const [, name = '', help = '', type] of families) {
    // The page states this rule instead of a column.
    assert.equal(type, name.endsWith('_total') ? 'counter' : 'gauge', name);
    rows.set(name, [code(name), help]);
  }
  return table(['metric', 'meaning'], [...rows.values()].sort());
}

export async function partsFromPrograms(cleanup: Cleanup): Promise<Parts> {
  return { metrics: await metrics(cleanup) };
}
