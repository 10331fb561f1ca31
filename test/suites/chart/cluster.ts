import assert from 'node:assert/strict';
import { Cluster as Membership } from '../../../src/proto/generated/etcdserverpb.js';
import type { EtcdClient } from '../../support/etcd-client.js';
import { waitUntil } from '../../support/wait.js';
import { type Pod, read, type Service, type StatefulSet, watch } from './api.js';
import { AnonymousReader, logIn, PREFIX, ROOT, Writer } from './clients.js';
import type { Namespace } from './namespace.js';

/** Several pods, one after the other, may each wait for the DNS cache. */
export const STEP_TIMEOUT_MS = 5 * 60_000;
const MAX_PAUSE_MS = 2000;
/** The "very last writes" that a recovery from a lost quorum may lack. */
const LAST_WRITES_MS = 3000;

interface Expectation {
  readonly members: number;
  readonly mayPause?: boolean;
  /** The pods that are there before and after keep their containers. */
  readonly keepsPods?: boolean;
}

export const containerOf = (pod: Pod | undefined) => pod?.status.containerStatuses?.[0];

/** The pods of one StatefulSet, the clients that use them, and what must hold after each step. */
export class Cluster {
  readonly name: string;
  /** As all pods named them after the last step. */
  members: readonly string[] = [];
  readonly #namespace: Namespace;
  readonly #port: number;
  readonly #killedForMemory = new Set<string>();
  #writer: Writer | undefined;
  #anonymous: AnonymousReader | undefined;
  #losable = new Set<string>();

