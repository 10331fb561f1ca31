/** Asks members for their state, with fallbacks for a cluster that is partly down. */
import { setTimeout as delay } from 'node:timers/promises';
import { asError } from '../../../base/errors.js';
import { escapeInvisible } from '../../../base/invisible.js';
import { type Finding, listOf, lowQuota } from '../../../findings/catalog.js';
import {
  Cluster,
  Maintenance,
  type StatusResponse,
} from '../../../proto/generated/etcdserverpb.js';
import {
  type FindingsResponse,
  Inspect,
  ListedMember,
  Position,
  SeenMember,
} from '../../../proto/generated/kvorumpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import type { Connection } from '../connection.js';
import { isUnknownMethod } from '../inspect-queries.js';
import type { EndpointReport } from '../output/result.js';
import { getText } from '../plain-http.js';
import type { Session } from '../session.js';
import { LIST_PROBLEM } from './endpoint.js';
import { compareClusters } from './status-clusters.js';
import { matchMembers, memberIdOf, type NamedMember, withClosedMembers } from './status-members.js';
import { recoveryBeside } from './status-recovery.js';
import { settlementOf } from './status-settlement.js';
import { rivalsOf, sidesOf } from './status-sides.js';

/** If no quorum confirms the list of members in this time, that of one member will do. */
const CONFIRMATION_MS = 1000;
/**
 * The delay before asking a member whether it is out of service. A member that serves has usually answered by then.
 */
const SERVICE_CHECK_MS = 250;
const NEVER = new Promise<never>(() => {});
/** The findings of a member that answers only probes. */
export const NOT_SERVING = ['starting', 'store_damaged', 'out_of_service'];
const NO_LOGIN = { user: '', password: '', prompt: '' };

type Told = Pick<
  EndpointReport,
  'verdict' | 'findings' | 'notices' | 'restricted' | 'position' | 'members'
> & {
  /** The last member list of a member that cannot open its data. The cluster may have changed since. */
  readonly lastMembers?: readonly NamedMember[] | undefined;
};

interface Link {
  readonly connection: Connection;
  /** Why the login has failed. */
  readonly refusal?: CommandError;
}

interface MemberList {
  readonly members: readonly NamedMember[];
  readonly failure?: CommandError | undefined;
}

interface Answers extends Link {
  readonly status: StatusResponse | Error;
  readonly told: FindingsResponse | Error;
}

export class Survey {
  /** The error that prevented the first member list, login or status. */
  failure: CommandError | undefined;
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  async run(): Promise<readonly EndpointReport[]> {
    await this.#session.prepare();
    const given = await this.#session.endpoints();
    const isCluster = this.#session.options.boolean('cluster');
    const members = isCluster ? await this.#members(given) : [];
    const urls = [...new Set(members.flatMap(({ clientUrls }) => clientUrls))];
    const answers = await Promise.all(
      (urls.length > 0 ? urls : given).map((url) => this.#ask(url, members)),
    );
    const compared = await compareClusters(
      withClosedMembers(matchMembers(answers, members), members),
      (endpoint) => this.#confirmedMembers(endpoint),
    );
    return withSteps(compared, members, isCluster);
  }

  /** Empty if no endpoint lists them. */
  async #members(given: string[]): Promise<readonly NamedMember[]> {
    const ifAllAreOut = Promise.all(given.map((endpoint) => this.#ifOutOfService(endpoint)));
    const { members, failure } = await Promise.race([
      this.#listMembers(given),
      ifAllAreOut.then(listOfAbsent),
    ]);
    this.failure ??= failure;
    return members;
  }

  async #listMembers(given: string[]): Promise<MemberList> {
    const timeoutMs = this.#session.commandTimeoutMs;
    const { connection, refusal } = await this.#connect(given);
    try {
      const { members } = await connection
        .unary(
          Cluster.methods.memberList,
          { linearizable: true },
          Math.min(CONFIRMATION_MS, timeoutMs),
        )
        .catch(() =>
          connection.unary(Cluster.methods.memberList, { linearizable: false }, timeoutMs),
        );
      const listed = members.map((member) => ({ ...member, id: member.id.toString(16) }));
      return { members: listed, failure: refusal };
    } catch (error) {
      const members = await this.#membersOfSurvivor(given, connection);
      if (members !== undefined) return { members, failure: refusal };
      // Each endpoint is asked next, and gets a line with its cause.
      return { members: [], failure: refusal ?? listFailure(asError(error).message) };
    }
  }

  /**
   * Resolves only if the member is out of service. Such a member resets gRPC connections, so gRPC calls would retry
   * until their deadline.
   */
  async #ifOutOfService(endpoint: string): Promise<Told> {
    await delay(SERVICE_CHECK_MS, undefined, { ref: false });
    const told = await this.#byHttp(endpoint, '').catch(() => NEVER);
    return told.findings.some(({ name }) => name === 'out_of_service') ? told : NEVER;
  }

