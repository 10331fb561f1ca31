import assert from 'node:assert/strict';
import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../cluster/support/cluster.js';
import { Tab } from '../support/browser.js';
import { temporaryDirectory } from '../support/directories.js';
import { freePorts } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';
import { waitUntil } from '../support/wait.js';
import { httpText } from '../witness/pair.js';
import { DESKTOP, PHONE, savePicture } from './pictures.js';

test('the web UI on a good and a bad day', async (t) => {
  const chromium = requireProgram(t, 'chromium');
  if (chromium === undefined) return;
  // Its name comes back in the detail of a finding.
  const directory = join(temporaryDirectory(t), '<b>backup');
  mkdirSync(directory);
  const backup = `--backup-url=${pathToFileURL(directory)}`;
  const page = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const memberFlags = [[backup, `--listen-ui-urls=${page}`], [backup], [backup]];
  const [first, second, third] = (await Cluster.start(t, { size: 3, leader: 0, memberFlags }))
    .members;
  assert.ok(first && second && third);
  await waitUntil('a base', async () => /backup ok/.test(await httpText(first, '/readyz?verbose')));
  const tab = await Tab.open(t, chromium);
  await tab.look({ ...DESKTOP, height: 820 });
  const members = "document.querySelector('.members').innerText";
  const untilWell = async (): Promise<void> => {
    await tab.shows('3 of 3 members; writes survive one loss');
    // The disk of the machine that runs the test may really be slow.
    await tab.until(`document.querySelector('.verdict.well') ||
      [...document.querySelectorAll('details.verdict small .code')].map((name) => name.innerText).join() === 'disk_slow'`);
  };

  await t.test('a good day has versions, backup, scrub and repairs', async () => {
    await tab.visit(`${page}/ui`);
    await untilWell();
    await tab.until(`${members}.match(/kvorum \\d/g).length === 3`);
    for (const text of ['Backup\nrunning', 'Checksum scrub', 'Store repairs\n0'])
      await tab.shows(text);
    await savePicture(tab, 'good-day');
  });

  await t.test('a notice stands below the verdict', async () => {
    const success = Array.from({ length: 128 }, (_, at) => ({
      requestPut: { key: Buffer.from(`old/${at}`) },
    }));
    for (let round = 0; round < 10; round++) await first.client.call(KV.methods.txn, { success });
    await tab.shows('--auto-compaction-retention');
    await untilWell();
    const all = { key: Buffer.from('old/'), rangeEnd: Buffer.from('old0') };
    const { header } = await first.client.call(KV.methods.deleteRange, all);
    await first.client.call(KV.methods.compact, { revision: header?.revision ?? 0 });
    // The followers of a chosen leader have a longer election timeout, so that notice stays.
    await tab.until(
      "[...document.querySelectorAll('.verdict.notice small .code')].map((name) => name.innerText).join() === 'settings_differ'",
    );
  });

  await t.test('a member is dead and the backup gone', async () => {
    await third.kill();
    await tab.shows('Warning: 2 of 3 members');
    await savePicture(tab, 'member-down');
    renameSync(directory, `${directory}-gone`);
    await first.client.put('/greeting', 'hello');
    await tab.shows('Critical: 2 of 3 members; one more loss stops writes');
    for (const text of ['Check that --backup-url', '<b>backup', 'Backup\nfailing'])
      await tab.shows(text);
    await tab.until("/^m3\\s+unreachable/.test(document.querySelector('.members .bad').innerText)");
    await savePicture(tab, 'bad-day');
    await tab.look(PHONE);
    await tab.until(`document.documentElement.scrollWidth <= ${PHONE.width}`);
    await savePicture(tab, 'phone-bad-day');
    await tab.look(DESKTOP);
  });

  await t.test("without a quorum, keys come from the member's copy", async () => {
    await second.kill();
    await tab.shows('1 of 3 members; no quorum');
    await tab.until(`${members}.includes('no leader')`);
    assert.doesNotMatch(String(await tab.evaluate(members)), /follower|the leader/);
    const views = {
      usage: '1 key,',
      'history//greeting': 'This is the full history',
      'key//greeting': 'Create revision',
    };
    for (const [view, text] of Object.entries(views)) {
      await tab.visit(`${page}/ui#/${view}`);
      await tab.shows(text);
      await tab.shows('This is a serializable read');
    }
    await tab.shows('hello');
    await savePicture(tab, 'no-quorum');
  });

  await t.test('a member that starts without one shows its findings, but no keys', async () => {
    await first.kill();
    await tab.shows('This member is not responding');
    const starting = first.start();
    await tab.shows('1 of 3 members; no quorum');
    await tab.click('Usage');
    await tab.shows('This member is not ready');
    await tab.click('Health');
    await tab.shows('This member does not serve clients yet');
    await savePicture(tab, 'starting');
    renameSync(`${directory}-gone`, directory);
    await Promise.all([starting, second.start(), third.start()]);
    await untilWell();
  });

  await Promise.all([first.kill(), second.kill(), third.kill()]);
  assert.deepEqual(
    tab.complaints.filter((text) => !/status of 503|net::ERR_/.test(text)),
    [],
  );
});
