import { type Config, type ListenUrl, startFailed } from '../config/index.js';
import {
  hasNoCertificate,
  requiresClientCertificates,
  type TlsOptions,
} from '../transport/index.js';
import type { WebUiDependencies } from '../ui/index.js';
import type { OpenGateway } from './client-service.js';
import { isLocal } from './exposure.js';
import type { HttpService } from './http-servers.js';
import type { ServedAddress } from './listeners.js';

export interface OpenWebUi extends HttpService {
  /** Until then, the web UI shows only the findings. */
  serveMethods(openGateway: OpenGateway, admitsOtherMachines: () => boolean): void;
}

/** Serves the web UI on `--listen-ui-urls`. The web UI's module is loaded only here. */
export async function openWebUi(
  { hostWhitelist, advertiseClientUrls }: Config,
  { metrics, clock, logger }: WebUiDependencies,
): Promise<OpenWebUi> {
  const { WebUi, readingMethods } = await import('../ui/index.js');
  // The machine's own names are safe against DNS rebinding: whoever controls their DNS records can do worse.
  const ownNames = advertiseClientUrls.flatMap(
    (url) => /^https?:\/\/([^/:]+)/.exec(url)?.[1] ?? [],
  );
  const webUi = await WebUi.open(
    { hostNames: [...hostWhitelist, ...ownNames] },
    { metrics, clock, logger },
  );
  return {
    handler: webUi.handler,
    serveMethods: (openGateway, admitsOtherMachines) =>
      webUi.attach(openGateway(readingMethods), admitsOtherMachines),
  };
}

/**
 * The web UI uses the same certificates as the client API.
 * @throws StartError
 */
export function checkWebUiUrls(urls: readonly ListenUrl[], clientTls: TlsOptions): void {
  for (const url of urls) {
    if (url.secure && hasNoCertificate(clientTls)) {
      throw startFailed(
        `--cert-file and --key-file must be given for --listen-ui-urls ${url.text}`,
      );
    }
    if (!url.secure && requiresClientCertificates(clientTls)) {
      const reason = 'would accept clients without a certificate: use https';
      throw startFailed(`--listen-ui-urls ${url.text} ${reason}`);
    }
  }
}

/**
 * Whether the web UI shows other machines no more than the client port does, even without users. Either it demands
 * the same certificates, or the client port is open to them too.
 */
export const needsNoLogin = (clients: readonly ServedAddress[], clientTls: TlsOptions): boolean =>
  requiresClientCertificates(clientTls) || !clients.every(isLocal);

/** Undefined unless others on the network can read what users type into the web UI. */
export function dangerOfWebUi(served: ServedAddress, hasUsers: boolean): string | undefined {
  if (isLocal(served) || served.isSecure || !hasUsers) return undefined;
  return 'passwords for the web UI are sent unencrypted: use https';
}
