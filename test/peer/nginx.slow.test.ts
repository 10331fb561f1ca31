/** Members whose peer URLs are reverse proxies. nginx has its default buffering, and the usual lines for WebSockets. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';
import { waitUntil } from '../support/wait.js';

const NAMES = ['m1', 'm2', 'm3'];
/** A member reads two kinds of streams from each of its two peers. */
const STREAMS = 4;

interface Route {
  readonly proxyPort: number;
  readonly peerPort: number;
}

/** One nginx with a server for each route. */
class Nginx {
  readonly #program: string;
  readonly #directory: string;
  readonly #routes: readonly Route[];
  #child: ChildProcess | undefined;

  constructor(context: TestContext, program: string, routes: readonly Route[]) {
    this.#program = program;
    this.#directory = temporaryDirectory(context);
    this.#routes = routes;
    context.after(() => this.kill());
  }

  /** `version` is that of HTTP between nginx and the members. */
  #configure(version: string): void {
    const servers = this.#routes.map(
      ({ proxyPort, peerPort }) => `server {
        listen 127.0.0.1:${proxyPort};
        location / { proxy_pass http://127.0.0.1:${peerPort}; }
        location = /raft {
          if (-f "${this.#path('no-posts')}") { return 403; }
          proxy_pass http://127.0.0.1:${peerPort};
        }
      }`,
    );
    // The built-in paths may not be writable.
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (kind) => `${kind}_temp_path ${kind};`,
    );
    writeFileSync(
      this.#path('nginx.conf'),
      `daemon off;
      master_process off;
      ${process.getuid?.() === 0 ? 'user root;' : ''}
      pid nginx.pid;
      error_log stderr crit;
      events {}
      http {
        access_log off;
        ${paths.join('\n')}
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection $http_connection;
        proxy_http_version ${version};
        ${servers.join('\n')}
      }`,
    );
  }

  async start(version: string): Promise<void> {
    this.#configure(version);
    rmSync(this.#path('nginx.pid'), { force: true });
    const flags = ['-p', this.#directory, '-c', this.#path('nginx.conf'), '-e', 'stderr'];
    const child = spawn(this.#program, flags, { stdio: ['ignore', 'ignore', 'inherit'] });
    this.#child = child;
    // It writes the file once it listens.
    await waitUntil('nginx to listen', () => {
      assert.equal(child.exitCode, null, 'nginx has ended');
      return existsSync(this.#path('nginx.pid'));
    });
  }

  /** From now on, a Raft message passes only in a stream. */
  refusePosts(): void {
    writeFileSync(this.#path('no-posts'), '');
  }

  async kill(): Promise<void> {
    if (this.#child?.kill('SIGKILL') === true) await once(this.#child, 'exit');
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}

async function startBehindNginx(context: TestContext, program: string, version: string) {
  const ports = await freePorts(3 * NAMES.length);
  const plans = NAMES.map((name) => {
    const [clientPort = 0, peerPort = 0, proxyPort = 0] = ports.splice(0, 3);
    return { name, clientPort, peerPort, proxyPort, url: `http://127.0.0.1:${proxyPort}` };
  });
  const nginx = new Nginx(context, program, plans);
  await nginx.start(version);
  const directory = temporaryDirectory(context);
  const members = plans.map(({ name, clientPort, peerPort, url }) => {
    const flags = [
      `--initial-advertise-peer-urls=${url}`,
      `--initial-cluster=${plans.map((plan) => `${plan.name}=${plan.url}`).join()}`,
      '--election-timeout=2000',
    ];
    const dataDirectory = join(directory, name);
    const member = new Member({
      name,
      clientPort,
      peerPort,
      dataDirectory,
      flags,
      keptOutputLines: 10_000,
    });
    context.after(async () => void (await member.kill()));
    return member;
  });
  await Promise.all(members.map((member) => member.start()));
  const clients = members.map(({ clientAddress }) => new EtcdClient(clientAddress));
  for (const client of clients) context.after(() => client.close());
  return { nginx, members, clients };
}

/** How often each member has begun to read a stream. */
function streamsOpened(members: readonly Member[]): number[] {
  const line = /established TCP streaming connection.*stream-reader-type/g;
  return members.map(({ output }) => output.match(line)?.length ?? 0);
}

/** Writes through the leader and through both followers, and reads each value from all three. */
async function writeAndRead(clients: readonly EtcdClient[]): Promise<void> {
  for (const client of clients) {
    await waitUntil('a leader', () => client.range('none').catch(() => undefined));
  }
  for (const writer of clients) {
    for (const sizeBytes of [10, 1_000_000, 10]) {
      const value = randomBytes(sizeBytes / 2).toString('hex');
      await writer.put('key', value);
      for (const reader of clients) {
        const read = await reader.get('key');
        assert.ok(read?.value.toString() === value, `another value than that of ${sizeBytes} B`);
      }
    }
  }
}

test('streams carry all messages through nginx with HTTP/1.1, and after its restart with 1.0', async (context) => {
  const program = requireProgram(context, 'nginx');
  if (program === undefined) return;
  const { nginx, members, clients } = await startBehindNginx(context, program, '1.1');
  nginx.refusePosts();
  const useStreams = async (count: number): Promise<void> => {
    await waitUntil(
      () => `${count} streams of each member, not ${streamsOpened(members)}`,
      () => streamsOpened(members).every((opened) => opened >= count),
    );
    await writeAndRead(clients);
    // Raft would make up for a stream that breaks.
    assert.deepEqual(streamsOpened(members), [count, count, count]);
  };
  await useStreams(STREAMS);
  await nginx.kill();
  await nginx.start('1.0');
  await useStreams(2 * STREAMS);
});
