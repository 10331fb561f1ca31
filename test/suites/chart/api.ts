/** Kubernetes' API through the node's `kubectl proxy`, with the fields that these tests read. */
import { get } from 'node:http';
import { createInterface } from 'node:readline';

export const API = 'http://127.0.0.1:8001';

interface Resource {
  metadata: {
    name: string;
    namespace: string;
    uid: string;
    generation?: number;
    deletionTimestamp?: string;
    labels?: Record<string, string>;
  };
}

type Ports = { name: string; port: number }[];
type State = { terminated?: { reason: string } };

export interface Service extends Resource {
  spec: { clusterIP: string; ports: Ports };
}

export interface EndpointSlice extends Resource {
  ports: Ports | null;
  endpoints: { addresses: [string]; hostname?: string; conditions: { ready: boolean } }[] | null;
}

export interface Claim extends Resource {
  spec: { accessModes: string[]; resources: { requests: object }; storageClassName?: string };
  status: { phase: string };
}

export interface Pod extends Resource {
  status: {
    podIP?: string;
    containerStatuses?: [
      {
        containerID?: string;
        ready: boolean;
        restartCount: number;
        state: State;
        lastState: State;
      },
    ];
  };
}

export interface StatefulSet extends Resource {
  spec: { replicas: number };
  status: { observedGeneration?: number; updateRevision?: string };
}

export async function read<Answer>(path: string): Promise<Answer> {
  const response = await fetch(API + path);
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  return (await response.json()) as Answer;
}

/** False if the answer has the status `refusal`; other failures are thrown. */
export async function create(path: string, object: object, refusal?: number): Promise<boolean> {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(API + path, {
    method: 'POST',
    headers,
    body: JSON.stringify(object),
  });
  const text = await response.text();
  if (!response.ok && response.status !== refusal) throw new Error(`${path}: ${text}`);
  return response.ok;
}

/** The objects of a collection by uid, kept up to date. */
export function watch<Kind extends Resource>(
  path: string,
  onNew?: (object: Kind) => void,
): ReadonlyMap<string, Kind> {
  const objects = new Map<string, Kind>();
  get(`${API}${path}?watch=true&timeoutSeconds=604800`, async (input) => {
    for await (const line of createInterface({ input })) {
      const { type, object } = JSON.parse(line);
      if (type === 'DELETED') objects.delete(object.metadata.uid);
      else objects.set(object.metadata.uid, object);
      if (type === 'ADDED') onNew?.(object);
    }
    throw new Error(`the watch of ${path} has ended`);
  });
  return objects;
}
