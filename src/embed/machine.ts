import { readFileSync } from 'node:fs';
import { BlockList, isIP } from 'node:net';
import { readGroupMemory } from '../base/cgroups.js';
import type { Logger } from '../base/logger.js';
import type { Config } from '../config/index.js';

/** Logs the state of flags whose effect depends on the machine. */
export function answerMachineFlags(config: Config, logger: Logger): void {
  if (config.memoryMlock && mayBeSwappedOut()) {
    logger.warn(
      '--memory-mlock: Node.js cannot lock memory, and this process may be swapped out; ' +
        'switch swap off, or set MemorySwapMax=0 in its service',
    );
  } else if (config.memoryMlock) {
    logger.info('--memory-mlock: nothing to do, since this process cannot be swapped out');
  }
}

/** As in `engines` of package.json. */
const OLDEST_NODE = { major: 26, minor: 10 };

/** npm installs a package on any Node.js. Bun and Deno report the version that they imitate. */
export function warnOfOldNode(
  { node = '', bun, deno }: Readonly<Record<string, string | undefined>>,
  logger: Pick<Logger, 'warn'>,
): void {
  const [major = 0, minor = 0] = node.split('.').map(Number);
  const isOlder = (major - OLDEST_NODE.major || minor - OLDEST_NODE.minor) < 0;
  if (!isOlder || bun || deno) return;
  logger.warn(
    `kvorum needs Node.js ${OLDEST_NODE.major}.${OLDEST_NODE.minor} or newer: upgrade it. ` +
      'This one is untested, and may leak memory with TLS and drop idle connections',
    { version: node },
  );
}

/** Returns false if the machine has no swap, or this process may not use it. */
export function mayBeSwappedOut(read: (path: string) => string = readText): boolean {
  try {
    // The first line is a header; each further line is a swap area.
    if (read('/proc/swaps').trim().split('\n').length < 2) return false;
    return readGroupMemory(read).swapLimitBytes > 0;
  } catch {
    return true;
  }
}

const readText = (path: string): string => readFileSync(path, 'utf8');

/**
 * The local address for connections to other members (`SetMemberLocalAddr`): the first IP address in this
 * member's peer URLs. If undefined, the system chooses.
 */
export function localAddress(config: Config, logger: Logger): string | undefined {
  if (!config.featureGates.SetMemberLocalAddr) return undefined;
  const urls = config.initialAdvertisePeerUrls;
  const address = urls.map(hostOf).find(isOwnAddress);
  if (address === undefined) {
    logger.warn('the advertised peer URLs contain no IP address for connections to other members', {
      'advertise-peer-urls': urls,
    });
  } else {
    logger.info('setting member local address', { LocalAddr: address });
  }
  return address;
}

const hostOf = (url: string): string =>
  /^https?:\/\/(?:\[(.*)\]|(.*)):\d*$/.exec(url)?.slice(1).find(Boolean) ?? '';

const UNUSABLE_ADDRESSES = new BlockList();
UNUSABLE_ADDRESSES.addSubnet('127.0.0.0', 8);
UNUSABLE_ADDRESSES.addAddress('0.0.0.0');
UNUSABLE_ADDRESSES.addAddress('::1', 'ipv6');
UNUSABLE_ADDRESSES.addAddress('::', 'ipv6');

function isOwnAddress(host: string): boolean {
  const family = isIP(host);
  return family !== 0 && !UNUSABLE_ADDRESSES.check(host, family === 6 ? 'ipv6' : 'ipv4');
}
