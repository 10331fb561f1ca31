import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { refusalOfAdmin } from '../api/index.js';
import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { maskArguments } from '../base/secrets.js';
import { type Profiler, ProfilerBusyError } from '../profiling/index.js';
import type { KvorumServer } from '../server/index.js';
import { hostOf } from './access.js';
import { refuseOtherMethods, sendText } from './answers.js';
import { RequestContext } from './gateway/request-context.js';

export const PROFILES_PATH = '/debug/pprof';

/** The same as in Go. */
const DEFAULT_SECONDS = 30;
/** The profiler keeps every sample, a thousand per second. */
export const MAX_SECONDS = 300;
/**
 * A client that reads nothing of a heap snapshot for this long is disconnected, because others may wait for
 * the next one.
 */
const SEND_TIMEOUT_MS = 60_000;

const compress = promisify(gzip);

export interface ProfilesDependencies {
  readonly server: KvorumServer;
  readonly profiler: Profiler;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface ProfilesOptions {
  /** Whether the certificates of clients identify users. */
  readonly certificatesNameUsers: boolean;
}

/** The available profiles, and V8's own format of each. */
const FORMATS = { profile: 'cpuprofile', heap: 'heapprofile', allocs: 'heapprofile' } as const;
type ProfileName = keyof typeof FORMATS;

const isProfileName = (name: string): name is ProfileName => Object.hasOwn(FORMATS, name);

/** `/debug/pprof/`: profiles of this process's CPU time and memory (`--enable-pprof`). */
export class Profiles {
  readonly #options: ProfilesOptions;
  readonly #dependencies: ProfilesDependencies;

  constructor(options: ProfilesOptions, dependencies: ProfilesDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Handles a request below {@link PROFILES_PATH}. */
  handle(
    request: IncomingMessage,
    response: ServerResponse,
    path: string,
    query: URLSearchParams,
  ): void {
    if (refuseOtherMethods(request, response)) return;
    this.#answer(path.slice(PROFILES_PATH.length + 1), query, request, response).catch(
      (error: unknown) => {
        if (response.headersSent) response.destroy();
        else sendText(response, statusOf(error), `${errorText(error)}\n`);
      },
    );
  }

  async #answer(
    name: string,
    query: URLSearchParams,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const format = query.get('format') ?? 'pprof';
    if (name === '') {
      response.writeHead(200, { 'Content-Type': 'text/html; charset=utf-8' }).end(INDEX);
    } else if (name === 'cmdline') {
      sendText(response, 200, maskArguments(process.argv).join('\0'));
    } else if (name === 'heap' && format === 'heapsnapshot') {
      await this.#sendSnapshot(request, response);
    } else if (isProfileName(name) && (format === 'pprof' || format === FORMATS[name])) {
      const isPprof = format === 'pprof';
      const profile = await this.#take(name, isPprof, query, goneSignal(response));
      await sendProfile(response, isPprof ? name : `etcd.${format}`, profile);
    } else {
      sendText(response, 404, UNKNOWN);
    }
  }

  /** Creates a profile: text in V8's format, or bytes for `go tool pprof`. */
  async #take(
    name: ProfileName,
    isPprof: boolean,
    query: URLSearchParams,
    signal: AbortSignal,
  ): Promise<Uint8Array | string> {
    const { profiler, clock } = this.#dependencies;
    const { cpuToPprof, heapToPprof } = await import('../profiling/pprof.js');
    if (name === 'profile') {
      const profile = await profiler.cpu(durationMs(query), signal);
      return isPprof ? cpuToPprof(profile, clock.unixMs()) : JSON.stringify(profile);
    }
    const isLive = name === 'heap';
    const profile = isLive
      ? await profiler.heap(/^[1-9]/.test(query.get('gc') ?? ''))
      : await profiler.allocations(durationMs(query), signal);
    if (!isPprof) return JSON.stringify(profile);
    return heapToPprof(profile, isLive ? 'inuse_space' : 'alloc_space', clock.unixMs());
  }

  /**
   * A heap snapshot contains keys, values and secrets, perhaps even private keys. So it is only for users
   * with the role `root` or, while authentication is disabled, for clients on this machine.
   */
  async #sendSnapshot(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { server, profiler, logger } = this.#dependencies;
    const refusal = await this.#refusalOfSnapshot(request);
    if (refusal !== undefined) {
      sendText(response, 403, `${refusal}\n`);
      return;
    }
    // The member does not respond while the heap is written, so a leader transfers its leadership first.
    const prepare = (): Promise<void> => server.leadership.transferOnStop();
    await profiler.snapshot(prepare, async (file, tookMs) => {
      const { size } = await file.stat();
      const took = `${Math.round(tookMs)}ms`;
      logger.warn('the server was paused for a heap snapshot', { took, 'size-bytes': size });
      response.setTimeout(SEND_TIMEOUT_MS, () => response.destroy());
      response.writeHead(200, { ...attachment('etcd.heapsnapshot'), 'Content-Length': size });
      await pipeline(file.createReadStream({ start: 0, autoClose: false }), response);
    });
  }

  async #refusalOfSnapshot(request: IncomingMessage): Promise<string | undefined> {
    const { server } = this.#dependencies;
    if (isFromOtherSite(request)) return 'web pages of other sites may not request heap snapshots';
    if (!server.auth.isEnabled) return refusalOfRemoteClient(request);
    const context = new RequestContext(request, this.#options.certificatesNameUsers);
    return (await refusalOfAdmin(server, context))?.message;
  }
}

