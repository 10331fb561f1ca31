/** What etcdctl makes of servers that answer in an unusual way. The texts are those of etcd's own etcdctl 3.7.1. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import {
  constants,
  createServer,
  type OutgoingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { frameMessage } from '../../src/cli/etcdctl/grpc/frames.js';
import { KV, LeaseKeepAliveResponse } from '../../src/proto/generated/etcdserverpb.js';
import { etcdctl } from './golden-replay.js';

const GRPC = { ':status': 200, 'content-type': 'application/grpc' };
/** A message without content. */
const EMPTY_MESSAGE = Buffer.alloc(5);

type Answer = (stream: ServerHttp2Stream, headers: OutgoingHttpHeaders) => void;

const put = (context: TestContext, answer: Answer, ...options: readonly string[]) =>
  run(context, answer, 'put', 'k', 'v', ...options);

/** Runs etcdctl against a server with these answers. */
async function run(context: TestContext, answer: Answer, ...args: readonly string[]) {
  const endpoints = `--endpoints=${await startServer(context, answer)}`;
  const { code, stdout, stderr } = await etcdctl([...args, endpoints]);
  return { code, stdout: stdout.toString(), stderr };
}

async function startServer(context: TestContext, answer: Answer): Promise<string> {
  const server = createServer();
  server.on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.on('error', () => {});
    answer(stream, headers);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  context.after(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const succeed = (stream: ServerHttp2Stream): void => {
  stream.respond(GRPC, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  stream.end(EMPTY_MESSAGE);
};

const end = (head: OutgoingHttpHeaders, body?: Buffer | string) => (stream: ServerHttp2Stream) => {
  stream.respond(head);
  stream.end(body);
};

const UNEXPECTED = 'unexpected HTTP status code received from server:';
const LATE = 'etcdserver: request timed out, waiting for the applied index took too long';

for (const [what, answer, error] of [
  [
    'a message beyond ASCII, with a stray percent sign',
    end({ ...GRPC, 'grpc-status': '5', 'grpc-message': 'caf%C3%A9 100% %zz' }),
    'code = NotFound desc = café 100% %zz',
  ],
  [
    'a status that is no number',
    end({ ...GRPC, 'grpc-status': 'abc' }),
    'code = Unknown desc = transport: malformed grpc-status: strconv.ParseInt: parsing "abc": invalid syntax',
  ],
  [
    'the page of a proxy',
    end({ ':status': 502, 'content-type': 'text/html' }, '<html>'),
    `code = Unavailable desc = ${UNEXPECTED} 502 (Bad Gateway); transport: received unexpected content-type "text/html"\ndata: "<html>"`,
  ],
  [
    'a page of a web server',
    end({ ':status': 200, 'content-type': 'text/html' }, '<html>'),
    `code = Unknown desc = ${UNEXPECTED} 200 (OK); transport: received unexpected content-type "text/html"\ndata: "<html>"`,
  ],
  [
    'no status',
    end(GRPC, EMPTY_MESSAGE),
    'code = Internal desc = server closed the stream without sending trailers',
  ],
  [
    'a compressed message',
    end({ ...GRPC, 'grpc-encoding': 'gzip' }, Buffer.of(1, 0, 0, 0, 0)),
    'code = Internal desc = grpc: Decompressor is not installed for grpc-encoding "gzip"',
  ],
  [
    'a message larger than any may be',
    end(GRPC, Buffer.of(0, 0xff, 0xff, 0xff, 0xff)),
    'code = ResourceExhausted desc = grpc: received message larger than max (4294967295 vs. 2147483647)',
  ],
  [
    'a reset',
    (stream: ServerHttp2Stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR),
    'code = Internal desc = stream terminated by RST_STREAM with error code: INTERNAL_ERROR',
  ],
  [
    'a cancellation',
    (stream: ServerHttp2Stream) => stream.close(constants.NGHTTP2_CANCEL),
    'code = Canceled desc = stream terminated by RST_STREAM with error code: CANCEL',
  ],
  [
    'an error of a member that clients do not know',
    end({ ...GRPC, 'grpc-status': '14', 'grpc-message': LATE }),
    `code = Unavailable desc = ${LATE}`,
  ],
  [
    'a login that is not possible',
    end({ ...GRPC, 'grpc-status': '2', 'grpc-message': 'auth: no password' }),
    'code = Unknown desc = auth: no password',
  ],
] as const) {
  test(`${what} is told as etcd's etcdctl tells it`, async (context) => {
    const { code, stderr } = await put(context, answer);
    assert.equal(stderr, `Error: rpc error: ${error}\n`);
    assert.equal(code, 1);
  });
}

test('a write that the server has refused untouched is sent again, once', async (context) => {
  for (const [refusals, expected] of [
    [1, 0],
    [2, 1],
  ]) {
    let calls = 0;
    const { code } = await put(context, (stream) => {
      if (++calls > (refusals as number)) succeed(stream);
      else stream.close(constants.NGHTTP2_REFUSED_STREAM);
    });
    assert.equal(code, expected);
    assert.equal(calls, 2);
  }
});

test('timeouts of any length can be given', async (context) => {
  const timeouts: unknown[] = [];
  for (const hours of [100, 1_000_000]) {
    const options = ['command-timeout', 'dial-timeout', 'keepalive-time', 'keepalive-timeout'];
    const { code, stderr } = await put(
      context,
      (stream, headers) => {
        timeouts.push(headers['grpc-timeout']);
        succeed(stream);
      },
      ...options.map((name) => `--${name}=${hours}h`),
    );
    assert.equal(code, 0, stderr);
  }
  // At most eight digits, says gRPC's specification.
  assert.deepEqual(timeouts, ['360000S', '60000000M']);
});

test('a watch ends if the server cannot serve it, and goes on after all other errors', async (context) => {
  const page = (status: number): Answer =>
    end({ ':status': status, 'content-type': 'text/html' }, '<html>');
  const text = 'transport: received unexpected content-type "text/html"\ndata: "<html>"';
  const refuse = end({ ...GRPC, 'grpc-status': '7' });
  for (const [last, reason] of [
    [
      page(500),
      `rpc error: code = Unknown desc = ${UNEXPECTED} 500 (Internal Server Error); ${text}`,
    ],
    [page(200), `rpc error: code = Unknown desc = ${UNEXPECTED} 200 (OK); ${text}`],
    [end({ ...GRPC, 'grpc-status': '0' }), 'EOF'],
  ] as const) {
    const answers: Answer[] = [
      page(503),
      (stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR),
      // What a member does with a client that does not read.
      (stream) => stream.close(constants.NGHTTP2_CANCEL),
      last,
    ];
    const answer: Answer = (...call) => (answers.shift() ?? refuse)(...call);
    const { code, stdout, stderr } = await run(context, answer, 'watch', 'k', '-w', 'json');
    const complaint = `watch was canceled (${reason})\nError: watch is canceled by the server\n`;
    assert.deepEqual([code, stderr, answers.length], [5, complaint, 0]);
    assert.deepEqual(JSON.parse(stdout), {
      Header: {},
      Events: null,
      CompactRevision: 0,
      Canceled: true,
      Created: false,
      CancelReason: '',
    });
  }
});

test('a lease is renewed once, also if the connection breaks before, or the command fails', async (context) => {
  const answers: Answer[] = [
    (stream) => stream.session?.destroy(),
    (stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR),
    (stream) => {
      stream.respond(GRPC);
      stream.write(frameMessage(LeaseKeepAliveResponse.encode({ id: 5n, ttl: 60 })));
    },
  ];
  const args = ['lease', 'keep-alive', '--once', '5'];
  const renewed = await run(context, (...call) => answers.shift()?.(...call), ...args);
  const stdout = 'lease 0000000000000005 keepalived with TTL(60)\n';
  assert.deepEqual(renewed, { code: 0, stdout, stderr: '' });
  const ended = await run(context, end({ ...GRPC, 'grpc-status': '0' }), ...args);
  assert.deepEqual(ended, { code: 2, stdout: '', stderr: 'Error: EOF\n' });
});

test('what a check has measured is told also if its keys cannot be deleted', async (context) => {
  const refuse = end({ ...GRPC, 'grpc-status': '14', 'grpc-message': 'etcdserver: no leader' });
  const endpoint = await startServer(context, (stream, headers) =>
    headers[':path'] === KV.methods.deleteRange.path ? refuse(stream) : succeed(stream),
  );
  const { code, stdout } = await etcdctl(['check', 'perf', `--endpoints=${endpoint}`], {
    onInterrupt(callback) {
      const timer = setTimeout(callback, 100);
      return () => clearTimeout(timer);
    },
  });
  const failure = 'FAIL: Cleanup failed during key deletion: ERROR(etcdserver: no leader)';
  const [first, second] = stdout.toString().split('\n');
  assert.deepEqual([code, first], [1, failure]);
  assert.match(second ?? '', /Throughput/);
});
