/** What the transports cost by themselves: h2load calls an echo handler on each, in a process of its own. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { parseArgs } from 'node:util';
import { createGrpcJsTransport } from '../src/transport/grpc-js-transport.js';
import { createHttp2Transport, type RpcMethod } from '../src/transport/index.js';
import { endWithUs } from './children.js';
import { type Benchmark, FLAGS, type NamedRow, type Options, optionsOf } from './command-line.js';
import { runH2load } from './h2load.js';
import type { Measures } from './measures.js';
import { runRounds } from './rounds.js';
import { measuresOf } from './rows/row.js';
import { SHAPES, type Shape, warmupOf } from './rows/shapes.js';
import { main, record } from './run.js';

const PATH = '/bench.Echo/Echo';
const MESSAGE_BYTES = 300;
const TRANSPORTS = [
  { title: 'grpc-js', create: createGrpcJsTransport },
  { title: 'kvorum', create: createHttp2Transport },
];

const ECHO: Benchmark<Shape & NamedRow> = {
  name: 'transports',
  command: 'node dist/bench/transport-echo.js',
  help: "Compares kvorum's transport with grpc-js, so the options for servers have no effect. A number is taken as --seconds.\n",
  takes: 'rows',
  rows: SHAPES.map((shape) => ({ ...shape, title: `echo, ${shape.connections}×${shape.streams}` })),
  defaults: { rounds: 5, seconds: 2, warmupMs: 1000 },
};

const echo: RpcMethod = {
  kind: 'unary',
  path: PATH,
  handle: (request, _context, responder) => responder.respond(null, request),
};

/** The process that serves: it reports its port, and runs until it is killed. */
function serve(title: string | undefined): void {
  const transport = TRANSPORTS.find((each) => each.title === title)?.create(
    {
      maxReceiveBytes: 2 * 1024 * 1024,
      maxConcurrentStreams: 2 ** 32 - 1,
      keepaliveMinTimeMs: 5000,
      keepaliveIntervalMs: 2 * 3600 * 1000,
      keepaliveTimeoutMs: 20_000,
    },
    [echo],
  );
  const server = createServer({ noDelay: true }, (socket) => transport?.accept(socket));
  server.listen(0, '127.0.0.1', () => {
    const address = server.address();
    if (typeof address === 'object' && address !== null) process.send?.(address.port);
  });
}

async function measure(title: string, shape: Shape, { settings }: Options): Promise<Measures> {
  const child = fork(import.meta.filename, ['--serve', title]);
  endWithUs(child);
  try {
    const [port] = (await once(child, 'message')) as [number];
    const result = await runH2load({
      ...shape,
      port,
      serverPid: Number(child.pid),
      profile: false,
      path: PATH,
      message: Buffer.alloc(MESSAGE_BYTES),
      responseBytes: MESSAGE_BYTES + 5,
      warmupMs: warmupOf(shape, settings.warmupMs),
      durationMs: settings.durationMs,
    });
    return measuresOf(result);
  } finally {
    child.kill('SIGKILL');
  }
}

function readOptions(): Options<Shape & NamedRow> {
  const args = process.argv.slice(2);
  if (Number(args[0]) > 0) args.unshift('--seconds');
  return optionsOf(ECHO, parseArgs({ args, options: FLAGS, allowPositionals: true }));
}

if (process.argv[2] === '--serve') serve(process.argv[3]);
else {
  await main(readOptions, (options) =>
    record(options, {
      contenders: TRANSPORTS,
      compare: (shape, plan) =>
        runRounds(TRANSPORTS, plan, ({ title }) => measure(title, shape, options)),
    }),
  );
}
