import type { IncomingMessage, ServerResponse } from 'node:http';
import { promisify } from 'node:util';
import type { Backup } from '../backup/index.js';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { AlarmType, type KvorumServer, type WitnessStatus } from '../server/index.js';
import { refuseOtherMethods, sendText } from './answers.js';
import { hasHostName, type ReachedSource, reachedCheck } from './reached-check.js';

/** These run only with `?include=`. They are for a probe that also decides whether another member may be evicted. */
const ON_REQUEST: readonly string[] = ['disk'];

/** The parts of a member that are checked. */
export type HealthSource = Pick<
  KvorumServer,
  'alarms' | 'isLearner' | 'linearizableRead' | 'metrics' | 'store' | 'outOfServiceReason'
>;

type BackupHealth = Pick<Backup, 'behindMs' | 'failure' | 'damage' | 'hasFullBackup' | 'conflict'>;

/** The result of a check that has found a problem, but must not make the member unready. */
class Warning {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Rejects with the reason if the check fails. A text or {@link Warning} as its result is shown. */
export type HealthCheck = () => Promise<unknown>;

/** The results of one check in one group. */
export interface CheckResults {
  /** `livez` or `readyz`. */
  readonly type: string;
  readonly name: string;
  readonly succeeded: number;
  readonly failed: number;
  /** The latest result; undefined before the first. */
  readonly isHealthy: boolean | undefined;
}

/** The cheapest possible read: of a key that cannot exist. It is either serializable or linearizable. */
export async function readAnything(server: HealthSource, isSerializable: boolean): Promise<void> {
  if (!isSerializable) {
    if (server.outOfServiceReason) throw new Error(server.outOfServiceReason);
    await promisify(server.linearizableRead.bind(server))();
  }
  await server.store.whenReadable();
  server.store.range({ start: '', end: '', limit: 1 });
}

/** Whether the process is alive. Fails only for problems that a restart can solve. */
export function livenessChecks(server: HealthSource): Record<string, HealthCheck> {
  return { serializable_read: () => readAnything(server, true) };
}

/** Whether clients should use this member. */
export function readinessChecks(
  server: HealthSource &
    ReachedSource &
    Pick<KvorumServer, 'isVoter' | 'witness' | 'options' | 'forceDanger' | 'isStalled'>,
  backup?: BackupHealth,
): Record<string, HealthCheck> {
  return {
    // Only informative: a member without a working backup is still ready.
    ...(backup && { backup: async () => backupResult(backup) }),
    data_corruption: async () => {
      if (server.alarms.isRaised(AlarmType.corrupt)) throw new Error('alarm activated: CORRUPT');
    },
    serializable_read: async () => {
      if (server.outOfServiceReason) throw new Error(server.outOfServiceReason);
      await readAnything(server, true);
    },
    linearizable_read: async () => {
      // A hung disk counts only if clients notice it.
      if (server.isStalled) checkDisk(server);
      await readAnything(server, false);
    },
    disk: async () => checkDisk(server),
    non_learner: async () => {
      if (server.isLearner) throw new Error('not supported for learner');
      // A member that joins learns its role from the log, possibly while the other checks wait.
      if (!server.isVoter) throw new Error('this member does not know whether it has a vote');
    },
    ...(server.options.advertisePeerUrls.some(hasHostName) && { reached: reachedCheck(server) }),
    ...(server.options.forceNewCluster && {
      force_new_cluster: async () => server.forceDanger && new Warning(server.forceDanger),
    }),
    // Only informative, too: a member that runs alone is the one that clients need.
    ...(server.witness && { witness: async () => witnessResult(server.witness?.status) }),
  };
}

function checkDisk({ metrics: { logHungMs, storeHungMs } }: HealthSource): void {
  if (logHungMs + storeHungMs === 0) return;
  const seconds = ((logHungMs || storeHungMs) / 1000).toFixed(1);
  const target = logHungMs > 0 ? 'WAL' : 'store';
  throw new Error(`the disk hangs: a write to the ${target} has been waiting for ${seconds} s`);
}

/** `kvorum status` and the web UI read this line: `<state>: <reason>`. */
function witnessResult(status: WitnessStatus | undefined): string | Warning | undefined {
  if (status === undefined) return undefined;
  const text = `${status.state}: ${status.reason.replaceAll(/\s+/g, ' ')}`;
  return status.state === 'ready' ? text : new Warning(text);
}

function backupResult({
  behindMs,
  failure,
  damage,
  hasFullBackup,
  conflict,
}: BackupHealth): string | Warning {
  const behind = `${(behindMs / 1000).toFixed(1)} s behind`;
  const problems: string[] = [];
  if (damage !== undefined) problems.push(`it cannot be restored: ${damage}`);
  else if (!hasFullBackup) problems.push('it has no full backup yet');
  if (failure !== undefined) problems.push(`its location cannot be used: ${failure}`);
  if (conflict !== undefined) problems.push(conflict);
  return problems.length === 0 ? behind : new Warning([behind, ...problems].join('; '));
}

interface MutableResults {
  readonly type: string;
  readonly name: string;
  succeeded: number;
  failed: number;
  isHealthy: boolean | undefined;
}

/**
 * A group of checks with a common path, such as `/livez` and `/readyz`. Each check is also available
 * separately below that path.
 */
export class HealthChecks {
  readonly #path: string;
  readonly #checks: Readonly<Record<string, HealthCheck>>;
  readonly #logger: Logger;
  readonly #results: Record<string, MutableResults> = {};

