import { get as getPlain } from 'node:http';
import { get as getSecure } from 'node:https';
import { asError } from '../../../base/errors.js';
import { readTlsClient, tlsDialer } from '../../../transport/tls/dialer.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { readBody } from '../plain-http.js';
import type { Session } from '../session.js';

const METRIC = /^process_resident_memory_bytes\s+(\S+)/m;

/**
 * The memory used by the server behind an endpoint, according to its metrics.
 * @throws CommandError after printing why it is unknown
 */
export async function residentBytes(
  endpoint: string,
  session: Session,
  moment: 'before' | 'after',
): Promise<number> {
  let complaint: string;
  try {
    const value = METRIC.exec(await fetchMetrics(endpoint, session))?.[1];
    if (value !== undefined) return Number(value);
    complaint = 'could not find: process_resident_memory_bytes';
  } catch (error) {
    complaint = `fetch error: ${asError(error).message}`;
  }
  const metric = 'process_resident_memory_bytes';
  const failure = `FAIL: Could not read ${metric} ${moment} the put operations.`;
  session.terminal.write(`${complaint}\n${failure}\n`);
  throw new CommandError(EXIT.error, '');
}

function fetchMetrics(endpoint: string, { options }: Session): Promise<string> {
  const hasScheme = /^https?:\/\//.test(endpoint);
  const url = `${hasScheme ? endpoint : `http://${endpoint}`}/metrics`;
  const createConnection = () => {
    const client = readTlsClient({
      certFile: options.text('cert'),
      keyFile: options.text('key'),
      caFile: options.text('cacert'),
      skipsVerification: options.boolean('insecure-skip-tls-verify'),
    });
    const { hostname, port } = new URL(url);
    const host = hostname.replace(/^\[|\]$/g, '');
    return tlsDialer(client, { host })({ host, port: Number(port || 443) });
  };
  return readBody(url.startsWith('https:') ? getSecure(url, { createConnection }) : getPlain(url));
}
