/** Runs in the node, in the place of CoreDNS, kube-proxy and a provisioner of volumes. */
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { mkdirSync, readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { run } from '../image/host.js';
import { type Claim, create, type EndpointSlice, type Service, watch } from './api.js';
import { DNS_CACHE_FILE, volumeDirectory } from './options.js';

/** The kubelet's default. */
const DNS_ADDRESS = '10.96.0.10';

const slices = watch<EndpointSlice>('/apis/discovery.k8s.io/v1/endpointslices');
const services = watch<Service>('/api/v1/services', relay);
watch<Claim>('/api/v1/persistentvolumeclaims', provide);

const addAddress = (address: string) => run('ip', ['address', 'replace', address, 'dev', 'lo']);

function readyEndpoints({ metadata: { name, namespace } }: Service) {
  return [...slices.values()]
    .filter(({ metadata }) => metadata.namespace === namespace)
    .filter(({ metadata }) => metadata.labels?.['kubernetes.io/service-name'] === name)
    .flatMap(({ endpoints, ports }) => (endpoints ?? []).map((each) => ({ ...each, ports })))
    .filter(({ conditions }) => conditions.ready);
}

/** As with kube-proxy, a connection gets a random ready endpoint, and stays there until it ends. */
function relay(service: Service): void {
  const { clusterIP, ports } = service.spec;
  if (clusterIP === 'None') return;
  addAddress(clusterIP);
  for (const { name, port } of ports) {
    createServer({ noDelay: true }, (client) => {
      const endpoints = readyEndpoints(service);
      const endpoint = endpoints[randomInt(endpoints.length || 1)];
      const target = endpoint?.ports?.find((each) => each.name === name);
      if (endpoint === undefined || target === undefined) return void client.destroy();
      const pod = connect({ host: endpoint.addresses[0], port: target.port, noDelay: true });
      pipeline(client, pod, client, () => {});
    }).listen(port, clusterIP);
  }
}

/** A `local` volume, because the kubelet applies `fsGroup` to that kind. */
async function provide({ metadata: { name, namespace, uid }, spec }: Claim): Promise<void> {
  const path = volumeDirectory(uid);
  mkdirSync(path, { recursive: true });
  mkdirSync(`${path}/lost+found`, { mode: 0o700 });
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'Exists' }];
  await create('/api/v1/persistentvolumes', {
    metadata: { name: uid },
    spec: {
      accessModes: spec.accessModes,
      capacity: spec.resources.requests,
      storageClassName: spec.storageClassName,
      claimRef: { name, namespace, uid },
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  });
}

function addressesOf(name: string): string[] {
  return [...services.values()].flatMap((service) => {
    const { metadata, spec } = service;
    const domain = `${metadata.name}.${metadata.namespace}.svc.cluster.local`;
    if (spec.clusterIP !== 'None') return name === domain ? [spec.clusterIP] : [];
    return readyEndpoints(service)
      .filter(({ hostname }) => name === domain || name === `${hostname}.${domain}`)
      .flatMap(({ addresses }) => addresses);
  });
}

const cache = new Map<string, string[]>();

/** Denials are kept, too. */
function cachedAddressesOf(name: string): string[] {
  const addresses = cache.get(name) ?? addressesOf(name);
  if (!cache.has(name)) {
    cache.set(name, addresses);
    setTimeout(() => cache.delete(name), 1000 * Number(readFileSync(DNS_CACHE_FILE, 'utf8')));
  }
  return addresses;
}

/** RFC 1035, section 4.1. Only questions of type A get records. */
function answer(query: Buffer): Buffer {
  const labels: string[] = [];
  let at = 12;
  for (let length = query[at]; length; length = query[at]) {
    labels.push(query.toString('latin1', at + 1, at + 1 + length));
    at += 1 + length;
  }
  const addresses = cachedAddressesOf(labels.join('.').toLowerCase());
  const records = (query.readUInt16BE(at + 1) === 1 ? addresses : []).map((address) =>
    Buffer.from([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...address.split('.').map(Number)]),
  );
  const code = addresses.length === 0 ? 3 : 0;
  const header = Buffer.from([0x85, 0x80 | code, 0, 1, 0, records.length, 0, 0, 0, 0]);
  return Buffer.concat([query.subarray(0, 2), header, query.subarray(12, at + 5), ...records]);
}

addAddress(DNS_ADDRESS);
const dns = createSocket('udp4', (query, { port, address }) =>
  dns.send(answer(query), port, address),
);
dns.bind(53, DNS_ADDRESS, () => console.log('the addons run'));
