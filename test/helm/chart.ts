import assert from 'node:assert/strict';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import type { Cleanup } from '../support/cleanup.js';
import { type CommandResult, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { findOnPath } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

export const CHART = join(repositoryRoot, 'deploy', 'helm');
export const IMAGE = { image: { repository: 'registry.example.com/kvorum' } };

/** Values that switch on everything. */
export const EVERYTHING = {
  image: { ...IMAGE.image, tag: '1.2.3', pullSecrets: ['registry'] },
  storage: { className: 'fast' },
  tls: { secretName: 'tls', peerSecretName: 'peer-tls' },
  backup: {
    url: 's3://backups/db',
    credentialsSecretName: 's3',
    claimName: 'old-backups',
    encryptionSecretName: 'key',
  },
  restore: {
    enabled: true,
    url: 'file:///backup/db',
    optional: true,
    at: '2026-12-17T09:30:00Z',
    cluster: '536f0188ef2075ac',
  },
  service: { annotations: { a: 'b' } },
  serviceMonitor: { enabled: true, labels: { release: 'prometheus' } },
  commonLabels: { owner: 'storage' },
  commonAnnotations: { note: 'text' },
  ports: { client: 12379, peer: 12380, metrics: 12381 },
  autoCompaction: { mode: 'revision', retention: 1_000_000 },
  extraVolumes: [{ name: 'audit', emptyDir: {} }],
  extraVolumeMounts: [{ name: 'audit', mountPath: '/audit' }],
  livenessProbe: { periodSeconds: 30 },
  extraArgs: ['--quota-backend-bytes=4294967296'],
  extraEnv: [{ name: 'TZ', value: 'UTC' }],
  antiAffinity: 'required',
  nodeSelector: { disk: 'ssd' },
  tolerations: [{ key: 'storage', operator: 'Exists' }],
  topologySpreadConstraints: [
    { maxSkew: 1, topologyKey: 'topology.kubernetes.io/zone', whenUnsatisfiable: 'DoNotSchedule' },
  ],
  priorityClassName: 'system-cluster-critical',
  podAnnotations: { a: 'b' },
  podLabels: { team: 'storage' },
};

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
}

/** What the tests read of a pod's container. */
export interface Container {
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly configMapKeyRef?: { readonly key: string } };
  }[];
  readonly envFrom?: readonly { readonly secretRef: { readonly name: string } }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly startupProbe: Probe;
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
  readonly securityContext: { readonly readOnlyRootFilesystem?: boolean };
}

export interface PodSpec {
  readonly serviceAccountName?: string;
  readonly containers: readonly [Container];
  readonly volumes: readonly Volume[] | null;
}

interface Volume {
  readonly name: string;
  readonly secret?: { readonly secretName: string };
  readonly persistentVolumeClaim?: { readonly claimName: string };
}

export interface StatefulSet {
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly replicas: number;
    readonly serviceName: string;
    readonly template: { readonly spec: PodSpec };
  };
}

/** Runs the helm on PATH with these values. It knows no cluster but that of `kubeconfigFile`. */
export function helm(
  cleanup: Cleanup,
  args: readonly string[],
  values: object | undefined,
  kubeconfigFile?: string,
): Promise<CommandResult> {
  const program = findOnPath('helm');
  assert.ok(program, 'helm is not on PATH (package kubernetes-helm of conda-forge)');
  const home = temporaryDirectory(cleanup);
  const environment = {
    HELM_CACHE_HOME: home,
    HELM_CONFIG_HOME: home,
    HELM_DATA_HOME: home,
    HELM_NAMESPACE: 'default',
    KUBECONFIG: kubeconfigFile ?? join(home, 'none'),
  };
  const all = values === undefined ? args : [...args, '--values', '-'];
  const stdin = JSON.stringify(values ?? {});
  return runCommand(program, all, { stdin, environment, timeoutMs: 120_000 });
}

/** The objects of the release `db`. */
export async function render(cleanup: Cleanup, values: object, chart = CHART) {
  const result = await helm(cleanup, ['template', 'db', chart], { ...IMAGE, ...values });
  assert.equal(result.exitCode, 0, result.stderr);
  const objects = parseAllDocuments(result.stdout).map((document) => document.toJS());
  const kinds: string[] = objects.map(({ kind }) => kind).sort();
  const find = (wanted: string) => objects.find(({ kind }) => kind === wanted);
  const statefulSet: StatefulSet = find('StatefulSet');
  return { objects, kinds, statefulSet, find };
}
