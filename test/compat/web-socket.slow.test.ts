/** The gateway's streams as WebSockets, as etcd 3.7.1 speaks them. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { after, before, suite, test } from 'node:test';
import { WebSocket } from 'ws';
import { CleanupList } from '../support/cleanup.js';
import { type Member, startMember } from '../support/member.js';
import { requireProgram } from '../support/programs.js';

suite('a WebSocket of the gateway', { timeout: 60_000 }, () => {
  const cleanup = new CleanupList();
  let member: Member;

  before(async () => {
    member = await startMember(cleanup);
  });
  after(() => cleanup.run());

  /** Opens one; `frames` are those of the server. */
  const open = async (path: string, protocols: string[] = []) => {
    const socket = new WebSocket(`ws://${member.clientAddress}${path}`, protocols);
    const frames: string[] = [];
    socket.on('message', (data: Buffer, isBinary) => {
      frames.push(isBinary ? 'binary' : data.toString().replace(/"header":\{[^}]*\},?/, ''));
    });
    await once(socket, 'open');
    const waitForFrames = async (count: number): Promise<string[]> => {
      while (frames.length < count) await once(socket, 'message');
      return frames;
    };
    return { socket, waitForFrames };
  };

  test('frames of the client are the body, lines of the answer are frames', async () => {
    const { socket, waitForFrames } = await open('/v3/watch');
    socket.send('{"create_request":{"key":');
    socket.send(Buffer.from('"YQ=="}} {"create_request":{"key":"Yg==","watch_id":4}}'));
    await waitForFrames(2);
    await fetch(`${member.clientUrl}/v3/kv/put`, {
      method: 'POST',
      body: JSON.stringify({ key: 'YQ==', value: Buffer.alloc(300_000).toString('base64') }),
    });
    const [created, other, events = ''] = await waitForFrames(3);
    assert.equal(created, '{"result":{"created":true}}');
    assert.equal(other, '{"result":{"watch_id":"4","created":true}}');
    assert.match(events, /^\{"result":\{"events":\[\{"kv":\{"key":"YQ==",.*\}\}\]\}\}$/);
    socket.close(1000);
    assert.equal((await once(socket, 'close'))[0], 1000);
  });

  test('what is not there is said in a frame', async () => {
    const { socket, waitForFrames } = await open('/v3/nowhere');
    const closed = once(socket, 'close');
    assert.deepEqual(await waitForFrames(1), ['{"code":5,"message":"Not Found"}']);
    await closed;
  });

  test('a token comes as a protocol, and is acknowledged', async () => {
    const { socket } = await open('/v3/watch', ['Bearer', 'token.1']);
    assert.equal(socket.protocol, 'Bearer');
    socket.terminate();
  });

  test('pages of other origins than --cors names get none', async (context) => {
    const { clientAddress } = await startMember(context, { flags: ['--cors=http://a.com:80'] });
    const statusFor = async (origin: string): Promise<number | undefined> => {
      const socket = new WebSocket(`ws://${clientAddress}/v3/watch`, { origin });
      socket.on('error', () => {});
      const opened = once(socket, 'upgrade');
      const refused = once(socket, 'unexpected-response');
      const [first, second] = await Promise.race([opened, refused]);
      socket.terminate();
      return ((second ?? first) as IncomingMessage).statusCode;
    };
    assert.equal(await statusFor('http://a.com:80'), 101);
    assert.equal(await statusFor('http://b.com'), 501);
  });

  test('who asks for HTTP/2 in passing is answered with HTTP/1.1', (context) => {
    if (requireProgram(context, 'curl') === undefined) return;
    const url = `${member.clientUrl}/v3/kv/range`;
    const flags = ['--http2', '--silent', '--max-time', '10', '--write-out', ' %{http_version}'];
    const { stdout } = spawnSync('curl', [...flags, '--data', '{"key":"bm9uZQ=="}', url]);
    assert.match(stdout.toString(), /^\{"header":\{.*\}\} 1\.1$/);
  });
});
