import type { IncomingMessage, ServerResponse } from 'node:http';
import { refuseOtherMethods, sendText } from './answers.js';

const PROBE = /^GET \/(?:health|livez|readyz)[/? ]/;

const SCRAPE = /^GET \/metrics[? ]/;
const REPAIR_TEXT = '[-]data_corruption failed: the store is damaged, and is being repaired\n';

/** The only metric of a member whose store is being repaired; that of one which runs is 0. */
export const DAMAGED_METRIC = {
  name: 'kvorum_store_damaged',
  help: '1 while the store is damaged and is being repaired.',
} as const;

/** Whether the first bytes of an HTTP/1.1 connection are a health probe, or ask for the metric of a repair. */
export function isProbe(first: Buffer, isRepairing = false): boolean {
  const text = first.toString('latin1', 0, 'GET /metrics?'.length);
  return PROBE.test(text) || (isRepairing && SCRAPE.test(text));
}

/**
 * Answers probes while the member is starting, for example while it converts etcd's data or loads a large
 * store. The process is alive but not ready. If it were restarted now, it would have to start from the
 * beginning.
 */
export function answerWhileStarting(
  request: IncomingMessage,
  response: ServerResponse,
  isRepairing = false,
): void {
  request.resume();
  if (request.httpVersionMajor === 1) response.setHeader('Connection', 'close');
  if (refuseOtherMethods(request, response)) return;
  // As in the running member, parse the path by hand: clients can send text that is not a valid URL.
  const [path = '/', ...rest] = (request.url ?? '/').split('?');
  if (/^\/livez(?:\/|$)/.test(path)) sendText(response, 200, 'ok\n');
  else if (path === '/health') {
    const isAlive = new URLSearchParams(rest.join('?')).get('serializable') === 'true';
    const health = isAlive ? 'true' : 'false';
    const reason = isRepairing ? 'REPAIRING' : 'STARTING';
    sendText(response, isAlive ? 200 : 503, `${JSON.stringify({ health, reason })}\n`);
  } else if (isRepairing && path === '/metrics') {
    const { name, help } = DAMAGED_METRIC;
    sendText(response, 200, `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${name} 1\n`);
  } else {
    sendText(
      response,
      503,
      isRepairing ? REPAIR_TEXT : '[-]started failed: the member is still starting\n',
    );
  }
}
