import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { type Answer, listen, s3Error } from '../backup/s3-relay.js';
import { NO_CREDENTIALS } from '../backup/s3-server.js';

/** In what a service differs from Amazon's. */
export interface Rules {
  /** Whether `If-Match` holds for an object whose ETag is `tag` in quotes. */
  readonly matches?: (condition: string, tag: string) => boolean;
  /** With a clock, an object takes one write a second, even one whose condition fails. */
  readonly nowMs?: () => number;
  readonly conflict?: Answer;
  readonly missing?: Answer;
  readonly everyWrite?: Answer;
}

export const withoutQuotes = (condition: string, tag: string): boolean => condition === tag;

/** Starts a bucket with conditional writes; returns the variables that lead there. */
export async function startService(
  context: TestContext,
  rules: Rules,
): Promise<Record<string, string>> {
  const { matches = (condition, tag) => condition === `"${tag}"`, nowMs } = rules;
  const objects = new Map<string, { tag: string; body: Buffer }>();
  const freeAtMs = new Map<string, number>();
  let writes = 0;
  const read = (path: string): Answer => {
    const object = objects.get(path);
    if (object === undefined) return rules.missing ?? s3Error(404, 'NoSuchKey');
    return { status: 200, headers: { etag: `"${object.tag}"` }, body: object.body };
  };
  const write = (path: string, body: Buffer, condition: string | undefined): Answer => {
    if (nowMs !== undefined) {
      if (nowMs() < (freeAtMs.get(path) ?? 0)) return s3Error(429, 'TooManyRequests');
      freeAtMs.set(path, nowMs() + 1000);
    }
    const tag = objects.get(path)?.tag ?? '';
    const holds = condition === undefined ? tag === '' : matches(condition, tag);
    if (!holds) return rules.conflict ?? s3Error(412, 'PreconditionFailed');
    objects.set(path, { tag: `${++writes}`, body });
    return { ...read(path), body: '' };
  };
  const server = createServer((request, response) => {
    const [path = ''] = (request.url ?? '').split('?');
    const answer = (sent: Buffer): void => {
      const { status, headers, body } =
        request.method === 'GET'
          ? read(path)
          : (rules.everyWrite ?? write(path, sent, request.headers['if-match']));
      response.writeHead(status, headers).end(body);
    };
    buffer(request).then(answer, () => response.destroy());
  });
  const AWS_ENDPOINT_URL = `http://127.0.0.1:${await listen(context, server)}`;
  return {
    ...NO_CREDENTIALS,
    AWS_ENDPOINT_URL,
    AWS_ACCESS_KEY_ID: 'a',
    AWS_SECRET_ACCESS_KEY: 'b',
  };
}
