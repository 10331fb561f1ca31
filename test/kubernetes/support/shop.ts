import { waitUntil } from '../../support/wait.js';
import type { KubernetesClient, KubernetesObject, List } from './client.js';

const PATIENCE_MS = 120_000;
const GROUPS = {
  'apps/v1': ['deployments', 'statefulsets', 'daemonsets', 'replicasets', 'controllerrevisions'],
  'example.com/v1': ['carts', 'tills'],
  'batch/v1': ['jobs', 'cronjobs'],
  'discovery.k8s.io/v1': ['endpointslices'],
  'coordination.k8s.io/v1': ['leases'],
};
export const NODE = 'node';

export interface Item extends KubernetesObject {
  readonly metadata: KubernetesObject['metadata'] & {
    generation: number;
    ownerReferences?: { uid: string }[];
  };
  readonly spec: {
    containers: { image: string }[];
    restartPolicy: string;
    holderIdentity: string;
    replicas: number;
  };
  readonly status: { phase?: string; podIP?: string; completionTime?: string };
  readonly endpoints?: { addresses: string[] }[];
  readonly subsets?: { addresses?: { ip: string }[] }[];
}

export const podSpec = (image: string) => ({
  nodeName: NODE,
  terminationGracePeriodSeconds: 0,
  tolerations: [{ operator: 'Exists' }],
  containers: [{ name: 'web', image }],
});

/** A namespace with one workload behind a Service. While it waits, it plays the kubelet. */
export class Shop {
  readonly name: string;
  /** Such as `deployments`. */
  readonly workload: string;
  readonly #client: KubernetesClient;
  #startedPods = 0;

  constructor(client: KubernetesClient, name: string, workload: string) {
    this.#client = client;
    this.name = name;
    this.workload = workload;
  }

  /** `path` is a resource, or `resource/name`. */
  call<T = Item>(method: string, path: string, body?: object): Promise<T> {
    return this.#client.call<T>(method, this.#urlOf(path), body);
  }

  async list(resource: string): Promise<readonly Item[]> {
    return (await this.call<List<Item>>('GET', resource)).items;
  }

  async open(): Promise<void> {
    await this.#client.create('/api/v1/namespaces', { metadata: { name: this.name } });
    await this.until('an account', async () => (await this.list('serviceaccounts')).length > 0);
    const spec = { selector: { app: 'web' }, ports: [{ port: 80 }] };
    await this.call('POST', 'services', { metadata: { name: 'web' }, spec });
    await this.deploy('good');
  }

  async deploy(image: string): Promise<void> {
    const labels = { app: 'web' };
    const template = { metadata: { labels }, spec: podSpec(image) };
    const spec = { replicas: 2, selector: { matchLabels: labels }, template };
    await this.call('POST', this.workload, { metadata: { name: 'web' }, spec });
    await this.untilServing(image, 2);
  }

  /** Returns the revision of the change, once the Service has followed it. */
  async change(image: string, replicas: number): Promise<number> {
    const spec = { replicas, template: { spec: podSpec(image) } };
    const { metadata } = await this.call('PATCH', `${this.workload}/web`, { spec });
    await this.untilServing(image, replicas);
    return Number(metadata.resourceVersion);
  }

  /** Until these are its only pods, and both the slices and the Endpoints have exactly their addresses. */
  untilServing(image: string, replicas: number): Promise<unknown> {
    const count = this.workload === 'daemonsets' ? Math.min(replicas, 1) : replicas;
    return this.until(`the Service to send to ${count} pods of ${image}`, async () => {
      const pods = await this.list('pods?labelSelector=app=web');
      const isRight = ({ spec, status }: Item) =>
        status.podIP && spec.containers[0]?.image === image;
      if (pods.length !== count || !pods.every(isRight)) return false;
      const slices = await this.list('endpointslices?labelSelector=kubernetes.io/service-name=web');
      const [endpoints] = await this.list('endpoints?fieldSelector=metadata.name=web');
      const lists = [
        pods.map(({ status }) => status.podIP),
        slices.flatMap((slice) => slice.endpoints ?? []).flatMap(({ addresses }) => addresses),
        (endpoints?.subsets ?? []).flatMap(({ addresses = [] }) => addresses.map(({ ip }) => ip)),
      ];
      return new Set(lists.map((list) => list.sort().join())).size === 1;
    });
  }

  until(what: string, condition: () => Promise<boolean>): Promise<unknown> {
    return waitUntil(`${what} in ${this.name}`, () => this.#runPods().then(condition), PATIENCE_MS);
  }

  async #runPods(): Promise<void> {
    for (const { metadata, spec } of await this.list('pods?fieldSelector=status.phase=Pending')) {
      const ip = `10.1.0.${++this.#startedPods}`;
      const phase = spec.restartPolicy === 'Never' ? 'Succeeded' : 'Running';
      const conditions = [{ type: 'Ready', status: phase === 'Running' ? 'True' : 'False' }];
      const status = { phase, podIP: ip, podIPs: [{ ip }], conditions };
      // The pod may be gone by now.
      await this.#client.send('PATCH', this.#urlOf(`pods/${metadata.name}/status`), { status });
    }
  }

  #urlOf(path: string): string {
    const [resource = ''] = path.split(/[/?]/);
    const [group] = Object.entries(GROUPS).find(([, all]) => all.includes(resource)) ?? [];
    return `${group ? `/apis/${group}` : '/api/v1'}/namespaces/${this.name}/${path}`;
  }
}
