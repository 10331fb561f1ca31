/** The clients of `full-disk.ts` and `hung-disk.ts`. They know all endpoints, and record what they experience. */
import { setTimeout as delay } from 'node:timers/promises';
import { KV } from '../src/proto/generated/etcdserverpb.js';
import type { KubernetesClient, List } from '../test/kubernetes/support/client.js';
import type { Cleanup } from '../test/support/cleanup.js';
import { RunningCommand, runCommand } from '../test/support/command.js';
import type { Member } from '../test/support/member.js';
import { callOnce } from './call.js';
import { type Call, countFailures, hasFailed, quantileMs } from './call-log.js';
import type { Measures } from './measures.js';

/** A read and a write of each subject begin at this interval, whether or not earlier ones are answered. */
const INTERVAL_MS = 400;
const WATCH_POLL_MS = 20;
/** A watch that has not reported the marker after this time is silent. */
const SILENT_MS = 5000;
const VALUE = 'v'.repeat(2000);
const ETCDCTL_WATCHES = 9;
export const PROBE = { key: Buffer.from('probe'), pauseMs: 50, timeoutMs: 5000 };

/** The API server has a connection to the store and a watch cache for each of these. */
const KINDS: Readonly<Record<string, object>> = {
  'api/v1/configmaps': {},
  'api/v1/secrets': {},
  'api/v1/serviceaccounts': {},
  'api/v1/endpoints': {},
  'apis/apps/v1/controllerrevisions': { data: {}, revision: 1 },
  'apis/coordination.k8s.io/v1/leases': {},
  'apis/networking.k8s.io/v1/networkpolicies': { spec: { podSelector: {} } },
  'apis/policy/v1/poddisruptionbudgets': { spec: {} },
  'apis/rbac.authorization.k8s.io/v1/roles': {},
};

interface NameWatch {
  /** The names in all events so far. */
  names(): readonly string[];
  isOpen(): boolean;
}

/** A kind of object, or a prefix. A call rejects with the text that its user would see. */
export interface Subject {
  write(name: string): Promise<void>;
  read(name: string): Promise<void>;
  readonly watches: readonly NameWatch[];
}

export function kubernetesSubjects(cleanup: Cleanup, client: KubernetesClient): Promise<Subject[]> {
  const send = async (method: string, path: string, object?: object): Promise<void> => {
    const { status, body } = await client.send(method, `${path}?timeout=10s`, object);
    if (status >= 300) throw new Error(`${method}: ${status} ${JSON.parse(body).message}`);
  };
  return Promise.all(
    Object.entries(KINDS).map(async ([kind, fields]) => {
      const path = `/${kind.replace(/\w+$/, 'namespaces/default/$&')}`;
      const { metadata } = await client.get<List>(path);
      const watch = await client.watch(cleanup, path, metadata.resourceVersion);
      const names = () => watch.events.map(({ object }) => object.metadata.name);
      return {
        write: (name: string) =>
          send('POST', path, { metadata: { name, annotations: { value: VALUE } }, ...fields }),
        read: (name: string) => send('GET', `${path}/${name}`),
        watches: [{ names, isOpen: () => watch.isOpen }],
      };
    }),
  );
}

export function etcdctlSubject(
  cleanup: Cleanup,
  etcdctl: string,
  urls: readonly string[],
): Subject {
  let turn = 0;
  // A new process tends to use its first endpoint.
  const endpoints = (): string => {
    const first = turn++ % urls.length;
    return `--endpoints=${[...urls.slice(first), ...urls.slice(0, first)]}`;
  };
  const run = async (...args: string[]): Promise<void> => {
    const { exitCode, stderr } = await runCommand(etcdctl, [endpoints(), ...args]);
    if (exitCode !== 0) throw new Error(`${args[0]}: ${stderr.trim().split('\n').at(-1)}`);
  };
  const watches = Array.from({ length: ETCDCTL_WATCHES }, () => {
    const args = [endpoints(), 'watch', '--rev=1', '--prefix', '/bench/'];
    const command = new RunningCommand(etcdctl, args);
    cleanup.after(() => command.signal('SIGKILL'));
    let isOpen = true;
    void command.end().then(() => {
      isOpen = false;
    });
    const names = () => command.output.match(/(?<=^\/bench\/).*(?=\n)/gm) ?? [];
    return { names, isOpen: () => isOpen };
  });
  return {
    write: (name) => run('put', `/bench/${name}`, 'value'),
    read: (name) => run('get', `/bench/${name}`),
    watches,
  };
}