  /** `type` is the path without its slash. */
  constructor(type: string, checks: Readonly<Record<string, HealthCheck>>, logger: Logger) {
    this.#path = `/${type}`;
    this.#checks = checks;
    this.#logger = logger;
    for (const name of Object.keys(checks)) {
      this.#results[name] = { type, name, succeeded: 0, failed: 0, isHealthy: undefined };
    }
  }

  get results(): readonly CheckResults[] {
    return Object.values(this.#results);
  }

  /** Handles a request to the group's path or one below it; returns false if the path does not exist. */
  handle(
    request: IncomingMessage,
    response: ServerResponse,
    path: string,
    query: URLSearchParams,
  ): boolean {
    const name = path.slice(this.#path.length + 1);
    const isGroup = path === this.#path;
    if (!isGroup && !(path.startsWith(`${this.#path}/`) && Object.hasOwn(this.#checks, name))) {
      return false;
    }
    if (refuseOtherMethods(request, response)) return true;
    const names = isGroup ? this.#selected(query) : [name];
    void this.#answer(response, path, names, query.has('verbose'));
    return true;
  }

  #selected(query: URLSearchParams): string[] {
    const excluded = query.getAll('exclude');
    const isWanted = (name: string): boolean =>
      !ON_REQUEST.includes(name) || query.getAll('include').includes(name);
    const names = Object.keys(this.#checks);
    const missing = excluded.filter((name) => name !== '' && !names.includes(name));
    if (missing.length > 0) {
      const fields = {
        'missing-health-checks': missing.map((name) => JSON.stringify(name)).join(),
      };
      this.#logger.warn('some health checks cannot be excluded', fields);
    }
    return names.filter((name) => isWanted(name) && !excluded.includes(name));
  }

  /** Never rejects. */
  async #answer(
    response: ServerResponse,
    path: string,
    names: readonly string[],
    isVerbose: boolean,
  ): Promise<void> {
    const lines = await Promise.all(names.map((name) => this.#run(name)));
    const reason = lines.map(({ text }) => text).join('');
    if (lines.some(({ isHealthy }) => !isHealthy)) {
      // Only a warning: probes often ask a member that is starting or waiting for others.
      this.#logger.warn('Health check error', { path, reason, 'status-code': 503 });
      sendText(response, 503, `${reason}\n`);
      return;
    }
    sendText(response, 200, isVerbose ? `${reason}ok\n` : 'ok\n');
  }

  async #run(name: string): Promise<{ readonly isHealthy: boolean; readonly text: string }> {
    const results = this.#results[name];
    const note = (isHealthy: boolean, text: string) => {
      if (results !== undefined) {
        results.isHealthy = isHealthy;
        if (isHealthy) results.succeeded++;
        else results.failed++;
      }
      return { isHealthy, text };
    };
    try {
      const message = await this.#checks[name]?.();
      if (message instanceof Warning) return note(true, `[+]${name} warning: ${message.text}\n`);
      return note(true, `[+]${name} ok${typeof message === 'string' ? `: ${message}` : ''}\n`);
    } catch (error) {
      const cause = errorText(error);
      return note(false, `[-]${name} failed: ${cause}\n`);
    }
  }
}
