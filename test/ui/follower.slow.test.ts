import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../cluster/support/cluster.js';
import { Tab } from '../support/browser.js';
import { freePorts } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';
import { DESKTOP } from './pictures.js';

test('the web UI of a follower and of the leader', async (t) => {
  const chromium = requireProgram(t, 'chromium');
  if (chromium === undefined) return;
  const [leaderPage, followerPage] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const memberFlags = [
    [`--listen-ui-urls=${leaderPage}`],
    [`--listen-ui-urls=${followerPage}`],
    [],
  ];
  const cluster = await Cluster.start(t, { size: 3, leader: 0, memberFlags });
  const [first, , third] = cluster.members;
  assert.ok(first && third);
  const tab = await Tab.open(t, chromium);
  await tab.look(DESKTOP);
  const texts = (selector: string): string =>
    `[...document.querySelectorAll('${selector}')].map((one) => one.innerText).join('|')`;
  const lags = texts('td[data-title="Raft lag"]');
  const link = "document.querySelector('.leader a')";

  await t.test("a follower links to the leader's web UI", async () => {
    await tab.visit(`${followerPage}/ui`);
    await tab.shows("Open the leader's web UI (m1)");
    assert.equal(await tab.evaluate(`${link}.href`), `${leaderPage}/ui`);
    assert.equal(await tab.evaluate(lags), '–|–|–');
    await tab.shows('Corruption checks\n–\nrun by the leader');
    await tab.click("Open the leader's web UI");
    await tab.shows('m1 (this member)');
    assert.equal(await tab.evaluate("document.querySelector('.leader')"), null);
  });

  await t.test("the leader's Health view uses the terms of etcd's dashboard", async () => {
    await tab.until(`${lags}.match(/\\b0 entries/g).length === 2`);
    assert.equal(
      await tab.evaluate(texts('.plot h3')),
      'RPC rate (ops/s)|Write latency|WAL fsync duration',
    );
    assert.equal(
      await tab.evaluate(texts('.tiles dt')),
      'Leader|Alarms|DB size in use|Revision|Backup|Checksum scrub|Corruption checks|Store repairs',
    );
    await first.client.put('/greeting', 'hello');
    await tab.until(`/(\\|p50 [\\d.]+ \\S*s\\|p99 [\\d.]+ \\S*s){2}$/.test(${texts('.legend')})`);
  });

  await t.test('a leader without a web UI gets no link', async () => {
    await cluster.lead(third);
    await tab.visit(`${followerPage}/ui`);
    await tab.shows('m2 (this member)');
    await tab.shows('m3 reports no address of a web UI.');
    assert.equal(await tab.evaluate(link), null);
  });

  await t.test('with authentication, only root learns the address', async () => {
    await cluster.lead(first);
    const { userAdd, userGrantRole, authEnable } = Auth.methods;
    await first.client.call(userAdd, { name: 'root', password: 'sesame' });
    await first.client.call(userGrantRole, { user: 'root', role: 'root' });
    await first.client.call(authEnable, {});
    const findings = "fetch('/v3/kvorum/findings', { method: 'POST', body: '{}' })";
    const report = `${findings}.then((response) => response.text())`;
    await tab.shows('Authentication is enabled');
    assert.doesNotMatch(String(await tab.evaluate(report)), /ui_urls/);
    await tab.type('input[name=name]', 'root');
    await tab.type('input[name=password]', 'sesame');
    await tab.press('Enter', 13);
    await tab.until(`${link}.href === '${leaderPage}/ui'`);
  });
});
