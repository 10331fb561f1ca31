/** Connections without end: the files of the process are kept for those who are served, and for its data. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { ServiceError } from '@grpc/grpc-js';
import { Maintenance, SnapshotRequest } from '../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../cluster/support/cluster.js';
import { runCommand } from '../support/command.js';
import { defragmentFully } from '../support/defragment.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { type Program, requireProgram, serverUnderTest } from '../support/programs.js';
import { waitUntil } from '../support/wait.js';
import { openFiles, untilFilesAtMost } from './support/holdings.js';

const PRLIMIT = 'prlimit';
const MAX_FILES = 400;
/** What etcd keeps for itself of the files that a process may open. */
const RESERVED_FILES = 150;

/** The server, which may open so many files. */
function limitedServer(prlimit: string): Program {
  const { command, leadingArguments, label } = serverUnderTest();
  const limit = `--nofile=${MAX_FILES}:${MAX_FILES}`;
  return { command: prlimit, leadingArguments: [limit, command, ...leadingArguments], label };
}

async function startLimited(context: TestContext, prlimit: string, metricsPort: number) {
  const program = limitedServer(prlimit);
  const flags = [`--listen-metrics-urls=http://127.0.0.1:${metricsPort}`];
  const member = await startMember(context, { program, flags });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await client.put('a', 'before');
  return { member, client };
}

/** Opens connections that say nothing; resolves when the system has made all of them. */
async function openMany(context: TestContext, port: number, count: number): Promise<Socket[]> {
  const sockets = Array.from({ length: count }, () => {
    const socket = connect(port, '127.0.0.1');
    socket.on('error', () => {});
    return socket;
  });
  context.after(() => {
    for (const socket of sockets) socket.destroy();
  });
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
  return sockets;
}

async function closeAll(member: Member, sockets: readonly Socket[], filesBefore: number) {
  for (const socket of sockets) socket.destroy();
  await untilFilesAtMost(member, filesBefore + 5);
}

test('connections leave files for the data, for probes and for other members', async (context) => {
  const prlimit = requireProgram(context, PRLIMIT);
  if (prlimit === undefined) return;
  const [metricsPort = 0] = await freePorts(1);
  const { member, client } = await startLimited(context, prlimit, metricsPort);
  const filesBefore = openFiles(member);
  const sockets = [
    ...(await openMany(context, member.clientPort, MAX_FILES)),
    ...(await openMany(context, member.peerPort, MAX_FILES)),
  ];
  await waitUntil(
    'refused connections',
    () => sockets.filter(({ closed }) => closed).length > MAX_FILES,
  );
  const held = openFiles(member) - filesBefore;
  assert.ok(held > 100 && held < MAX_FILES - RESERVED_FILES, `${held} connections`);
  assert.match(member.output, /"rejected connection: too many open connections"/);
  assert.equal((await fetch(`http://127.0.0.1:${metricsPort}/readyz`)).status, 200);
  await client.put('a', 'meanwhile');
  // Writes the tables of the database anew.
  await defragmentFully(client, `http://127.0.0.1:${metricsPort}`);
  await closeAll(member, sockets, filesBefore);
  assert.equal((await client.get('a'))?.value.toString(), 'meanwhile');
});

test('probes are answered although somebody holds every connection to the metrics port', async (context) => {
  const prlimit = requireProgram(context, PRLIMIT);
  if (prlimit === undefined) return;
  const [metricsPort = 0] = await freePorts(1);
  await startLimited(context, prlimit, metricsPort);
  const sockets = await openMany(context, metricsPort, MAX_FILES);
  for (const socket of sockets) socket.write('GET /health HTTP/1.1\r\nHost: a\r\n\r\n');
  assert.equal((await fetch(`http://127.0.0.1:${metricsPort}/readyz`)).status, 200);
});

