import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { shellLine } from '../../src/base/shell-line.js';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { Tab } from '../support/browser.js';
import { runCommand } from '../support/command.js';
import { EtcdClient } from '../support/etcd-client.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { DESKTOP, PHONE, savePicture } from './pictures.js';
import { startWithPage } from './served-page.js';

const claim = (metadata: object) =>
  JSON.stringify({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata });

test("a key's history shows an undo line that a shell can run", async (t) => {
  const chromium = requireProgram(t, 'chromium');
  if (chromium === undefined) return;
  const { member, page } = await startWithPage(t);
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const tab = await Tab.open(t, chromium);
  await tab.look(DESKTOP);

  /** Keys have one character for each byte. */
  const bytesOf = (key: string) => Buffer.from(key, 'latin1');
  async function put(key: string, ...values: string[]): Promise<number> {
    let revision = 0;
    for (const value of values) {
      const request = { key: bytesOf(key), value: Buffer.from(value) };
      revision = (await client.call(KV.methods.put, request)).header?.revision ?? 0;
    }
    return revision;
  }
  const get = async (key: string) =>
    (await client.call(KV.methods.range, { key: bytesOf(key) })).kvs[0]?.value.toString();
  const show = (key: string) => tab.visit(`${page}/ui#/history/${encodeURIComponent(key)}`);

  /** Copies the line once it has `flag`, and runs it with `--yes`. */
  async function runLine(flag: string): Promise<void> {
    await tab.shows(flag);
    await tab.evaluate(`navigator.clipboard.writeText = async (text) => { window.copied = text; };
      document.querySelector('.command button').click()`);
    const line = await tab.evaluate('copied');
    assert.equal(line, await tab.evaluate("document.querySelector('.command code').textContent"));
    const program = shellLine(process.execPath, join(repositoryRoot, 'bin', 'kvorum'));
    const flags = `--endpoints=${member.clientUrl} --command-timeout=60s --dial-timeout=60s --yes`;
    const script = `kvorum() { ${program} "$1" ${flags} "\${@:2}"; }\n${line}`;
    const { exitCode, stderr } = await runCommand('bash', ['-c', script]);
    assert.equal(exitCode, 0, stderr);
  }

  await t.test('for any key, and for that key alone', async () => {
    for (const key of [
      '--help',
      `<b>it's  "$(echo x)" \\ *`,
      "-\xff\n'a1",
      '\xc3\xa4',
      '\xef\xbb\xbfa',
    ]) {
      await put(key, 'good');
      await put(`${key}2`, 'other');
      const revision = await put(key, 'bad');
      await show(key);
      await runLine(`--until=${revision}`);
      assert.deepEqual([await get(key), await get(`${key}2`)], ['good', 'other']);
    }
  });

  await t.test('but not for a key with a zero byte, which a shell would cut off', async () => {
    await put('a\0b', 'good', 'bad');
    await show('a\0b');
    await tab.shows('zero byte');
    assert.equal(await tab.evaluate("document.querySelector('.command')"), null);
  });

  await t.test('back to the chosen version, whose own revision is compacted', async () => {
    const first = await put('/chosen', 'good');
    await client.call(KV.methods.compact, { revision: await put('/other', '') });
    const last = await put('/chosen', 'bad', 'worse');
    await show('/chosen');
    await tab.shows(`--until=${last}`);
    await tab.evaluate(
      `document.querySelector('[aria-label^="Use ${first} as the older"]').click()`,
    );
    await runLine(`--rev=${first + 1}`);
    assert.equal(await get('/chosen'), 'good');
  });

  await t.test('back before a deletionTimestamp that is on another page', async () => {
    const key = '/registry/persistentvolumeclaims/shop/data';
    const lastGood = await put(key, claim({}));
    await put(key, ...Array(60).fill(claim({ deletionTimestamp: '2026-12-17T09:30:00Z' })));
    await client.delete(key);
    await show(key);
    await runLine(`--rev=${lastGood}`);
    assert.equal(await get(key), claim({}));
    await tab.look(PHONE);
    await tab.evaluate("document.querySelector('.command').scrollIntoView()");
    await tab.until('document.documentElement.scrollWidth <= innerWidth');
    await savePicture(tab, 'phone-undo');
  });

  await t.test('for the whole deletion if only its mark is chosen', async () => {
    const key = '/registry/persistentvolumeclaims/shop/marked';
    const marked = claim({ deletionTimestamp: '2026-12-17T09:30:00Z' });
    const lastGood = await put(key, claim({}));
    const last = await put(key, marked, marked);
    await client.delete(key);
    await show(key);
    await tab.shows(`--until=${last + 1}`);
    for (const choice of [`${lastGood} as the older`, `${lastGood + 1} as the newer`])
      await tab.evaluate(`document.querySelector('[aria-label^="Use ${choice}"]').click()`);
    await tab.shows(`Undo revision ${lastGood + 1}`);
    await runLine(`--rev=${lastGood}`);
    assert.equal(await get(key), claim({}));
  });

  for (const [name, form] of [
    ['plain', (uid: string) => claim({ uid })],
    ['encrypted', (uid: string) => `k8s:enc:aescbc:v1:key1:${uid}`],
  ] as const) {
    await t.test(`with a warning if it removes a recreated object (${name})`, async () => {
      const key = `/registry/persistentvolumeclaims/shop/${name}`;
      const changed = await put(key, form('old'), form('old'));
      await show(key);
      await tab.shows(`--until=${changed}`);
      assert.equal(await tab.evaluate("document.querySelector('.problem')"), null);
      await client.delete(key);
      const recreated = await put(key, form('new'));
      await show('/chosen');
      await tab.shows('undo /chosen');
      await show(key);
      await tab.shows(`--until=${recreated}`);
      await tab.shows('Kubernetes may delete its data');
      await tab.evaluate(
        `document.querySelector('[aria-label^="Use ${changed} as the older"]').click()`,
      );
      await tab.shows(`--rev=${changed} --until=${recreated}`);
      await tab.shows('Kubernetes may delete its data');
    });
  }

  assert.deepEqual(tab.complaints, []);
});
