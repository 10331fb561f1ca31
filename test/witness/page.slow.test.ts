import { test } from 'node:test';
import { Cluster } from '../cluster/support/cluster.js';
import { Tab } from '../support/browser.js';
import { freePorts } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';
import { directoryUrl, untilReady, untilState } from './pair.js';

test('the web UI says when a member runs alone', async (t) => {
  const chromium = requireProgram(t, 'chromium');
  if (chromium === undefined) return;
  const url = directoryUrl(t);
  const pages = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const memberFlags = pages.map((page) => [`--witness-url=${url}`, `--listen-ui-urls=${page}`]);
  const cluster = await Cluster.start(t, { size: 2, memberFlags });
  const { leader, follower } = await untilReady(cluster);
  await follower.kill();
  const tab = await Tab.open(t, chromium);
  await untilState(leader, 'alone');
  await tab.visit(`${pages[cluster.members.indexOf(leader)]}/ui`);
  await tab.shows('its writes are on one disk');
  await tab.until("document.querySelector('.tiles .bad dd')?.innerText === 'alone'");
});