  /**
   * The member list needs gRPC and a login. A survivor of a lost quorum reports its members without
   * either.
   */
  #membersOfSurvivor(given: string[], connection: Connection): Promise<NamedMember[] | undefined> {
    const answers = [
      connection.unary(Inspect.methods.findings, {}, this.#session.commandTimeoutMs),
      ...given.map((endpoint) => this.#byHttp(endpoint, '')),
    ];
    const lists = answers.map(async (answer) => {
      const members = (await answer).position?.members ?? [];
      if (members.every(({ clientUrls }) => clientUrls.length === 0))
        throw new Error('not a survivor');
      return members;
    });
    return Promise.any(lists).catch(() => undefined);
  }

  async #confirmedMembers(endpoint: string): Promise<bigint[] | undefined> {
    const { connection, refusal } = await this.#connect([endpoint]);
    this.failure ??= refusal;
    return await connection
      .unary(Cluster.methods.memberList, { linearizable: true }, this.#session.commandTimeoutMs)
      .then(
        ({ members }) => members.map(({ id }) => id),
        () => undefined,
      );
  }

  /** A login needs a quorum. Without it, members still report their findings. */
  async #connect(endpoints: string[]): Promise<Link> {
    const session = this.#session;
    try {
      return { connection: await session.connect(endpoints) };
    } catch (error) {
      if (!(error instanceof CommandError) || error.exitCode !== EXIT.badConnection) throw error;
      const tls = await session.tlsSettings();
      return {
        connection: await session.connectTo({ endpoints, tls, ...NO_LOGIN }),
        refusal: error,
      };
    }
  }

