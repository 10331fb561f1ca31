/** The web UI, in a real browser, on a server that has an API server's recorded traffic. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { Permission_Type } from '../../src/proto/generated/authpb.js';
import { Auth, KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { readTrace } from '../compat/apiserver-trace.js';
import { readKnown } from '../kubernetes/known-objects.js';
import { Tab } from '../support/browser.js';
import { EtcdClient } from '../support/etcd-client.js';
import { requireProgram } from '../support/programs.js';
import { testDataPath } from '../support/repository.js';
import { DESKTOP, PHONE, PICTURES, savePicture } from './pictures.js';
import { startWithPage } from './served-page.js';

/** So many lines of the recording have objects of many kinds; all of them take some seconds. */
const RECORDED_LINES = PICTURES === undefined ? 1300 : Number.POSITIVE_INFINITY;
const WRITING = ['etcdserverpb.KV/Txn', 'etcdserverpb.Lease/LeaseGrant'];

const POD = '/registry/pods/shop/web-0';
const SECRET = '/registry/secrets/shop/database';
/** A key and a value that would be a program if the web UI took them for markup. */
const SCRIPT = '<img src=x onerror="window.isBroken=1">';

async function fill(client: EtcdClient): Promise<void> {
  const lines = readTrace(testDataPath('apiserver', 'apiserver-1.jsonl.br'));
  for (const line of lines.slice(0, RECORDED_LINES)) {
    if (line.kind !== 'call' || !WRITING.includes(line.method)) continue;
    await client.grpc.unary(line.method, line.request).catch(() => {});
  }
  const pod = readKnown('made-up.jsonl.br').find(({ yaml }) => yaml.includes('name: web-0'));
  const value = Buffer.from(pod?.value ?? '', 'base64');
  const changed = Buffer.from(value.toString('latin1').replace('2.4.1', '2.4.2'), 'latin1');
  for (const version of [value, changed]) {
    await client.call(KV.methods.put, { key: Buffer.from(POD), value: version });
  }
  const metadata = { name: 'database', namespace: 'shop' };
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata, data: { password: 'c2VzYW1l' } };
  await client.put(SECRET, JSON.stringify(secret));
  await client.put(`/${SCRIPT}`, SCRIPT);
  const { id: lease } = await client.call(Lease.methods.leaseGrant, { ttl: 600 });
  await client.call(KV.methods.put, { key: Buffer.from('/locks/leader'), lease });
}

/** Lets `reader`, whose password is `sesame`, read what is below `/registry/pods/` and nothing else. */
async function enableUsers(client: EtcdClient): Promise<void> {
  const { userAdd, userGrantRole, roleAdd, roleGrantPermission, authEnable } = Auth.methods;
  for (const name of ['root', 'reader']) {
    await client.call(roleAdd, { name });
    await client.call(userAdd, { name, password: 'sesame' });
    await client.call(userGrantRole, { user: name, role: name });
  }
  const key = Buffer.from('/registry/pods/');
  const rangeEnd = Buffer.from('/registry/pods0');
  const perm = { permType: Permission_Type.READ, key, rangeEnd };
  await client.call(roleGrantPermission, { name: 'reader', perm });
  await client.call(authEnable, {});
}

