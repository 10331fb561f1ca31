import type { RequestListener } from 'node:http';
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import { type Config, type ListenUrl, startFailed } from '../config/index.js';
import {
  hasNoCertificate,
  requiresClientCertificates,
  type TlsOptions,
} from '../transport/index.js';
import type { OpenGateway } from './client-service.js';
import { isLocal } from './exposure.js';
import type { HttpService } from './http-servers.js';
import type { ServedAddress } from './listeners.js';

export interface WebUiDependencies {
  /** Answers `/metrics` and `/findings`. */
  readonly metrics: RequestListener;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface OpenWebUi extends HttpService {
  /** Until then, the web UI shows only the findings. */
  serveMethods(openGateway: OpenGateway): void;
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
    serveMethods: (openGateway) => webUi.attach(openGateway(readingMethods)),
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
 * The warning to log if the web UI can be read by anybody on the network; undefined if it is limited to users
 * or to this machine.
 */
export function dangerOfWebUi(
  served: ServedAddress,
  { clientTls }: Pick<Config, 'clientTls'>,
  hasUsers: boolean,
): string | undefined {
  if (isLocal(served)) return undefined;
  if (!hasUsers && !clientTls.clientCertAuth) {
    return 'everybody who can reach this address can read the whole store in the web UI: enable authentication';
  }
  return served.isSecure ? undefined : 'passwords for the web UI are sent unencrypted: use https';
}
