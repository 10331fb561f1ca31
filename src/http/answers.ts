import type { IncomingMessage, ServerResponse } from 'node:http';
import { posix } from 'node:path';
import type { Report } from '../findings/index.js';
import { type Cluster, formatId, type Member } from '../membership/index.js';
import { reportedVersion } from '../server/index.js';

/** Sends plain text like Go's http.Error, with the header that stops browsers from guessing its type. */
export function sendText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, {
    'Content-Type': 'text/plain; charset=utf-8',
    'X-Content-Type-Options': 'nosniff',
    'Content-Length': Buffer.byteLength(text),
  });
  response.end(text);
}

/** Redirects a path with empty or dotted parts to its normal form, like Go's mux. Returns whether it did. */
export function redirectToPlainPath(request: IncomingMessage, response: ServerResponse): boolean {
  const [path = '/', ...query] = (request.url ?? '/').split('?');
  // In Go, the gateway is registered as a directory.
  const plain =
    path === '/v3' ? '/v3/' : UNNORMALIZED_PATH.test(path) ? posix.normalize(path) : path;
  if (plain === path) return false;
  // Some versions of Node accept control characters in a path, but not in a header.
  const location = [plain, ...query].join('?').replace(/[^!-~\x80-\xff]/g, encodeURIComponent);
  const hasPage = request.method === 'GET';
  const page = `<a href="${location.replace(/["<>&]/g, encodeURIComponent)}">Temporary Redirect</a>.\n\n`;
  response.writeHead(307, {
    Location: location,
    ...(hasPage ? { 'Content-Type': 'text/html; charset=utf-8' } : {}),
  });
  response.end(hasPage ? page : '');
  return true;
}

const UNNORMALIZED_PATH = /^\/(?:.*\/)?(?:\/|\.\.?(?:\/|$))/;

/** Responds with 405 to every method except `method`; returns whether it did. */
export function refuseOtherMethods(
  request: IncomingMessage,
  response: ServerResponse,
  method: 'GET' | 'POST' = 'GET',
): boolean {
  if (request.method === method) return false;
  response.setHeader('Allow', method);
  sendText(response, 405, 'Method Not Allowed\n');
  return true;
}

/**
 * Answers `/findings`, which needs no authentication. `last` is the last member list of a member that cannot
 * open its data.
 */
export function sendFindings(
  response: ServerResponse,
  report: Pick<Report, 'verdict' | 'findings'> & Partial<Report>,
  last?: readonly Member[],
): void {
  const { verdict, findings, notices, position } = report;
  const members = report.members?.map((member) => ({ ...member, id: formatId(member.id) }));
  const lastMembers = last?.map(({ id, name, clientUrls, isLearner }) => ({
    id: formatId(id),
    name,
    clientUrls,
    isLearner,
  }));
  response.writeHead(200, { 'Content-Type': 'application/json', 'Cache-Control': 'no-store' });
  response.end(
    `${JSON.stringify({ verdict, findings, notices, position, members, lastMembers })}\n`,
  );
}

/** The body of /version. */
export function versionText(
  { version, storageVersion }: Pick<Cluster, 'version' | 'storageVersion'>,
  serverVersion = reportedVersion(version),
): string {
  return JSON.stringify({
    etcdserver: serverVersion,
    etcdcluster: version ?? 'not_decided',
    // etcd reports these values when there is no version.
    storage: storageVersion ?? '3.5.0',
  });
}