interface WatchResult {
  /** An ended watch is not silent: its client knows, and can start another. */
  readonly state: 'current' | 'silent' | 'ended';
  /** From the answer to a write until its event, for the events that have come. */
  readonly longestDelayMs: number;
}

/** Steady reads and writes of one subject. */
export class Load {
  readonly calls: Call[] = [];
  readonly #subject: Subject;
  readonly #pending = new Set<Promise<void>>();
  readonly #answeredMs = new Map<string, number>();
  readonly #watches: { readonly watch: NameWatch; readonly seenMs: Map<string, number> }[];
  #timer: NodeJS.Timeout | undefined;
  #count = 0;

  constructor(subject: Subject) {
    this.#subject = subject;
    this.#watches = subject.watches.map((watch) => ({ watch, seenMs: new Map() }));
  }

  /** @throws Error unless a write succeeds and all watches report it */
  async start(cleanup: Cleanup): Promise<void> {
    const poll = setInterval(() => this.#poll(), WATCH_POLL_MS);
    cleanup.after(() => clearInterval(poll));
    await this.#subject.write('first');
    if (!(await this.#untilSeen('first'))) throw new Error('a watch is silent from the start');
    this.#timer = setInterval(() => {
      this.#record(this.#write(`n${this.#count++}`));
      this.#record(this.#subject.read('first'));
    }, INTERVAL_MS);
    cleanup.after(() => clearInterval(this.#timer));
  }

  /** Waits for the calls under way. The last write that has succeeded is the marker, which each watch must report. */
  async finish(): Promise<WatchResult[]> {
    clearInterval(this.#timer);
    await Promise.all(this.#pending);
    const marker = [...this.#answeredMs.keys()].at(-1) ?? 'first';
    await this.#untilSeen(marker);
    return this.#watches.map(({ watch, seenMs }) => {
      const delaysMs = [...this.#answeredMs].map(([name, atMs]) => (seenMs.get(name) ?? 0) - atMs);
      const openState = seenMs.has(marker) ? 'current' : 'silent';
      return {
        state: watch.isOpen() ? openState : 'ended',
        longestDelayMs: Math.max(0, ...delaysMs),
      };
    });
  }

  async #write(name: string): Promise<void> {
    await this.#subject.write(name);
    this.#answeredMs.set(name, performance.now());
  }

  #record(call: Promise<void>): void {
    const startMs = performance.now();
    const end = (error?: string) =>
      void this.calls.push({ startMs, endMs: performance.now(), error });
    this.#pending.add(
      call.then(
        () => end(),
        (error: Error) => end(error.message),
      ),
    );
  }

  #poll(): void {
    for (const { watch, seenMs } of this.#watches)
      for (const name of watch.names()) if (!seenMs.has(name)) seenMs.set(name, performance.now());
  }

  async #untilSeen(name: string): Promise<boolean> {
    const isSeen = () => this.#watches.every(({ seenMs }) => seenMs.has(name));
    const deadlineMs = performance.now() + SILENT_MS;
    while (!isSeen() && performance.now() < deadlineMs) await delay(WATCH_POLL_MS);
    return isSeen();
  }
}

export const countWatches = (
  watches: readonly WatchResult[],
  wanted: WatchResult['state'],
): number => watches.filter(({ state }) => state === wanted).length;

/** Ends the loads of an API server, and resolves to what it has experienced. */
export async function finishApiServer(loads: readonly Load[], leftMs: number): Promise<Measures> {
  const watches = (await Promise.all(loads.map((load) => load.finish()))).flat();
  const calls = loads.flatMap((load) => load.calls);
  return {
    apiFailures: countFailures('the API server', calls),
    apiCalls: calls.length,
    lateApiFailures: calls.filter((call) => call.startMs > leftMs && hasFailed(call)).length,
    apiLongestCallMs: quantileMs(calls, 1),
    silentWatches: countWatches(watches, 'silent'),
    endedWatches: countWatches(watches, 'ended'),
    eventDelayMs: Math.max(...watches.map(({ longestDelayMs }) => longestDelayMs)),
  };
}

/**
 * Resolves to the moment when a member has left or ended, or to Infinity if it has not until `signal`. A serializable
 * read needs neither a leader nor disk space, so only a member that has left fails it.
 */
export async function departureOf(
  { clientPort }: Pick<Member, 'clientPort'>,
  signal: AbortSignal,
): Promise<number> {
  for (; !signal.aborted; await delay(PROBE.pauseMs)) {
    try {
      await callOnce(clientPort, KV.methods.range, { key: PROBE.key, serializable: true }, PROBE);
    } catch {
      return performance.now();
    }
  }
  return Infinity;
}
