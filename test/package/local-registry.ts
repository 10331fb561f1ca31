/** A program: as much of an npm and an OCI registry as npm and helm need. It prints its port. */
import { createHash } from 'node:crypto';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

const stored = new Map<string, { body: Buffer; type: string }>();

const digestOf = (body: Buffer) => `sha256:${createHash('sha256').update(body).digest('hex')}`;

function store(path: string, body: Buffer, type: string): void {
  stored.set(path, { body, type });
  if (path.startsWith('/v2/')) {
    stored.set(path.replace(/[^/]+$/, digestOf(body)), { body, type });
    return;
  }
  const files: Record<string, { data: string }> = JSON.parse(body.toString())._attachments;
  for (const [name, { data }] of Object.entries(files)) {
    stored.set(`${path}/-/${name}`, {
      body: Buffer.from(data, 'base64'),
      type: 'application/gzip',
    });
  }
}

const server = createServer(async (request, response) => {
  const [path = ''] = (request.url ?? '').split('?');
  const body = await buffer(request);
  const found = stored.get(path);
  if (request.method === 'POST') {
    response.writeHead(202, { location: path.replace('uploads/', 'upload') }).end();
  } else if (request.method === 'PUT') {
    store(path, body, request.headers['content-type'] ?? '');
    response.writeHead(201, { 'docker-content-digest': digestOf(body) }).end('{}');
  } else if (found === undefined) {
    response.writeHead(404).end('{}');
  } else {
    response.writeHead(200, {
      'content-type': found.type,
      'content-length': found.body.length,
      'docker-content-digest': digestOf(found.body),
    });
    response.end(found.body);
  }
});
server.listen(0, '127.0.0.1', () => console.log(`${(server.address() as AddressInfo).port}`));