/** The facts about a request that show where it comes from. */
export interface Origin {
  readonly headers: IncomingHttpHeaders;
  readonly socket: { readonly [Name in 'remoteAddress' | 'localAddress']?: Socket[Name] };
}

const LOOPBACK = /^(?:::1|\[::1\]|(?:::ffff:)?127\.[\d.]+)$/;

/**
 * Returns why a client may not get a heap snapshot while authentication is disabled; undefined if it may. The
 * requested host name is checked too, because a web page can point its own name to this machine (DNS
 * rebinding).
 */
export function refusalOfRemoteClient(request: Origin): string | undefined {
  const { remoteAddress, localAddress } = request.socket;
  // A closed TCP connection has no remote address either, but it still has a local one.
  const isUnix = remoteAddress === undefined && localAddress === undefined;
  const host = hostOf(request);
  const isHere =
    LOOPBACK.test(remoteAddress ?? '') && (host === 'localhost' || LOOPBACK.test(host));
  return isUnix || isHere
    ? undefined
    : 'heap snapshots are only available to clients on the same machine that use localhost or 127.0.0.1, ' +
        'or to users with the role root';
}

/** Whether a web page of another site caused the request; browsers report this in headers. */
function isFromOtherSite({ headers }: IncomingMessage): boolean {
  const site = headers['sec-fetch-site'] ?? 'none';
  return headers.origin !== undefined || (site !== 'none' && site !== 'same-origin');
}

async function sendProfile(
  response: ServerResponse,
  name: string,
  bytes: Uint8Array | string,
): Promise<void> {
  // Go's profiles are compressed files; others are at most compressed for the transfer.
  const body = typeof bytes === 'string' ? Buffer.from(bytes) : await compress(bytes);
  response.writeHead(200, { ...attachment(name), 'Content-Length': body.length });
  response.end(body);
}

function attachment(name: string): Record<string, string> {
  return {
    'Content-Type': 'application/octet-stream',
    'Content-Disposition': `attachment; filename="${name}"`,
    'X-Content-Type-Options': 'nosniff',
  };
}

/** A signal that is aborted when the client disconnects. */
function goneSignal(response: ServerResponse): AbortSignal {
  const controller = new AbortController();
  response.once('close', () => controller.abort());
  return controller.signal;
}

/** The duration of the measurement: `?seconds=`. */
function durationMs(query: URLSearchParams): number {
  const seconds = Number(query.get('seconds') ?? DEFAULT_SECONDS);
  if (seconds > 0 && seconds <= MAX_SECONDS) return seconds * 1000;
  throw new RangeError(`seconds must be more than 0, and ${MAX_SECONDS} at most`);
}

function statusOf(error: unknown): number {
  if (error instanceof RangeError) return 400;
  return error instanceof ProfilerBusyError ? 503 : 500;
}

const UNKNOWN = `This profile does not exist in a Node.js process; see ${PROFILES_PATH}/ for a list.\n`;

const row = (path: string, text: string): string =>
  `<tr><td><a href="${PROFILES_PATH}/${path}">${path}</a></td><td>${text}</td></tr>`;

const INDEX = `<!DOCTYPE html>
<title>${PROFILES_PATH}/</title>
<style>td { padding: 0.2em 1em 0.2em 0; vertical-align: top }</style>
<p>Profiles of this member, one at a time. <code>go tool pprof</code> reads those without a format, Chrome's developer
tools read the others. <code>seconds</code> may be up to ${MAX_SECONDS}.</p>
<table>
${[
  row('profile?seconds=30', "where the processor's time goes; slows the member by some percent"),
  row('profile?seconds=30&format=cpuprofile', 'the same'),
  row(
    'heap',
    'which functions allocated the objects in the heap; <code>gc=1</code> collects garbage first',
  ),
  row('heap?format=heapprofile', 'the same'),
  row(
    'allocs?seconds=30',
    'how much each function allocates, including garbage; <code>heap</code> then starts from zero',
  ),
  row('allocs?seconds=30&format=heapprofile', 'the same'),
  row(
    'heap?format=heapsnapshot',
    'all objects in the heap with their references, including keys, values and secrets. <b>The member does not respond ' +
      'meanwhile</b>, for about 10 s per 100 MB of heap, and needs several times the memory of it; one that leads ' +
      'hands over before',
  ),
  row('cmdline', 'the command line'),
].join('\n')}
</table>
`;
