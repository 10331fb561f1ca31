import { asError } from '../../../base/errors.js';
import { formatDuration } from '../../../base/go/duration.js';
import {
  AlarmRequest_AlarmAction,
  AlarmType,
  Cluster,
  KV,
  Maintenance,
} from '../../../proto/generated/etcdserverpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { booleanOption, integerOption, type OptionSpec } from '../../framework/options.js';
import type { Command, CommandGroup } from '../command.js';
import { CallError, type Connection } from '../connection.js';
import type { EndpointHash, EndpointHealth, EndpointStatus } from '../output/result.js';
import type { Session } from '../session.js';

export const CLUSTER_OPTION: OptionSpec = booleanOption(
  'cluster',
  'use all members of the cluster instead of --endpoints',
);

export const LIST_PROBLEM = 'failed to fetch endpoints from etcd cluster member list';

/**
 * The endpoints for the request: those of --endpoints or, with --cluster, of all members.
 * @throws CommandError
 */
export async function selectEndpoints(session: Session): Promise<string[]> {
  await session.prepare();
  if (!session.options.boolean('cluster')) return session.endpoints();
  const connection = await session.connect();
  try {
    const request = { linearizable: true };
    const { members } = await connection.unary(
      Cluster.methods.memberList,
      request,
      session.commandTimeoutMs,
    );
    return members.flatMap((member) => member.clientUrls);
  } catch (error) {
    throw new CommandError(EXIT.error, `${LIST_PROBLEM}: ${asError(error).message}`);
  }
}

const PERMISSION_DENIED = 'etcdserver: permission denied';

const ALARM_NAMES: Readonly<Record<number, string>> = {
  [AlarmType.NOSPACE]: 'NOSPACE',
  [AlarmType.CORRUPT]: 'CORRUPT',
};

/** Why an endpoint that responds is unhealthy; empty if it is healthy. */
async function alarmProblem(connection: Connection, timeoutMs: number): Promise<string> {
  try {
    const request = { action: AlarmRequest_AlarmAction.GET };
    const { alarms } = await connection.unary(Maintenance.methods.alarm, request, timeoutMs);
    if (alarms.length === 0) return '';
    const names = alarms.map(({ alarm }) => `${ALARM_NAMES[alarm] ?? 'UNKNOWN'} `);
    return `Active Alarm(s): ${names.join('')}`;
  } catch {
    return 'Unable to fetch the alarm list';
  }
}

/** An endpoint is healthy if a linearizable read succeeds, or fails only because of missing permission. */
async function checkHealth(session: Session, endpoint: string): Promise<EndpointHealth> {
  const startMs = performance.now();
  const took = (): string => formatDuration(performance.now() - startMs);
  let time = '';
  let error = '';
  try {
    const connection = await session.connect([endpoint]);
    try {
      await connection.unary(
        KV.methods.range,
        { key: Buffer.from('health') },
        session.commandTimeoutMs,
      );
    } catch (failure) {
      const isDenied = failure instanceof CallError && failure.details === PERMISSION_DENIED;
      if (!isDenied) error = asError(failure).message;
    }
    time = took();
    error ||= await alarmProblem(connection, session.commandTimeoutMs);
  } catch (failure) {
    error = asError(failure).message;
  }
  return { endpoint, healthy: error === '', took: time, error };
}

const health: Command = {
  usage: 'endpoint health',
  summary: 'checks the health of each endpoint',
  options: [],
  async run(session) {
    const selected = await selectEndpoints(session);
    const endpoints = await Promise.all(selected.map((item) => checkHealth(session, item)));
    if (session.isSimple) {
      for (const { endpoint, error } of endpoints.filter((item) => item.error !== '')) {
        const problem = 'is unhealthy: failed to commit proposal:';
        session.terminal.writeError(`${endpoint} ${problem} ${error}\n`);
      }
    }
    session.print({ kind: 'endpointHealth', endpoints });
    if (endpoints.some(({ error }) => error !== '')) {
      throw new CommandError(EXIT.error, 'unhealthy cluster');
    }
  },
};

/** Sends a request to each endpoint in turn and reports failures; returns the last one. */
async function askEach<Answer>(
  session: Session,
  subject: string,
  ask: (connection: Connection) => Promise<Answer>,
): Promise<{ answers: { endpoint: string; answer: Answer }[]; failure: string | undefined }> {
  const answers: { endpoint: string; answer: Answer }[] = [];
  let failure: string | undefined;
  for (const endpoint of await selectEndpoints(session)) {
    const connection = await session.connect([endpoint]);
    try {
      answers.push({ endpoint, answer: await ask(connection) });
    } catch (error) {
      failure = asError(error).message;
      const complaint = `Failed to get the ${subject} of endpoint ${endpoint} (${failure})`;
      session.terminal.writeError(`${complaint}\n`);
    }
  }
  return { answers, failure };
}

/** The status of each endpoint that responds, and the last failure. */
async function statusOfEach(
  session: Session,
): Promise<{ endpoints: EndpointStatus[]; failure: string | undefined }> {
  const timeoutMs = session.commandTimeoutMs;
  const { answers, failure } = await askEach(session, 'status', (connection) =>
    connection.unary(Maintenance.methods.status, {}, timeoutMs),
  );
  return {
    endpoints: answers.map(({ endpoint, answer }) => ({ endpoint, status: answer })),
    failure,
  };
}

const status: Command = {
  usage: 'endpoint status',
  summary: 'shows version, size and raft state of each endpoint',
  options: [],
  async run(session) {
    const { endpoints, failure } = await statusOfEach(session);
    session.print({ kind: 'endpointStatus', endpoints });
    if (failure !== undefined) throw new CommandError(EXIT.error, '');
  },
};

const hashKv: Command = {
  usage: 'endpoint hashkv [options]',
  summary: 'shows the hash of the history on each endpoint',
  options: [integerOption('rev', 'revision up to which to hash, 0 for the latest')],
  async run(session, invocation) {
    const timeoutMs = session.commandTimeoutMs;
    const revision = invocation.options.integer('rev');
    const { answers, failure } = await askEach(session, 'hash', (connection) =>
      connection.unary(Maintenance.methods.hashKv, { revision: BigInt(revision) }, timeoutMs),
    );
    const endpoints: EndpointHash[] = answers.map(({ endpoint, answer }) => ({
      endpoint,
      hash: answer,
    }));
    session.print({ kind: 'endpointHash', endpoints });
    if (failure !== undefined) throw new CommandError(EXIT.error, failure);
  },
};

export const endpoint: CommandGroup = {
  summary: 'commands about the servers behind --endpoints',
  options: [CLUSTER_OPTION],
  commands: { health, status, hashkv: hashKv },
};