  constructor(namespace: Namespace, name: string, port = 2379) {
    this.name = name;
    this.#namespace = namespace;
    this.#port = port;
    const watched = watch<Pod>(`${namespace.path}/pods`);
    const timer = setInterval(() => this.#observe([...watched.values()]), 200);
    namespace.cleanup.after(() => {
      clearInterval(timer);
      this.#anonymous?.tryAt([]);
      this.#writer?.stop();
    });
  }

  /** From now on, no pod may serve a client without a user. */
  expectClosed(): void {
    this.#anonymous = new AnonymousReader((address) => this.#connectToPod(address));
  }

  /** The quorum has just gone, by an action that began at `startMs`. */
  allowLossAround(startMs: number): void {
    for (const [key, atMs] of this.#writer?.acknowledged ?? []) {
      if (atMs > startMs - LAST_WRITES_MS) this.#losable.add(key);
    }
  }

  async pods(): Promise<Pod[]> {
    const { items } = await read<{ items: Pod[] }>(`${this.#namespace.path}/pods`);
    return items.filter((pod) => this.#isOwn(pod));
  }

  /** Returns what opens a new connection through the client Service. */
  async service(): Promise<() => EtcdClient> {
    const { spec } = await read<Service>(`${this.#namespace.path}/services/${this.name}`);
    return () => this.#namespace.connect(this.name, spec.clusterIP, this.#port);
  }

  /** Waits until there are just so many pods, all ready and up to date. */
  untilReady(count: number): Promise<Pod[]> {
    const path = `/apis/apps/v1/namespaces/${this.#namespace.name}/statefulsets/${this.name}`;
    const ask = async () => {
      const { metadata, spec, status } = await read<StatefulSet>(path);
      assert.equal(spec.replicas, count, 'the replicas of the StatefulSet');
      if (status.observedGeneration !== metadata.generation) return false;
      const pods = await this.pods();
      const crashing = pods.find((pod) => (containerOf(pod)?.restartCount ?? 0) > 3);
      if (crashing !== undefined) throw new Error(`${crashing.metadata.name} ends again and again`);
      const isReady = (pod: Pod) =>
        containerOf(pod)?.ready &&
        pod.metadata.deletionTimestamp === undefined &&
        pod.metadata.labels?.['controller-revision-hash'] === status.updateRevision;
      return pods.length === count && pods.every(isReady) && pods;
    };
    return waitUntil(`${count} ready pods of ${this.name}`, ask, STEP_TIMEOUT_MS);
  }

  /** Acts, waits for the pods, and checks them once. The writer runs from the end of the first step on. */
  async step(title: string, expected: Expectation, act: () => Promise<unknown>): Promise<void> {
    process.stdout.write(`  ${title}: `);
    const [before, startMs] = [await this.pods(), performance.now()];
    await act();
    await this.untilReady(expected.members);
    const seconds = Math.round((performance.now() - startMs) / 1000);
    this.#writer ??= new Writer(`${PREFIX}${this.name}/`, await this.service());
    const { lengthMs, end, errors } = await this.#writer.measure();
    process.stdout.write(
      `${seconds} s, longest pause ${lengthMs} ms, ${errors.length} writes failed`,
    );
    const pods = await this.pods();
    const lost = await this.#checkPods(pods, this.#writer.acknowledged);
    console.log(`, ${lost} lost, ${this.#writer.acknowledged.size} found`);

    assert.deepEqual([...this.#killedForMemory], [], 'OOMKilled');
    const faults =
      this.#anonymous?.takeServers().map((pod) => `${pod} served without a user`) ?? [];
    if (!expected.mayPause && lengthMs >= MAX_PAUSE_MS) {
      faults.push(`no write for ${lengthMs} ms, until ${end.toISOString()}`);
    }
    for (const [index, pod] of expected.keepsPods ? before.slice(0, pods.length).entries() : []) {
      const isKept = containerOf(pod)?.containerID === containerOf(pods[index])?.containerID;
      if (!isKept) faults.push(`${pod.metadata.name} has restarted`);
    }
    if (faults.length === 0) return;
    this.#namespace.faults.push(...faults.map((fault) => `${title}: ${fault}`));
    console.log([...faults, ...errors.slice(0, 30), await this.#namespace.describe()].join('\n'));
  }

  /** Asks each pod, because three ready pods can be three clusters. Returns how many writes are lost. */
  async #checkPods(pods: readonly Pod[], acknowledged: Map<string, number>): Promise<number> {
    const keys = [...acknowledged.keys()];
    const views = await Promise.all(pods.map((pod) => this.#viewOf(pod, keys)));
    const [first] = views;
    assert.ok(first !== undefined);
    for (const view of views) assert.deepEqual(view, first);
    const voters = pods.map(({ metadata }) => `${metadata.name} voter`);
    assert.deepEqual(
      first.members.map((member) => member.replace(/ \w+$/, '')),
      voters,
    );
    const missing = first.missing.filter((key) => !this.#losable.has(key));
    assert.equal(missing.length, 0, `acknowledged writes are missing: ${missing}`);
    for (const key of first.missing) acknowledged.delete(key);
    this.#losable.clear();
    this.members = first.members;
    return first.missing.length;
  }

  async #viewOf({ metadata, status }: Pod, keys: readonly string[]) {
    const client = this.#connectToPod(status.podIP ?? '');
    try {
      const root = await logIn(client, ROOT);
      const { kvs } = await client.range(PREFIX, root);
      const values = new Map(kvs.map(({ key, value }) => [`${key}`, `${value}`]));
      const { header, members } = await client.call(Membership.methods.memberList, {}, root);
      return {
        clusterId: header?.clusterId,
        members: members
          .map(
            ({ name, isLearner, id }) =>
              `${name} ${isLearner ? 'learner' : 'voter'} ${id.toString(16)}`,
          )
          .sort(),
        missing: keys.filter((key) => values.get(key) !== key),
      };
    } catch (cause) {
      throw new Error(`${metadata.name} is ready, but does not answer`, { cause });
    } finally {
      client.close();
    }
  }

  #observe(pods: readonly Pod[]): void {
    this.#anonymous?.tryAt(pods.flatMap((pod) => (this.#isOwn(pod) && pod.status.podIP) || []));
    for (const pod of pods) {
      for (const state of [containerOf(pod)?.state, containerOf(pod)?.lastState]) {
        if (state?.terminated?.reason === 'OOMKilled') this.#killedForMemory.add(pod.metadata.name);
      }
    }
  }

  #isOwn({ metadata }: Pod): boolean {
    return metadata.name.replace(/-\d$/, '') === this.name;
  }

  #connectToPod(address: string): EtcdClient {
    const name = `${address.replaceAll('.', '-')}.${this.name}-members`;
    return this.#namespace.connect(name, address, this.#port);
  }
}
