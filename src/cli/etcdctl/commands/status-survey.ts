/** Asks members how they are, in each way that may still work on a bad day. */
import { asError } from '../../../base/errors.js';
import { type Finding, listOf, lowQuota } from '../../../findings/catalog.js';
import type { StatusResponse } from '../../../proto/generated/etcdserverpb.js';
import { Position } from '../../../proto/generated/kvorumpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import type { Connection } from '../connection.js';
import { FINDINGS, isUnknownMethod } from '../inspect-methods.js';
import { MEMBER_LIST, STATUS } from '../methods.js';
import type { EndpointReport } from '../output/result.js';
import { getText } from '../plain-http.js';
import type { Session } from '../session.js';
import { LIST_PROBLEM } from './endpoint.js';
import { compareClusters } from './status-clusters.js';
import { recoveryOf } from './status-recovery.js';

/** If no quorum confirms the list of members in this time, that of one member will do. */
const CONFIRMATION_MS = 1000;
const NO_LOGIN = { user: '', password: '', prompt: '' };

type Told = Pick<EndpointReport, 'verdict' | 'findings' | 'notices' | 'restricted' | 'position'>;

export class Survey {
  /** What has kept the first list, login or status from coming. */
  failure: CommandError | undefined;
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  async run(): Promise<readonly EndpointReport[]> {
    await this.#session.prepare();
    const given = await this.#session.endpoints();
    const isCluster = this.#session.options.boolean('cluster');
    const endpoints = isCluster ? await this.#members(given) : given;
    const answers = await Promise.all(endpoints.map((endpoint) => this.#ask(endpoint)));
    const reports = await compareClusters(answers, (endpoint) => this.#confirmedMembers(endpoint));
    // Without --cluster, a member that nobody has tried to ask may have a leader.
    if (!isCluster) return reports;
    return reports.map((report) => ({ ...report, recovery: recoveryOf(report, reports) }));
  }

  async #members(given: string[]): Promise<string[]> {
    const timeoutMs = this.#session.commandTimeoutMs;
    const { connection } = await this.#connect(given);
    try {
      const { members } = await connection
        .unary(MEMBER_LIST, { linearizable: true }, Math.min(CONFIRMATION_MS, timeoutMs))
        .catch(() => connection.unary(MEMBER_LIST, { linearizable: false }, timeoutMs));
      return members.flatMap(({ clientUrls }) => clientUrls);
    } catch (error) {
      const urls = await this.#membersOfSurvivor(given, connection);
      if (urls !== undefined) return urls;
      this.failure ??= new CommandError(EXIT.error, `${LIST_PROBLEM}: ${asError(error).message}`);
      return given;
    }
  }

  /** The member list needs gRPC and a login. A survivor tells its members without either. */
  #membersOfSurvivor(given: string[], connection: Connection): Promise<string[] | undefined> {
    const answers = [
      connection.unary(FINDINGS, {}, this.#session.commandTimeoutMs),
      ...given.map((endpoint) => this.#byHttp(endpoint, '')),
    ];
    const lists = answers.map(async (answer) => {
      const urls = (await answer).position?.members.flatMap(({ clientUrls }) => clientUrls) ?? [];
      if (urls.length === 0) throw new Error('not a survivor');
      return urls;
    });
    return Promise.any(lists).catch(() => undefined);
  }

  async #confirmedMembers(endpoint: string): Promise<bigint[] | undefined> {
    const { connection } = await this.#connect([endpoint]);
    return await connection
      .unary(MEMBER_LIST, { linearizable: true }, this.#session.commandTimeoutMs)
      .then(
        ({ members }) => members.map(({ id }) => id),
        () => undefined,
      );
  }

  /** A login needs a quorum. Without it, members still tell their findings. */
  async #connect(endpoints: string[]): Promise<{ connection: Connection; refusal?: Error }> {
    const session = this.#session;
    try {
      return { connection: await session.connect(endpoints) };
    } catch (error) {
      if (!(error instanceof CommandError) || error.exitCode !== EXIT.badConnection) throw error;
      this.failure ??= error;
      const tls = await session.tlsSettings();
      return {
        connection: await session.connectTo({ endpoints, tls, ...NO_LOGIN }),
        refusal: error,
      };
    }
  }

  async #ask(endpoint: string): Promise<EndpointReport> {
    const { commandTimeoutMs: timeoutMs, terminal } = this.#session;
    const { connection, refusal } = await this.#connect([endpoint]);
    const [status, told] = await Promise.all([
      connection.unary(STATUS, {}, timeoutMs).catch(asError),
      connection.unary(FINDINGS, {}, timeoutMs).catch(asError),
    ]);
    if (status instanceof Error) {
      const { message } = refusal ?? status;
      terminal.writeError(`Failed to get the status of endpoint ${endpoint} (${message})\n`);
      this.failure ??= new CommandError(EXIT.error, '');
      return {
        endpoint,
        ...(told instanceof Error ? await this.#byHttp(endpoint, message) : told),
      };
    }
    const witness = await this.#check(endpoint, 'witness');
    const known = { endpoint, status, witness };
    if (!(told instanceof Error)) return { ...known, ...told };
    if (!isUnknownMethod(told))
      return { ...known, ...(await this.#byHttp(endpoint, told.message)) };
    const backup = await this.#check(endpoint, 'backup');
    return { ...known, ...infer(status, witness, backup) };
  }

  /** A member that has started without a quorum lets gRPC wait. */
  async #byHttp(endpoint: string, problem: string): Promise<Told> {
    const told = parseFindings(await getText(endpoint, '/findings', this.#session));
    return told ?? { verdict: '', findings: listOf({ no_answer: problem }), restricted: false };
  }

  /** The line of one of kvorum's checks in `/readyz`, up to a character that a terminal would obey. */
  async #check(endpoint: string, name: string): Promise<string | undefined> {
    const text = await getText(endpoint, `/readyz/${name}?verbose`, this.#session);
    return /^\[\+\]\w+ \w+: (\P{C}*)/u.exec(text)?.[1];
  }
}

/** What can be found out about an etcd or an earlier kvorum. */
function infer(status: StatusResponse, witness = '', backup = ''): Told {
  const alarm = (name: string) => status.errors.find((error) => error.includes(name));
  const inState = (state: string) => witness.startsWith(`${state}:`) && '';
  const findings = listOf({
    no_leader: status.leader === 0n && '',
    store_full: alarm('NOSPACE'),
    data_corrupt: alarm('CORRUPT'),
    quota_low: lowQuota(status.dbSize, status.dbSizeQuota),
    witness_alone: inState('alone'),
    witness_behind: inState('behind'),
    witness_unusable: inState('unusable'),
    backup_failing: /cannot be used: (.*)/.exec(backup)?.[1],
    backup_damaged: /cannot be restored: (.*)/.exec(backup)?.[1],
  });
  const verdict = 'this server lists no findings itself; its leader, alarms and size were checked';
  return { verdict, findings, restricted: false };
}

function parseFindings(text: string): Told | undefined {
  const fields = ['name', 'severity', 'summary', 'detail', 'advice'] as const;
  const isWhole = (one: Finding): boolean => fields.every((name) => typeof one[name] === 'string');
  try {
    const { verdict, findings, notices = [], position } = JSON.parse(text) as Told;
    if (typeof verdict !== 'string' || ![...findings, ...notices].every(isWhole)) return undefined;
    // The codec fills in missing fields, and gives the others their types or throws.
    const checked = position && Position.decode(Position.encode(position));
    return { verdict, findings, notices, restricted: true, position: checked };
  } catch {
    return undefined;
  }
}
