import assert from 'node:assert/strict';
import { existsSync, renameSync } from 'node:fs';
import { backendDirectory } from '../../../src/base/layout.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { GrpcError } from '../../support/grpc.js';
import { Machine, type Place } from '../../support/machine.js';
import { PATIENCE_MS, waitUntil } from '../../support/wait.js';
import { CURRENT, type Release } from './releases.js';

/** With these, a member that misses a few hundred writes needs a snapshot. */
const SHORT_LOG = ['--snapshot-count=100', '--snapshot-catchup-entries=20'];

export interface Timeline {
  readonly id?: string;
  readonly kind?: string;
}

export interface Findings {
  readonly findings?: readonly { readonly name: string; readonly severity: string }[];
  readonly position?: { readonly timeline?: Timeline };
}

export async function getJson<Answer>(url: string): Promise<Answer> {
  const response = await fetch(url, { signal: AbortSignal.timeout(PATIENCE_MS) });
  return (await response.json()) as Answer;
}

/** Undefined if the member refuses the call, or does not answer. */
export function orNothing<Answer>(call: Promise<Answer>): Promise<Answer | undefined> {
  return call.catch((error: unknown) => {
    if (error instanceof GrpcError) return undefined;
    throw error;
  });
}

/** A member whose release changes. */
export class UpgradedMachine extends Machine {
  readonly client = new EtcdClient(this.clientAddress);
  release: Release;
  /** Later flags win. */
  readonly settings: string[] = [];
  hasShortLog = false;
  /** Clients write to it. */
  isServing = false;

  constructor(place: Place, release: Release) {
    super(place);
    this.release = release;
  }

  get life(): string {
    return `${this.name} (${this.release.name})`;
  }

  /** The end of the log of its last run. */
  get output(): string {
    return this.member.output;
  }

  /** Waits until it serves, which needs a quorum. */
  async start(): Promise<void> {
    await this.launch();
    this.isServing = true;
  }

  /** Starts it after it has missed some hundred writes. With a short log, it must get a snapshot. */
  async catchUp(): Promise<void> {
    await this.start();
    assert.equal(/restored snapshot/.test(this.output), this.hasShortLog, 'it got a snapshot');
  }

  /** Starts it, but sends it no writers. For an etcd, it converts the data of kvorum first. */
  async launch(): Promise<void> {
    const { release, dataDirectory } = this;
    if (release.isEtcd && existsSync(backendDirectory(dataDirectory))) {
      await CURRENT.run('etcdutl', 'migrate', `--data-dir=${dataDirectory}`, '--to=etcd');
      this.moveDataAside();
      renameSync(`${dataDirectory}-for-etcd`, dataDirectory);
    }
    // Before 3.6, etcd has no flag for the entries that it keeps.
    const shortLog = release.minor < 6 ? SHORT_LOG.slice(0, 1) : SHORT_LOG;
    const flags = [...this.settings, ...(this.hasShortLog ? shortLog : [])];
    await this.run({ program: release.server, flags });
  }

  override stop(): Promise<void> {
    this.isServing = false;
    return super.stop();
  }

  override kill(): Promise<void> {
    this.isServing = false;
    return super.kill();
  }

  pause(): void {
    this.isServing = false;
    this.member.signal('SIGSTOP');
  }

  resume(): void {
    this.member.signal('SIGCONT');
    this.isServing = true;
  }

  async end(): Promise<void> {
    this.client.close();
    await this.kill();
  }

  moveDataAside(): void {
    renameSync(this.dataDirectory, `${this.dataDirectory}-before-${performance.now()}`);
  }

  /** Waits until a linearizable read succeeds. */
  async untilReadable(): Promise<void> {
    await waitUntil(`a read at ${this.name}`, () => orNothing(this.client.range('none/')));
  }

  async untilReported(name: string, severity: string): Promise<void> {
    let answer: Findings = {};
    await waitUntil(
      () => `${this.name} to report ${name}: ${JSON.stringify(answer)}`,
      async () => {
        answer = await getJson<Findings>(`${this.clientUrl}/findings`);
        return answer.findings?.some((each) => each.name === name && each.severity === severity);
      },
    );
  }

  async timeline(): Promise<Timeline> {
    const standing = await getJson<{ timeline?: Timeline }>(`${this.peerUrl}/kvorum/standing`);
    return standing.timeline ?? {};
  }
}