test('the web UI shows what a store holds', async (t) => {
  const chromium = requireProgram(t, 'chromium');
  if (chromium === undefined) return;
  const { member, page } = await startWithPage(t);
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const tab = await Tab.open(t, chromium);
  await Promise.all([fill(client), tab.look(DESKTOP)]);

  const show = (view: string): Promise<void> => tab.visit(`${page}/ui#/${view}`);
  const takePicture = (name: string): Promise<void> => savePicture(tab, name);

  await t.test('health: members, alarms, size, and plots', async () => {
    await show('');
    await tab.shows('RPC rate');
    await tab.shows('leader');
    await tab.until("document.querySelectorAll('.plot canvas').length === 3");
    await takePicture('health');
  });

  await t.test('a single member has no corruption checks to count', async () => {
    await tab.shows('no other member to compare with');
    assert.doesNotMatch(String(await tab.evaluate('document.body.innerText')), /0 passed/);
  });

  await t.test('the time axis shows the present from the start', async () => {
    await tab.click('Leases');
    await tab.until("!document.querySelector('.plot')");
    await tab.evaluate(`{
      const { prototype } = CanvasRenderingContext2D;
      const { fillText } = prototype;
      window.labels = [];
      prototype.fillText = function (text, ...rest) {
        if (this.textAlign === 'center') labels.push(text);
        fillText.call(this, text, ...rest);
      };
    }`);
    const openedMs = Date.now();
    await tab.click('Health');
    await tab.until("/\\d/.test(document.querySelector('.legend b').innerText) && labels.length");
    const seconds = Array.from({ length: 120 }, (_, at) => new Date(openedMs + (at - 1) * 1000));
    const near = seconds.map((time) => time.toTimeString().slice(0, 8));
    for (const label of (await tab.evaluate('labels')) as string[]) {
      assert.ok(near.includes(label), label);
    }
  });

  await t.test('what fills the store: prefixes that one can go into', async () => {
    await tab.click('Usage');
    await tab.shows('Old versions');
    await tab.click('registry/');
    await tab.shows('rbac.authorization.k8s.io/');
    await tab.until("document.querySelector('.map div div a')");
    await tab.until(`new Set([...document.querySelectorAll('.map > div')].map(
      (part) => getComputedStyle(part).backgroundColor)).size > 5`);
    await tab.until(`[...document.querySelectorAll('.map a')].every((label) => label.text === '' ||
      (label.scrollWidth <= label.clientWidth && label.scrollHeight <= label.clientHeight))`);
    await tab.until(
      "document.querySelectorAll('tr')[5].getBoundingClientRect().bottom < innerHeight",
    );
    await takePicture('usage');
  });

  await t.test('a Pod as YAML, found by a part of its name, by keyboard', async () => {
    await tab.click('Keys');
    await tab.type('input[name=text]', 'WEB-0');
    await tab.press('Enter', 13);
    await tab.shows('1 key matching');
    await tab.press('Tab', 9);
    await tab.evaluate("document.querySelector('.list a').focus()");
    await tab.press('Enter', 13);
    await tab.shows('image: registry.example.com/shop/web:2.4.2');
    const sizes = String(await tab.evaluate('document.body.innerText')).match(/\d+ bytes/g);
    assert.deepEqual(sizes, ['559 bytes', '559 bytes']);
    await takePicture('pod');
  });

  await t.test('a Secret is masked until somebody wants to see it', async () => {
    await show(`key/${SECRET}`);
    await tab.shows('password: (masked, 6 bytes)');
    assert.doesNotMatch(String(await tab.evaluate('document.body.innerText')), /Download/);
    await tab.click('Show Secret data');
    await tab.shows('password: c2VzYW1l');
  });

  await t.test('the history of a key, with what has changed', async () => {
    await show(`history/${POD}`);
    await tab.shows('This is the full history of this key.');
    await tab.until("document.querySelector('del')?.innerText.includes('web:2.4.1')");
    await tab.until("document.querySelector('ins')?.innerText.includes('web:2.4.2')");
    await takePicture('history');
  });

  await t.test('a prefix at two revisions', async () => {
    await show('compare//registry/pods/?from=1');
    await tab.shows('created');
  });

  await t.test('a prefix that has grown too large since is not loaded', async () => {
    const requestPut = (number: number) => ({
      requestPut: { key: Buffer.from(`/many/${number}`) },
    });
    for (let first = 0; first <= 50_000; first += 100) {
      const success = Array.from({ length: 100 }, (_, index) => requestPut(first + index));
      await client.call(KV.methods.txn, { success });
    }
    const revision = await client.put('/many/last', '');
    await show(`compare//many/?from=1&to=${revision}`);
    await tab.shows('choose a longer prefix');
    const range = { key: Buffer.from('/many/'), rangeEnd: Buffer.from('/many0') };
    await client.call(KV.methods.deleteRange, range);
  });

  await t.test('changes as they happen; markup in keys and values stays text', async () => {
    await show('watch/');
    await tab.shows('No events yet');
    // The watch begins a moment after the view is there.
    const writer = setInterval(() => void client.put(`/live/${SCRIPT}`, SCRIPT), 200);
    try {
      await tab.click(`/live/${SCRIPT}`);
    } finally {
      clearInterval(writer);
    }
    await tab.until(`document.querySelector('pre')?.innerText === ${JSON.stringify(SCRIPT)}`);
    await show(`key/${encodeURIComponent(`/${SCRIPT}`)}`);
    await tab.shows('Create revision');
    assert.equal(await tab.evaluate('window.isBroken'), undefined);
  });

  await t.test('changes go on when the server comes back, with those that nobody saw', async () => {
    await show('watch//away/');
    const writer = setInterval(() => void client.put('/away/0', 'x'), 200);
    try {
      await tab.shows('/away/0');
    } finally {
      clearInterval(writer);
    }
    await member.stop();
    await tab.shows('Connection lost');
    await member.start();
    await client.put('/away/1', 'x');
    await tab.shows('/away/1');
    await tab.until("!document.querySelector('.problem')");
  });

  await t.test('JSON is shown however deep it is', async () => {
    await client.put('/deep', `${'['.repeat(100_000)}${']'.repeat(100_000)}`);
    await show('key//deep');
    await tab.until("document.querySelector('.value pre')?.innerText.startsWith('[[[')");
  });

  const texts = (selector: string): Promise<unknown> =>
    tab.evaluate(`[...document.querySelectorAll('${selector}')].map((one) => one.textContent)`);

  await t.test('a key that equals the prefix is shown by its whole name', async () => {
    for (const key of ['/same/', '/same/a']) await client.put(key, 'x');
    await show('keys//same/');
    await tab.until("document.querySelectorAll('.list a').length === 2");
    assert.deepEqual(await texts('.list .code'), ['/same/', 'a']);
  });

  await t.test('a large tile shows the beginning of a name that is too long', async () => {
    for (const word of ['release-', 'x'])
      await client.put(`/long/${word.repeat(300)}`, 'v'.repeat(9000));
    await show('usage//long/');
    await tab.until("document.querySelector('.map a[title^=release]')");
    const labels = (await texts('.map a')) as string[];
    assert.match(labels.join(), /^release-[^,]+…\n\d[^,]+,x[x\n]+…\n\d/);
    await tab.until(`[...document.querySelectorAll('.map a')].every(
      (label) => label.scrollWidth <= label.clientWidth && label.scrollHeight <= label.clientHeight)`);
    await takePicture('long-names');
  });

  await t.test('invisible characters are seen in keys, values and changes', async () => {
    for (const name of ['\0', '\\x00', 'a ', 'a\u202eb', '\ufeffa']) {
      await client.put(`/odd/${name}`, 'plain');
    }
    await client.put('/odd/a ', '\ufeffa\u202eb\u009b\0\\x00 \nend\n');
    await show('key//odd/a%20');
    await tab.shows('\\ufeffa');
    await tab.shows('U+202E');
    const keys = ['\\x00', '\\\\x00', 'a\\x20', 'a\\u202eb', '\\ufeffa'];
    assert.deepEqual(await texts('.list .code'), keys);
    const marks = ['U+FEFF', 'U+202E', 'U+009B', 'U+0000', 'U+0020', 'U+000A'];
    assert.deepEqual(await texts('.value .invisible'), marks);
    await takePicture('invisible');
    for (const typed of keys) {
      await tab.type('input[name=text]', typed);
      await tab.press('Enter', 13);
      await tab.until(`((found) => found.length === 1 && found[0].textContent ===
        ${JSON.stringify(typed)})(document.querySelectorAll('.list .code'))`);
    }
    await show('history//odd/a%20');
    await tab.until("document.querySelector('ins')?.innerText.includes('\\\\u202e')");
  });

  await t.test('JSON is coloured, copied and downloaded, and never changed', async () => {
    const stored = '{"b":1.10,"2":1e400,"b":["\u200b",null]}';
    await client.put('/json', stored.replace('1.10', '1.1'));
    await client.put('/json', stored);
    await show('key//json');
    await tab.shows('"b": 1.10,\n  "2": 1e400,\n  "b": [\n    "U+200B",');
    assert.deepEqual(await texts('.value .name'), ['"b"', '"2"', '"b"']);
    assert.deepEqual(await texts('.value .literal'), ['1.10', '1e400', 'null']);
    await takePicture('json');
    await tab.evaluate(`
      navigator.clipboard.writeText = async (text) => { window.copied = text; };
      URL.createObjectURL = ((create) => (blob) => create(window.saved = blob))(URL.createObjectURL);
      addEventListener('click', (event) => event.target.download && event.preventDefault());`);
    await tab.click('Copy');
    await tab.shows('Copied');
    assert.equal(String(await tab.evaluate('copied')).replace(/[ \n]/g, ''), stored);
    await tab.click('Download');
    assert.equal(await tab.evaluate('saved.text()'), stored);
    await show('history//json');
    await tab.until("document.querySelector('ins')?.innerText.includes('\"b\": 1.10,')");
  });

  await t.test('YAML is coloured; the lines of a long text are not taken for names', async () => {
    await client.put('/yaml', JSON.stringify({ a: [{ b: 'c: 1\nd: 2', e: 3 }], f: 'g: h' }));
    await show('key//yaml');
    await tab.shows('"f": ');
    await tab.click('YAML');
    await tab.shows('e: 3');
    assert.deepEqual(await texts('.value .name'), ['a', 'b', 'e', 'f']);
    assert.deepEqual(await texts('.value .literal'), ['3']);
  });

  await t.test('health fits a small phone without a table that scrolls', async () => {
    await tab.look({ ...PHONE, width: 320 });
    await show('health');
    await tab.until("document.querySelectorAll('.plot canvas').length === 3");
    await tab.until(`[...document.querySelectorAll('header a, .panel, td')].every(
      (element) => element.getBoundingClientRect().right <= 320)`);
    await takePicture('phone-health');
    await tab.look(DESKTOP);
  });

  await t.test('leases, with the keys on them', async () => {
    await tab.click('Leases');
    await tab.shows('/locks/leader');
  });

  await t.test('no view is wider than a phone', async () => {
    await tab.look(PHONE);
    for (const view of ['', 'usage', 'keys//registry/', `key/${POD}`, `history/${POD}`, 'leases']) {
      await show(view);
      await tab.until("document.querySelector('main h1, main h2')");
      await tab.until('document.documentElement.scrollWidth <= innerWidth');
    }
    await show(`key/${POD}`);
    await tab.shows('image: ');
    await takePicture('phone');
    await tab.look(DESKTOP);
  });

  await t.test('with users one has to log in, and sees what one may read', async () => {
    await enableUsers(client);
    await show('watch/');
    await tab.shows('Authentication is enabled. Log in');
    await show('keys/');
    await tab.type('input[name=name]', 'reader');
    await tab.type('input[name=password]', 'wrong');
    await tab.press('Enter', 13);
    await tab.shows('authentication failed');
    await tab.type('input[name=password]', 'sesame');
    await tab.press('Enter', 13);
    await tab.shows('1 key that you can read');
    await show(`key/${SECRET}`);
    await tab.shows('permission denied: your roles do not grant read access');
    await tab.click('Log out');
    await tab.shows('Authentication is enabled. Log in');
  });

  await t.test('root sees all users and roles, others their own', async () => {
    const namesSeenBy = async (name: string): Promise<unknown> => {
      await tab.type('input[name=name]', name);
      await tab.type('input[name=password]', 'sesame');
      await tab.press('Enter', 13);
      await tab.shows('read prefix /registry/pods/');
      await tab.until("document.querySelectorAll('table').length === 2");
      await takePicture(`users-${name}`);
      const cells = "[...document.querySelectorAll('td:first-child')]";
      const names = await tab.evaluate(`${cells}.map((cell) => cell.innerText)`);
      await tab.click('Log out');
      return names;
    };
    await show('users');
    assert.deepEqual(await namesSeenBy('reader'), ['reader', 'reader']);
    assert.deepEqual(await namesSeenBy('root'), ['reader', 'root', 'reader', 'root']);
  });

  // Refused requests are what the last step is about, and lost or early ones the step with the restart.
  const expected =
    /status of (?:40[013]|503)|ERR_CONNECTION_(?:REFUSED|RESET)|ERR_EMPTY_RESPONSE|ERR_INCOMPLETE_CHUNKED_ENCODING/;
  const complaints = tab.complaints.filter((text) => !expected.test(text));
  assert.deepEqual(complaints, []);
});
