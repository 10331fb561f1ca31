import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Permission_Type } from '../../src/proto/generated/authpb.js';
import { Auth, KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { Tab } from '../support/browser.js';
import { EtcdClient } from '../support/etcd-client.js';
import { requireProgram } from '../support/programs.js';
import { startWithPage } from './served-page.js';

/** Fits into no line, so it has to break. Everything else has to stay whole. */
const LONG = 'x'.repeat(300);
const WORDS = [
  'configurations',
  'certificatesigningrequests',
  'deployments',
  'endpointslices',
  'statefulsets',
];

/** The words of the page that the browser has laid out on more than one line. */
const BROKEN_WORDS = `(() => {
  const broken = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const node = walker.currentNode;
    for (const { 0: word, index } of node.data.matchAll(/[\\p{L}\\d_]+/gu)) {
      const range = new Range();
      range.setStart(node, index);
      range.setEnd(node, index + word.length);
      const lines = new Set([...range.getClientRects()].map(({ top }) => Math.round(top)));
      if (lines.size > 1 && !word.includes('${LONG}')) broken.push(word);
    }
  }
  // The map breaks its labels itself.
  for (const { textContent, title } of document.querySelectorAll('.map a')) {
    // A truncated name is one line, which ends with an ellipsis.
    if (/^.+…/.test(textContent) && title.startsWith(textContent.split('…')[0])) continue;
    const words = title.split(/\\W+/);
    broken.push(...textContent.split(/\\W+/).filter((word) => word && !words.includes(word)));
  }
  return broken;
})()`;

/** The map and the plots learn their size in one frame, and are drawn for the next. */
const LAID_OUT = 'new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))';

test('words stay whole at every width, and long keys wrap', async (t) => {
  const chromium = requireProgram(t, 'chromium');
  if (chromium === undefined) return;
  const { member, page } = await startWithPage(t);
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const { id: lease } = await client.call(Lease.methods.leaseGrant, { ttl: 3600 });
  const key = '/apps/configurations/deployments/endpointslices/statefulsets';
  for (const name of [key, key, `/apps/${LONG}`]) {
    await client.call(KV.methods.put, { key: Buffer.from(name), value: Buffer.from(LONG), lease });
  }
  for (const [at, word] of WORDS.entries()) {
    await client.put(`/apps/${word}/a`, 'v'.repeat(100 * 3 ** at));
  }
  const role = 'administrators';
  await client.call(Auth.methods.userAdd, { name: role, password: 'sesame' });
  await client.call(Auth.methods.roleAdd, { name: role });
  const perm = { permType: Permission_Type.READWRITE, key: Buffer.from(key) };
  await client.call(Auth.methods.roleGrantPermission, { name: role, perm });
  const tab = await Tab.open(t, chromium);

  /** Each view, and an element that shows that it has loaded. */
  const views = {
    health: '.members',
    'usage//apps/': '.map a',
    'keys//apps/': '.list a',
    [`key/${key}`]: '.value',
    [`history/${key}`]: '#changes',
    'compare//apps/?from=1': '.list .word',
    [`key//apps/${LONG}`]: '.chosen:has(h2 .long) .value',
    leases: 'td li a',
    users: '.names a',
  };
  for (const [view, loaded] of Object.entries(views)) {
    await t.test(view.slice(0, 30), async () => {
      await tab.visit(`${page}/ui#/${view}`);
      await tab.until(`document.querySelector('${loaded}')`);
      for (const width of [320, 390, 660, 970, 1200]) {
        await tab.look({ width, height: 720, scheme: 'light' });
        await tab.evaluate(LAID_OUT);
        assert.deepEqual(await tab.evaluate(BROKEN_WORDS), [], `at ${width} px`);
        const pageWidth = Number(await tab.evaluate('document.documentElement.scrollWidth'));
        assert.ok(pageWidth <= width, `${pageWidth} px wide at ${width} px`);
      }
    });
  }
});
