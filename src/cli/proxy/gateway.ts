import { systemClock } from '../../base/clock.js';
import { splitAddresses } from '../../base/go/endpoint.js';
import type { Logger } from '../../base/logger.js';
import { maxOpenFiles } from '../../base/process-limits.js';
import { systemRandom } from '../../base/random.js';
import { systemResolver } from '../../discovery/index.js';
import { joinHostPort, type ServiceRecord } from '../../discovery/srv-lookup.js';
import { parseHostPort } from '../../proxy/endpoints.js';
import { TcpGateway } from '../../proxy/tcp/gateway.js';
import type { Command, CommandGroup } from '../framework/command.js';
import {
  booleanOption,
  durationOption,
  listOption,
  type OptionSpec,
  type OptionValues,
  textOption,
} from '../framework/options.js';
import { discoveredEndpoints, failure, type ProxyContext, runService } from './process.js';

const OPTIONS: readonly OptionSpec[] = [
  textOption('listen-addr', '127.0.0.1:23790', 'address to listen on'),
  textOption('discovery-srv', '', 'domain whose SRV records name the servers'),
  textOption('discovery-srv-name', '', 'suffix of the SRV service name'),
  booleanOption('insecure-discovery', 'also use servers without TLS from SRV records'),
  textOption(
    'trusted-ca-file',
    '',
    'accepted without effect: TLS is handled by clients and servers',
  ),
  listOption('endpoints', '127.0.0.1:2379', 'servers to forward connections to'),
  durationOption(
    'retry-delay',
    '1m0s',
    'how long to wait before an unreachable server is tried again',
  ),
];

/** Files that the process needs for other things than connections: the log, the listener, Node's own. */
const RESERVED_FILES = 50;
/** Each forwarded connection uses two sockets. */
const FILES_PER_CONNECTION = 2;

const start: Command<ProxyContext> = {
  usage: 'gateway start',
  summary: 'Forwards TCP connections to the servers of a cluster',
  options: OPTIONS,
  run: ({ options }) => runService('info', (logger) => startGateway(options, logger)),
};

export const gatewayCommands: CommandGroup<ProxyContext> = {
  summary: 'A proxy for TCP connections',
  options: [],
  commands: { start },
};

async function startGateway(options: OptionValues, logger: Logger): Promise<TcpGateway> {
  const listenText = options.text('listen-addr');
  const address = parseHostPort(listenText);
  if (address === undefined) throw failure(`failed to validate listen address: ${listenText}`);
  const discovered = await discoveredEndpoints(options, logger);
  const given = splitAddresses(options.text('endpoints'));
  const endpoints = discovered.length > 0 ? discovered : given.map(parseEndpoint);
  if (endpoints.length === 0) throw failure('error parsing endpoint ""');
  await refuseOwnAddress(address, endpoints);
  const files = Math.floor((maxOpenFiles() - RESERVED_FILES) / FILES_PER_CONNECTION);
  const gateway = new TcpGateway(
    {
      ...address,
      endpoints,
      retryDelayMs: options.duration('retry-delay'),
      maxConnections: Math.max(1, files),
    },
    { clock: systemClock, logger, random: systemRandom },
  );
  await gateway.start();
  return gateway;
}

/** Parses `host:port`, with an optional scheme before it and an optional path after it. */
function parseEndpoint(text: string): ServiceRecord {
  const address = parseHostPort(text.replace(/^\w+:\/\//, '').replace(/\/.*$/, ''));
  if (address === undefined) throw failure(`error parsing endpoint ${JSON.stringify(text)}`);
  return { ...address, priority: 0, weight: 0 };
}

/** A gateway that forwards connections to itself would do so endlessly. */
async function refuseOwnAddress(
  own: { readonly host: string; readonly port: number },
  endpoints: readonly ServiceRecord[],
): Promise<void> {
  const ownAddress = own.host === '' ? '' : await lookUp('listen', own.host);
  for (const { host, port } of endpoints) {
    const address = await lookUp('endpoint', host);
    if (port !== own.port || address !== ownAddress) continue;
    const [from, to] = [joinHostPort(host, port), joinHostPort(address, port)];
    const listenText = joinHostPort(own.host, own.port);
    throw failure(
      `endpoint (${from}->${to}) should not resolve to the listen address (${listenText})`,
    );
  }
}

async function lookUp(role: string, host: string): Promise<string> {
  try {
    return await systemResolver.lookup(host);
  } catch {
    throw failure(`failed to resolve ${role} host: ${host}`);
  }
}
