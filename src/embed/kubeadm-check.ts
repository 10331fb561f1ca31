import type { Logger } from '../base/logger.js';
import type { Config } from '../config/index.js';
import type { MvccStore } from '../mvcc/index.js';

/** Where an API server stores the ConfigMap from which kubeadm writes its manifests. */
const CONFIG_MAP_KEY = '/registry/configmaps/kube-system/kubeadm-config';
/** What is indented below `etcd:`. The stored object has its YAML as plain text. */
const ETCD_SECTION = /etcd:\n((?: .*\n)+)/;

/**
 * Warns a member in kubeadm's static pod if only the pod's manifest names kvorum's image. A later
 * `kubeadm upgrade` would start etcd on this data. An encrypted ConfigMap causes no warning.
 */
export function checkKubeadmConfig(
  { clientTls }: Pick<Config, 'clientTls'>,
  store: Pick<MvccStore, 'isReadable' | 'range'>,
  logger: Logger,
): void {
  if (!clientTls.certFile.endsWith('/etcd/server.crt') || !store.isReadable) return;
  const [record] = store.range({ start: CONFIG_MAP_KEY, end: '' }).records;
  const [, section = ''] = ETCD_SECTION.exec(record?.toString('latin1') ?? '') ?? [];
  if (!/^ +local:/m.test(section) || /\bimage(?:Repository|Tag):/.test(section)) return;
  logger.warn(
    'the ConfigMap kubeadm-config names no image for etcd, so "kubeadm upgrade" will replace kvorum by etcd, ' +
      'which cannot start on this data: set etcd.local.imageRepository and imageTag with ' +
      '"kubectl -n kube-system edit configmap kubeadm-config"',
  );
}
