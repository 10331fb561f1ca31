import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { CATALOG, listOf, SERVICE_CAUSES, withCauses } from '../findings/index.js';
import { formatId, type Member } from '../membership/index.js';
import { OUT_OF_SERVICE, type StartActivity } from '../server/index.js';
import { refuseOtherMethods, sendFindings, sendText } from './answers.js';
import { FINDING_METRIC } from './metrics/finding-families.js';

const PROBE = /^GET \/(?:health|livez|readyz|findings)[/? ]/;
/** The target may be a whole URL. */
const ORIGIN = /(?<=^GET )https?:\/\/[^/ ]*/i;
/** Enough for the longest host name. */
const EXAMINED_BYTES = 512;

const SCRAPE = /^GET \/metrics[? ]/;
const REPAIR_TEXT = '[-]data_corruption failed: the store is damaged, and is being repaired\n';

/** A member whose store is being repaired has only this metric and its finding. */
export const DAMAGED_METRIC = {
  name: 'kvorum_store_damaged',
  help: '1 while the store is damaged and is being repaired.',
} as const;

/** Whether the first bytes of an HTTP/1.1 connection are a health probe, or ask for the metric of a repair. */
export function isProbe(first: Buffer, isRepairing = false): boolean {
  const text = first.toString('latin1', 0, EXAMINED_BYTES).replace(ORIGIN, '');
  return PROBE.test(text) || (isRepairing && SCRAPE.test(text));
}

/**
 * Answers probes while the member is starting, for example while it converts etcd's data or loads a
 * large store. The process is alive but not ready. If it were restarted now, it would have to start
 * from the beginning. Once its data is open, `member` reports the findings.
 */
export function answerWhileStarting(
  request: IncomingMessage,
  response: ServerResponse,
  isRepairing = false,
  member?: RequestListener,
  activity?: StartActivity,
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
  } else if (path === '/findings') {
    const { text = '', waitsForMembers = false } = activity ?? {};
    const findings = listOf(
      isRepairing
        ? { store_damaged: text }
        : { waiting_for_members: waitsForMembers && text, starting: waitsForMembers ? '' : text },
    );
    if (member !== undefined) member(request, response);
    else sendFindings(response, { verdict: 'this member has not opened its data yet', findings });
  } else if (isRepairing && path === '/metrics') {
    const labels = `{name="store_damaged",severity="${CATALOG.store_damaged.severity}"}`;
    sendText(response, 200, raised(FINDING_METRIC, [labels]) + raised(DAMAGED_METRIC));
  } else {
    sendText(
      response,
      503,
      isRepairing ? REPAIR_TEXT : '[-]started failed: the member is still starting\n',
    );
  }
}

/** What a member may show while its data is closed. */
export interface ClosedData {
  /** Names the full directory. */
  readonly detail?: string;
  /** Undefined if the data has not been open in this process. */
  readonly lastMembers?: readonly Member[] | undefined;
  readonly initialNames?: readonly string[];
}

/** Answers probes while the disk is too full to open the data. */
export function answerOnFullDisk(
  request: IncomingMessage,
  response: ServerResponse,
  known: ClosedData = {},
): void {
  const [path = '/', ...rest] = (request.url ?? '/').split('?');
  const isSerializable = new URLSearchParams(rest.join('?')).get('serializable') === 'true';
  const found = { out_of_service: SERVICE_CAUSES.full.trouble, disk_full: known.detail ?? '' };
  const findings = withCauses(listOf(found), 'full', []);
  request.resume();
  if (refuseOtherMethods(request, response)) return;
  if (/^\/livez(?:\/|$)/.test(path)) sendText(response, 200, 'ok\n');
  else if (path === '/health') {
    const body = { health: `${isSerializable}`, reason: OUT_OF_SERVICE };
    sendText(response, isSerializable ? 200 : 503, `${JSON.stringify(body)}\n`);
  } else if (path === '/findings') {
    const verdict = `this member cannot open its data${membersText(known)}`;
    sendFindings(response, { verdict, findings }, known.lastMembers);
  } else if (path === '/metrics') {
    const labels = findings.map(({ name, severity }) => `{name="${name}",severity="${severity}"}`);
    sendText(response, 200, raised(FINDING_METRIC, labels));
  } else sendText(response, 503, `[-]started failed: ${OUT_OF_SERVICE}\n`);
}

function membersText({ lastMembers = [], initialNames = [] }: ClosedData): string {
  const names = lastMembers.map(({ id, name }) => name || formatId(id));
  if (names.length > 0) return `; the members were ${names.sort().join(', ')}`;
  // By default, `--initial-cluster` names only this member, which is not worth showing.
  if (initialNames.length < 2) return '';
  return `; --initial-cluster names ${initialNames.toSorted().join(', ')}`;
}

function raised({ name, help }: { name: string; help: string }, labelSets = ['']): string {
  const samples = labelSets.map((labels) => `${name}${labels} 1\n`);
  return `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${samples.join('')}`;
}
