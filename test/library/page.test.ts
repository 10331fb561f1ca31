import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startServer } from 'kvorum';
import { freePorts } from '../support/ports.js';

test('a server inside this process serves its page, through which nothing can be written', async () => {
  const [port] = await freePorts(1);
  const page = `http://127.0.0.1:${port}`;
  await using etcd = await startServer({ flags: { 'listen-ui-urls': page } });
  const put = { method: 'POST', body: JSON.stringify({ key: btoa('a'), value: btoa('1') }) };
  assert.match(await (await fetch(`${page}/ui/`)).text(), /<title>kvorum/);
  assert.equal((await fetch(`${page}/v3/kv/put`, put)).ok, false);
  assert.match(await (await fetch(`${etcd.url}/v3/kv/put`, put)).text(), /"revision":"2"/);
});
