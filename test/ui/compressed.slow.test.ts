import assert from 'node:assert/strict';
import test from 'node:test';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { connect } from '../backup/saved.js';
import { deflated, recorded } from '../kubernetes/support/frames.js';
import { Tab } from '../support/browser.js';
import { requireProgram } from '../support/programs.js';
import { startWithPage } from './served-page.js';

test('the web UI shows, compares and masks compressed objects', async (t) => {
  const chromium = requireProgram(t, 'chromium');
  if (chromium === undefined) return;
  const { member, page } = await startWithPage(t);
  const client = connect(t, member);
  const tab = await Tab.open(t, chromium);
  async function show(view: string, key: string, value: Buffer, text: string): Promise<string> {
    await client.call(KV.methods.put, { key: Buffer.from(key), value });
    await tab.visit(`${page}/ui#/${view}/${key}`);
    await tab.shows(text);
    return String(await tab.evaluate('document.body.innerText'));
  }
  const cart = (size: number) => Buffer.from(`{"apiVersion":"v1","kind":"Cart","size":${size}}`);

  assert.doesNotMatch(await show('key', '/pod', recorded('Pod').stored, 'kind: Pod'), /JSON/);
  await show('key', '/cart', deflated(cart(1)), 'size: 1');
  await tab.click('JSON');
  await tab.shows('"size": 1');
  await show('history', '/cart', cart(2), 'size: 2');
  await tab.until("document.querySelector('del')?.innerText.includes('size: 1')");

  const { stored } = recorded('Secret');
  assert.doesNotMatch(await show('key', '/secret', stored, '(masked, '), /Download|hex/);
  assert.doesNotMatch(
    await show('key', '/cut', stored.subarray(0, -1), 'checksum'),
    /Download|hex/,
  );
});
