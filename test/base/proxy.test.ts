import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, connect, type Server } from 'node:net';
import { pipeline } from 'node:stream';
import { test } from 'node:test';
import { proxyFor } from '../../src/base/go/proxy.js';
import { grpcClient } from '../../src/transport/grpc-js-client.js';
import { setProxyVariables } from '../support/forward-proxy.js';
import { freePorts } from '../support/ports.js';

test('NO_PROXY takes the forms that Go takes', () => {
  const cases: [list: string, direct: string, proxied: string][] = [
    ['', 'localhost 127.9.9.9 [::1]', 'a.test'],
    ['corp.test', 'corp.test s3.corp.test:9000', 'mycorp.test'],
    ['.corp.test', 's3.corp.test', 'corp.test'],
    ['*.corp.test', 's3.corp.test', 'corp.test'],
    [' A.test , b.test:443,', 'a.test b.test', 'b.test:9000'],
    ['10.0.0.0/8,fd00::/8', '10.1.2.3 [fd00::1] [::ffff:10.0.0.1]', '11.0.0.1 [fe00::1] a.test'],
    [
      '10.0.0.1:9000,fd00:0::1,[fd00::2]:1',
      '10.0.0.1:9000 [fd00::1] [fd00::2]:1',
      '10.0.0.1 [fd00::2]',
    ],
    ['.bücher.test', 'a.xn--bcher-kva.test', 'a.test'],
    ['a.test,*', 'b.test 10.0.0.1', ''],
    ['10.0.0.0/33,x/8,:443,[,0.1', '', '10.0.0.1 a.test'],
  ];
  for (const [NO_PROXY, direct, proxied] of cases) {
    const hosts = `${direct} ${proxied}`.trim().split(' ');
    const found = hosts.filter((host) =>
      proxyFor(new URL(`https://${host}`), { HTTPS_PROXY: 'p', NO_PROXY }),
    );
    assert.equal(found.join(' '), proxied, NO_PROXY);
  }
});

test('the scheme chooses the variable, upper case first, and a proxy speaks http by default', () => {
  const chosen = (environment: NodeJS.ProcessEnv) =>
    proxyFor(new URL('https://a.test'), environment)?.origin;
  assert.equal(chosen({ HTTPS_PROXY: 'upper:1', https_proxy: 'lower:1' }), 'http://upper:1');
  assert.equal(chosen({ HTTPS_PROXY: '', https_proxy: 'https://lower' }), 'https://lower');
  assert.equal(chosen({ HTTP_PROXY: 'p', ALL_PROXY: 'socks5://p' }), undefined);
  assert.equal(chosen({ all_proxy: 'http://p' }), 'http://p');
});

test('gRPC takes no proxy for http, and none for an exempt server', (t) => {
  const isDirect = (target: string): boolean => {
    const client = grpcClient(target);
    t.after(() => client.close());
    return client.getChannel().getTarget().endsWith(target);
  };
  setProxyVariables(t, { http_proxy: 'p', NO_PROXY: 'corp.test' });
  assert.ok(isDirect('a.test:1'));
  process.env.https_proxy = 'p';
  assert.ok(!isDirect('a.test:1'));
  for (const target of ['localhost:1', 'unix:/a', 'a.corp.test:1']) assert.ok(isDirect(target));
});

for (const name of ['HTTPS_PROXY', 'https_proxy', 'grpc_proxy']) {
  test(`the first gRPC call passes the proxy of ${name} if the direct way is refused`, async (t) => {
    const listen = async (server: Server): Promise<number> => {
      t.after(() => void server.close());
      await once(server.listen(0, '127.0.0.1'), 'listening');
      return (server.address() as AddressInfo).port;
    };
    const seen: unknown[] = [];
    const port = await listen(
      createHttp2Server((request, response) => {
        seen.push(request.authority);
        response.end();
      }),
    );
    const proxy = createServer().on('connect', ({ url, headers }, socket) => {
      seen.push(url, headers['proxy-authorization']);
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      pipeline(socket, connect(port, '127.0.0.1'), socket, () => {});
    });
    setProxyVariables(t, { [name]: `u:p%40@127.0.0.1:${await listen(proxy)}` });
    const target = `0.0.0.0:${await freePorts(1)}`;
    const client = grpcClient(target);
    t.after(() => client.close());
    await new Promise((resolve) =>
      client.makeUnaryRequest('/a/b', () => Buffer.of(), String, '', resolve),
    );
    assert.deepEqual(seen, [target, `Basic ${btoa('u:p@')}`, target]);
  });
}
