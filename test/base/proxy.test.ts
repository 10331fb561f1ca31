import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, connect, type Server } from 'node:net';
import { pipeline } from 'node:stream';
import { test } from 'node:test';
import { grpcRoute, proxyFor } from '../../src/base/go/proxy.js';
import { grpcClient } from '../../src/transport/grpc-js-client.js';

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

test('gRPC follows the same rules, with the proxy for https', () => {
  for (const name of ['https_proxy', 'grpc_proxy']) {
    assert.equal(grpcRoute('a.test:1', { [name]: 'p' }).target, 'dns:p:80');
  }
  assert.equal(grpcRoute('a.test:1', { HTTPS_PROXY: 'p' }).target, 'a.test:1');
  assert.equal(grpcRoute('a.test:1', { http_proxy: 'p' }).target, 'a.test:1');
  for (const target of ['localhost:1', 'unix:/a', 'a.corp.test:1']) {
    assert.equal(grpcRoute(target, { https_proxy: 'p', NO_PROXY: 'corp.test' }).target, target);
  }
});

test('a gRPC call passes the tunnel of a proxy', async (t) => {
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
  const route = grpcRoute('a.test:1', {
    https_proxy: `u:p%40@127.0.0.1:${await listen(proxy)}`,
  });
  const client = grpcClient(route);
  t.after(() => client.close());
  await new Promise((resolve) =>
    client.makeUnaryRequest('/a/b', () => Buffer.of(), String, '', resolve),
  );
  assert.deepEqual(seen, ['a.test:1', `Basic ${btoa('u:p@')}`, 'a.test:1']);
});