test('a member comes back although somebody holds every connection to the peer port', async (context) => {
  const prlimit = requireProgram(context, PRLIMIT);
  if (prlimit === undefined) return;
  const cluster = await Cluster.start(context, { size: 3, program: limitedServer(prlimit) });
  const [besieged, other] = cluster.members;
  assert.ok(besieged !== undefined && other !== undefined);
  /** What it last said of the streams on which others receive its messages. */
  const lastWord = (): string => {
    const lines = besieged.output.split('\n');
    return lines.findLast((line) => line.includes('"stream-writer-type"')) ?? '';
  };
  await openMany(context, Number(new URL(besieged.peerUrl).port), MAX_FILES);
  await waitUntil('closed connections', () =>
    besieged.output.includes('too many open connections'),
  );
  assert.match(lastWord(), /"established TCP streaming connection/);
  await other.kill();
  await waitUntil('lost streams', () => lastWord().includes('"lost TCP streaming connection'));
  await other.start();
  await waitUntil('new streams', () =>
    lastWord().includes('"established TCP streaming connection'),
  );
});

test('without a file left for a connection the others are served on', async (context) => {
  const prlimit = requireProgram(context, PRLIMIT);
  if (prlimit === undefined) return;
  const [metricsPort = 0] = await freePorts(1);
  const { member, client } = await startLimited(context, prlimit, metricsPort);
  const filesBefore = openFiles(member);
  const limitFiles = async (count: number): Promise<void> => {
    const args = [`--pid=${member.pid}`, `--nofile=${count}:${MAX_FILES}`];
    assert.equal((await runCommand(prlimit, args)).exitCode, 0);
  };
  await limitFiles(filesBefore + 10);
  const sockets = await openMany(context, member.clientPort, 100);
  await waitUntil('refused connections', () => sockets.filter(({ closed }) => closed).length > 50);
  for (let round = 0; round < 20; round++) await client.put('a', `round ${round}`);
  await limitFiles(MAX_FILES);
  await closeAll(member, sockets, filesBefore);
  const newcomer = new EtcdClient(member.clientAddress);
  context.after(() => newcomer.close());
  assert.equal((await newcomer.get('a'))?.value.toString(), 'round 19');
});

test('a limit that leaves nothing for connections is told at the start', async (context) => {
  const prlimit = requireProgram(context, PRLIMIT);
  if (prlimit === undefined) return;
  const { command, leadingArguments } = serverUnderTest();
  const directory = join(temporaryDirectory(context), 'data');
  const args = [...leadingArguments, `--data-dir=${directory}`];
  const { exitCode, stderr } = await runCommand(prlimit, ['--nofile=150:150', command, ...args]);
  assert.equal(exitCode, 1);
  const last = JSON.parse(stderr.trim().split('\n').at(-1) ?? '');
  assert.equal(last.level, 'fatal');
  assert.equal(last.msg, 'file descriptor limit of etcd process is too low; please set higher');
  assert.deepEqual([last.limit, last['recommended-limit']], [150, 150]);
});

test('snapshots that nobody reads leave files for the data, and places for those who do', async (context) => {
  const prlimit = requireProgram(context, PRLIMIT);
  if (prlimit === undefined) return;
  const [metricsPort = 0] = await freePorts(1);
  const { member, client } = await startLimited(context, prlimit, metricsPort);
  await client.put('large', 'x'.repeat(1_000_000));
  const filesBefore = openFiles(member);
  const { path } = Maintenance.methods.snapshot;
  const refusals: string[] = [];
  const streams = Array.from({ length: 300 }, () => {
    const stream = client.grpc.serverStream(path, SnapshotRequest.encode({}));
    stream.on('error', ({ details }: ServiceError) => refusals.push(details));
    return stream;
  });
  await waitUntil('refused snapshots', () => refusals.length >= 280);
  assert.deepEqual(new Set(refusals), new Set(['etcdserver: too many requests']));
  assert.ok(openFiles(member) < filesBefore + 50, `${openFiles(member)} open files`);
  for (const stream of streams) stream.cancel();
  await client.put('a', 'afterwards');
  const blobs = await client.grpc.collect(path, SnapshotRequest.encode({}));
  assert.ok(blobs.length > 30);
});
