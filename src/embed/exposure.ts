/** Warnings about ports and directories that give access to the store without authentication. */
import { stat } from 'node:fs/promises';
import type { AuthState } from '../auth/index.js';
import { isLoopback } from '../base/local-url.js';
import type { Logger } from '../base/logger.js';
import type { ServedAddress } from './listeners.js';

/** Whether only this machine reaches the address. */
export const isLocal = ({ address, isUnix }: ServedAddress): boolean =>
  isUnix || isLoopback(address);

const OPEN_PEER_PORT =
  'authentication is enabled, but the peer port checks no certificates: anybody who reaches it can read and change the store';

const isOpen = (served: ServedAddress, checksCertificates: boolean): boolean =>
  !isLocal(served) && !(served.isSecure && checksCertificates);

/** Undefined unless the peer port is a way around authentication. */
export function dangerOfPeerPort(
  served: readonly ServedAddress[],
  checksCertificates: boolean,
  hasUsers: boolean,
): string | undefined {
  return hasUsers && served.some((one) => isOpen(one, checksCertificates))
    ? OPEN_PEER_PORT
    : undefined;
}

/**
 * For a port without authentication: its addresses that other machines can reach. `flag` has its
 * URLs.
 */
export function openAddresses(
  flag: string,
  served: readonly ServedAddress[],
  checksCertificates: boolean,
): string | false {
  const open = new Set(
    served.filter((one) => isOpen(one, checksCertificates)).map(({ address }) => address),
  );
  return open.size > 0 && `${[...open].join(', ')} (--${flag}) asks for no certificate`;
}

/** Warns, now and whenever authentication is switched on, if the peer port is a way around it. */
export function warnOfOpenPeerPort(
  served: readonly ServedAddress[],
  checksCertificates: boolean,
  {
    auth,
    logger,
  }: { readonly auth: Pick<AuthState, 'isEnabled' | 'observe'>; readonly logger: Logger },
): void {
  const addresses = served
    .filter((one) => isOpen(one, checksCertificates))
    .map(({ address }) => address);
  if (addresses.length === 0) return;
  let wasEnabled = false;
  const changed = (): void => {
    if (auth.isEnabled && !wasEnabled) {
      logger.warn(OPEN_PEER_PORT, {
        addresses,
        advice: 'Use https, --peer-trusted-ca-file and --peer-client-cert-auth.',
      });
    }
    wasEnabled = auth.isEnabled;
  };
  auth.observe({ changed });
  changed();
}

/** The directory keeps its mode: it may be shared, even be /tmp. What a member creates in it is private. */
export async function warnOfOpenDataDirectory(dataDir: string, logger: Logger): Promise<void> {
  const { mode } = await stat(dataDir).catch(() => ({ mode: 0 }));
  // Windows has no such modes.
  if ((mode & 0o077) === 0 || process.platform === 'win32') return;
  logger.warn('other users can access the data directory', {
    'data-dir': dataDir,
    mode: (mode & 0o7777).toString(8),
  });
}
