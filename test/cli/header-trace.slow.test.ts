import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requestHeaders } from '../../src/base/request-headers.js';
import { traceHeaders } from '../../src/daemon/header-trace.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';

test('GODEBUG=http2debug=2 prints what clients send as headers, but no token', async (context) => {
  const member = await startMember(context, { environment: { GODEBUG: 'http2debug=2' } });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await client.put('a', '1', { metadata: { token: 'secret' } });
  await member.stop();
  const printed = (name: string, value: string) =>
    member.output.includes(`http2: decoded hpack field header field "${name}" = "${value}"`);
  assert.ok(printed(':authority', member.clientAddress), member.output);
  assert.ok(printed('token', '(hidden)'));
  assert.ok(!member.output.includes('secret'));
});

test('headers that mistaken clients put secrets into are hidden too', () => {
  const lines: string[] = [];
  traceHeaders({ GODEBUG: 'http2debug=2' }, (line) => void lines.push(line));
  const names = ['Token', 'Authorization', 'grpc-metadata-token', 'proxy-authorization', 'cookie'];
  requestHeaders.publish([...names, 'password'].map((name) => ({ name, value: 'secret' })));
  assert.equal(lines.length, 6);
  assert.ok(!lines.join('').includes('secret'), lines.join(''));
});