  async #call(endpoint: string): Promise<Answers> {
    const timeoutMs = this.#session.commandTimeoutMs;
    const link = await this.#connect([endpoint]);
    const [status, told] = await Promise.all([
      link.connection.unary(Maintenance.methods.status, {}, timeoutMs).catch(asError),
      link.connection.unary(Inspect.methods.findings, {}, timeoutMs).catch(asError),
    ]);
    return { ...link, status, told };
  }

  /** The report of an endpoint that gives no status. */
  #withoutStatus(endpoint: string, told: Told, problem = ''): EndpointReport {
    const found = told.findings.find(({ name }) => NOT_SERVING.includes(name));
    const absence =
      found?.name === 'out_of_service'
        ? ['it is out of service', escapeInvisible(found.detail)].filter(Boolean).join(': ')
        : 'it does not serve clients yet';
    const cause = found === undefined ? problem : absence;
    this.#session.terminal.writeError(
      `Failed to get the status of endpoint ${endpoint} (${cause})\n`,
    );
    this.failure ??= new CommandError(EXIT.error, '');
    const report = { endpoint, ...told };
    return { ...report, name: nameInPosition(report) };
  }

  /** `members` are those that are known already. */
  async #ask(endpoint: string, members: readonly NamedMember[]): Promise<EndpointReport> {
    const answers = await Promise.race([this.#call(endpoint), this.#ifOutOfService(endpoint)]);
    if ('verdict' in answers) return this.#withoutStatus(endpoint, answers);
    const { connection, refusal, status, told } = answers;
    this.failure ??= refusal;
    if (status instanceof Error) {
      const problem = causeOf(refusal ?? status, connection);
      const found = told instanceof Error ? await this.#byHttp(endpoint, problem) : told;
      return this.#withoutStatus(endpoint, found, problem);
    }
    const known = { endpoint, status, witness: await this.#check(endpoint, 'witness') };
    const isSelf = ({ id }: { id: bigint }): boolean => id === status.header?.memberId;
    const self = told instanceof Error ? undefined : told.members.find(isSelf);
    const [name, backup] = await Promise.all([
      self?.name || (members.length > 0 ? undefined : this.#listedName(connection, isSelf)),
      (told instanceof Error ? '' : told.backup) || this.#check(endpoint, 'backup'),
    ]);
    const named = { ...known, name, backup, release: self?.release || undefined };
    if (!(told instanceof Error)) return { ...told, ...named };
    if (isUnknownMethod(told)) return { ...named, ...infer(status) };
    return { ...named, ...(await this.#byHttp(endpoint, told.message)) };
  }

  /** For a member that does not send its name. Undefined without the right to list the members. */
  #listedName(
    connection: Connection,
    isSelf: (member: { id: bigint }) => boolean,
  ): Promise<string | undefined> {
    return connection
      .unary(Cluster.methods.memberList, { linearizable: false }, this.#session.commandTimeoutMs)
      .then(
        ({ members }) => members.find(isSelf)?.name,
        () => undefined,
      );
  }

  /**
   * Asks by HTTP, because a member that has started without a quorum does not answer gRPC calls.
   */
  async #byHttp(endpoint: string, problem: string): Promise<Told> {
    const told = parseFindings(await getText(endpoint, '/findings', this.#session));
    return told ?? { verdict: '', findings: listOf({ no_answer: problem }), restricted: false };
  }

  /** The line of one of kvorum's checks in `/readyz`, up to the first control character. */
  async #check(endpoint: string, name: string): Promise<string | undefined> {
    const text = await getText(endpoint, `/readyz/${name}?verbose`, this.#session);
    return /^\[\+\]\w+ \w+: (\P{C}*)/u.exec(text)?.[1];
  }
}

const listFailure = (reason: string): CommandError =>
  new CommandError(EXIT.error, `${LIST_PROBLEM}: ${reason}`);

/** The member list when all endpoints are out of service, taken from their findings. */
function listOfAbsent(answers: readonly Told[]): MemberList {
  const lists: (readonly NamedMember[])[] = [
    ...answers.map(({ position }) => position?.members ?? []),
    ...answers.map(({ lastMembers }) => lastMembers ?? []),
  ];
  const members = lists.find((list) => list.some(({ clientUrls }) => clientUrls.length > 0));
  if (members !== undefined) return { members };
  const reason = 'this member is out of service, and does not list them: ask another one';
  return { members: [], failure: listFailure(reason) };
}

/** Adds what to do. `isCluster`: all members were asked. */
export function withSteps(
  reports: readonly EndpointReport[],
  members: readonly NamedMember[],
  isCluster: boolean,
): EndpointReport[] {
  const sides = sidesOf(reports, members);
  return reports.map((report) => {
    const side = sides.find((each) => each.some((answer) => answer.report === report));
    if (side === undefined) return report;
    const rivals = rivalsOf(side, sides);
    // Without --cluster, a member that nobody has tried to ask may have a leader.
    const recoveries = new Map(
      isCluster ? side.map((own) => [own.report, recoveryBeside(rivals, own, reports)]) : [],
    );
    const first = [...recoveries.values()].find(Boolean);
    return {
      ...report,
      recovery: recoveries.get(report),
      settlement: settlementOf(side, rivals, members, first),
    };
  });
}

/** A call that finds no connection only runs into its deadline. The connection knows why. */
function causeOf({ message }: Error, { lastFailure }: Connection): string {
  const isKnown = lastFailure === undefined || message.includes(lastFailure);
  return isKnown ? message : `${message}: ${lastFailure}`;
}

const nameInPosition = (report: EndpointReport): string | undefined =>
  report.position?.members.find(({ id }) => id === memberIdOf(report))?.name;

/** What can be found out about an etcd, which reports no findings. */
function infer(status: StatusResponse): Told {
  const alarm = (name: string) => status.errors.find((error) => error.includes(name));
  const findings = listOf({
    no_leader: status.leader === 0n && '',
    store_full: alarm('NOSPACE'),
    data_corrupt: alarm('CORRUPT'),
    quota_low: lowQuota(status.dbSize, status.dbSizeQuota),
  });
  const verdict = 'this server lists no findings itself; its leader, alarms and size were checked';
  return { verdict, findings: findings.map(withStepsOfEtcd), restricted: false };
}

/** Unlike kvorum, an etcd neither shrinks its file nor clears its alarm by itself. */
function withStepsOfEtcd(finding: Finding): Finding {
  const { name, advice } = finding;
  if (name !== 'store_full' && name !== 'quota_low') return finding;
  const disarm = name === 'store_full' ? ', and `etcdctl alarm disarm`' : '';
  return {
    ...finding,
    advice: `${advice} An etcd then needs \`etcdctl defrag\` on one member after the other${disarm}.`,
  };
}

function parseFindings(text: string): Told | undefined {
  const fields = ['name', 'severity', 'summary', 'detail', 'advice'] as const;
  const isWhole = (one: Finding): boolean => fields.every((name) => typeof one[name] === 'string');
  try {
    const {
      verdict,
      findings,
      notices = [],
      position,
      members,
      lastMembers,
    } = JSON.parse(text) as Told;
    if (typeof verdict !== 'string' || ![...findings, ...notices].every(isWhole)) return undefined;
    // The codec fills in missing fields, and gives the others their types or throws.
    const checked = position && Position.decode(Position.encode(position));
    const seen = members?.map((member) =>
      SeenMember.decode(SeenMember.encode({ ...member, id: BigInt(`0x${member.id}`) })),
    );
    const last = lastMembers?.map(({ clientUrls, ...rest }) =>
      ListedMember.decode(ListedMember.encode({ ...rest, clientUrls: [...clientUrls] })),
    );
    const lists = { members: seen, lastMembers: last };
    return { verdict, findings, notices, restricted: true, position: checked, ...lists };
  } catch {
    return undefined;
  }
}
