/** Asks programs, etcd's and ours, whether they accept certificates. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { AddressInfo, Socket } from 'node:net';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { connect, createServer, type TlsOptions } from 'node:tls';
import type { Cleanup } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { oracleServer, type Program, requireProgram } from '../../support/programs.js';
import type { Form } from './certificate-forms.js';

/** The tests' own side shows whatever it is given, and completes no chain. */
export const ANYTHING = { ciphers: 'DEFAULT:@SECLEVEL=0', ca: [] };

export interface Oracle {
  readonly etcd: Program;
  readonly etcdctl: string;
  /** Built with Go 1.26 or later, whose rules are ours. */
  readonly hasNewGo: boolean;
}

/** The real etcd, and the etcdctl beside it. */
export function requireOracle(t: TestContext): Oracle | undefined {
  const etcd = oracleServer();
  if (etcd === undefined) return void requireProgram(t, 'etcd');
  const version = execFileSync(etcd.command, ['--version'], { encoding: 'utf8' });
  const hasNewGo = Number(/go1\.(\d+)/.exec(version)?.[1]) >= 26;
  return { etcd, etcdctl: join(dirname(etcd.command), 'etcdctl'), hasNewGo };
}

export function writeForm(cleanup: Cleanup, { cert, key, trusted }: Form) {
  const directory = temporaryDirectory(cleanup);
  const write = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  return {
    certFile: write('own.crt', cert),
    keyFile: write('own.key', key),
    caFile: write('ca.crt', trusted),
  };
}

/** Whether the server on a port answers a client with this certificate. */
export function answers(
  port: number,
  { cert, key }: { cert: string; key: string },
  path = '/version',
): Promise<boolean> {
  const socket = connect({
    host: '127.0.0.1',
    port,
    cert,
    key,
    rejectUnauthorized: false,
    ...ANYTHING,
  });
  socket.write(`GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`);
  return new Promise<boolean>((resolve) => {
    socket.on('data', (data) => resolve(String(data).startsWith('HTTP/1.1 200')));
    socket.on('error', () => resolve(false));
    socket.on('close', () => resolve(false));
  }).finally(() => socket.destroy());
}

/** A server that waits for its first client. `isSpokenTo`: that has sent something after the handshake. */
async function listenOnce(options: TlsOptions) {
  const server = createServer({ ...ANYTHING, ALPNProtocols: ['h2'], ...options });
  const sockets: Socket[] = [];
  server.on('connection', (socket: Socket) => sockets.push(socket));
  const isSpokenTo = new Promise<boolean>((resolve) => {
    server.on('tlsClientError', () => resolve(false));
    server.on('secureConnection', (socket) => {
      socket.on('data', () => resolve(true));
      socket.on('error', () => resolve(false));
      socket.on('close', () => resolve(false));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const close = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, isSpokenTo, close };
}

/** For each of some servers, whether an etcdctl with these flags speaks to it. */
export async function speaksTo(
  etcdctl: string,
  flags: readonly string[],
  servers: readonly TlsOptions[],
  environment: Readonly<Record<string, string>> = {},
): Promise<boolean[]> {
  const listening = await Promise.all(servers.map(listenOnce));
  const endpoints = `--endpoints=${listening.map(({ url }) => url).join()}`;
  const patience = ['--dial-timeout=60s', '--command-timeout=60s'];
  const child = spawn(etcdctl, [endpoints, ...patience, ...flags, 'endpoint', 'health'], {
    stdio: 'ignore',
    env: { PATH: process.env.PATH, ETCDCTL_API: '3', ...environment },
  });
  const ended = once(child, 'exit').then(() => false);
  try {
    return await Promise.all(listening.map(({ isSpokenTo }) => Promise.race([isSpokenTo, ended])));
  } finally {
    child.kill('SIGKILL');
    await ended;
    for (const { close } of listening) close();
  }
}
