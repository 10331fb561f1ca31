/** `kvorum demo`, as a new user meets it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { Tab } from '../support/browser.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { startDemo } from './demo-run.js';

test('its advice works as printed, before and after a fail-over', async (t) => {
  const chromium = requireProgram(t, 'chromium');
  if (chromium === undefined || requireProgram(t, 'script') === undefined) return;
  const demo = await startDemo(t, repositoryRoot, 'bin/kvorum');
  const { terminal, order } = demo;
  const name = `member${order.at(-1)}`;
  const [clientPort, uiUrl = ''] = await terminal.shows(
    new RegExp(`${name} +http://127.0.0.1:(\\d+) +web UI: (\\S+)`),
  );
  const hosts = [...terminal.screen.matchAll(/http:\/\/([^:]*)/g)].map(([, host]) => host);
  assert.deepEqual([...new Set(hosts)], ['127.0.0.1']);
  await demo.followAdvice();
  const tab = await Tab.open(t, chromium);
  await tab.visit(demo.uiUrl);
  await tab.shows('3 of 3 members');

  await t.test('the leader stops, and another one takes over', async () => {
    terminal.type(`${order}\n`);
    await terminal.shows(new RegExp(`${name} has stopped`));
    await terminal.shows(new RegExp(`(?!${name})member\\d is the leader now`));
    await tab.shows('2 of 3 members');
    await demo.followAdvice();
  });

  const [again] = await terminal.shows(/type: (start \d)/);

  await t.test('a wrong line and a taken port are explained, and the demo goes on', async () => {
    terminal.type('stop 4\n');
    await terminal.shows(/Type "stop 1"/);
    const squatter = createServer((socket) => socket.destroy());
    await once(squatter.listen(Number(clientPort), '127.0.0.1'), 'listening');
    terminal.type(`${again}\n`);
    await terminal.shows(/cannot start \(.*in use/).finally(() => squatter.close());
  });

  await t.test('the member comes back, with its web UI at the same address', async () => {
    terminal.type(`${again}\n`);
    await terminal.shows(new RegExp(`${name} is back`));
    await tab.visit(uiUrl);
    await tab.shows('3 of 3 members');
  });

  await t.test('one member alone has no leader', async () => {
    terminal.type('stop 1\nstop 2\n');
    await terminal.shows(/There is no leader/);
  });

  await t.test('Ctrl-C leaves nothing', () => demo.end());
});
