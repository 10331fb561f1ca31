import { accessSync, constants } from 'node:fs';
import type { OptionValues } from '../framework/options.js';
import type { TlsSettings } from './grpc/tls-socket.js';

const DIRECTORY = '/etc/kubernetes/pki/etcd';

/** The client certificate that kubeadm puts into the pod of etcd. */
const FILES = {
  caFile: `${DIRECTORY}/ca.crt`,
  certFile: `${DIRECTORY}/healthcheck-client.crt`,
  keyFile: `${DIRECTORY}/healthcheck-client.key`,
};

/** Whoever sets one of these has chosen a server or an identity, and gets no other. */
const CHOICES = [
  ...['endpoints', 'discovery-srv', 'cert', 'key', 'cacert'],
  ...['insecure-transport', 'insecure-skip-tls-verify'],
];

/**
 * The TLS settings for the member on this machine if kubeadm has set it up, so that `kubectl exec`
 * needs no options. Undefined if the user has chosen anything, or may not read the files.
 * @throws CommandError if they are damaged
 */
export async function kubeadmTls(options: OptionValues): Promise<TlsSettings | undefined> {
  if (CHOICES.some((name) => options.isSet(name))) return undefined;
  if (!Object.values(FILES).every(isReadable)) return undefined;
  const { tlsSettings } = await import('./tls.js');
  const checks = { insecureTransport: false, insecureSkipVerify: false, serverName: '' };
  const settings = tlsSettings({ ...FILES, ...checks });
  return settings && { ...settings, isGuess: true };
}

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
