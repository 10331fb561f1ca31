/** Forward proxies that misbehave, on loopback. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import type { TestContext } from 'node:test';

export const GRANTED = 'HTTP/1.1 200 OK\r\n\r\n';

/** Listens until the test ends, and returns the port. */
export async function listen(t: TestContext, server: Server, port = 0): Promise<number> {
  server.on('connection', (socket) => t.after(() => void socket.destroy()));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** A proxy that calls `answer` when it is asked. `sockets` are all that it has accepted. */
export async function forwardProxy(t: TestContext, answer: (socket: Socket) => void) {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on('error', () => {}).once('data', () => answer(socket));
  });
  return { sockets, address: `127.0.0.1:${await listen(t, server)}` };
}

/** The answer of a proxy that works, and connects to this port whatever it is asked for. */
export const carryTo =
  (port: number) =>
  (socket: Socket): void => {
    socket.write(GRANTED);
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => {});
  };

/** Replaces the proxy variables of this process until the test ends. */
export function setProxyVariables(t: TestContext, variables: NodeJS.ProcessEnv): void {
  const { env } = process;
  const others = Object.entries(env).filter(([name]) => !/_proxy$/i.test(name));
  process.env = { ...Object.fromEntries(others), ...variables };
  t.after(() => {
    process.env = env;
  });
}
