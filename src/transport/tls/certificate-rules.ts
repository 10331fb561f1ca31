import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { systemNames } from '../../base/system-names.js';
import { TlsError } from './errors.js';
import { certificateNames, commonName, isForHost } from './names.js';
import type { TlsOptions } from './options.js';
import type { RevokedSerials } from './revocation-list.js';

/** DNS queries that are needed to check clients. */
export interface NameService {
  /** The names of an address. */
  reverse(address: string): Promise<string[]>;
  /** The addresses of a name. */
  lookup(name: string): Promise<string[]>;
}

/** The system would end a name at a zero byte, and read `127.1` or `0x7f000001` as an address. */
const MISREAD_NAME = /[^!-~]|^(?:(?:\d+|0x[\da-f]*)(?:\.|$))+$/i;

export const systemNameService: NameService = {
  reverse: (address) => systemNames.reverse(address),
  lookup: async (name) =>
    isIP(name) === 0 && MISREAD_NAME.test(name) ? [] : await systemNames.addresses(name),
};

/**
 * Checks that the certificate is one of the allowed ones, if the options restrict them.
 * @throws TlsError
 */
export function checkAllowed(
  leaf: X509Certificate,
  options: Pick<TlsOptions, 'allowedCommonNames' | 'allowedHostnames'>,
): void {
  const { allowedCommonNames, allowedHostnames } = options;
  if (allowedCommonNames.length === 0 && allowedHostnames.length === 0) return;
  if (allowedHostnames.some((host) => isForHost(leaf, host))) return;
  if (allowedCommonNames.includes(commonName(leaf))) return;
  throw new TlsError('client certificate authentication failed');
}

/**
 * Checks that none of the serial numbers is revoked.
 * @throws TlsError
 */
export function checkRevocation(serials: readonly bigint[], revoked: RevokedSerials): void {
  const found = serials.find((serial) => revoked.has(serial));
  if (found === undefined) return;
  const digits = found.toString(16);
  const serial = digits.length % 2 === 0 ? digits : `0${digits}`;
  throw new TlsError(`transport: certificate serial ${serial} revoked`);
}

/**
 * Checks that a certificate with alternative names matches the client's address: either it contains the
 * address, or DNS returns the address for one of its names. A certificate without alternative names is
 * accepted from any address.
 * @throws TlsError
 */
export async function checkAddress(
  leaf: X509Certificate,
  remoteAddress: string,
  names: NameService,
  clock: Pick<Clock, 'setTimeout'>,
): Promise<void> {
  const { dnsNames, ipAddresses } = certificateNames(leaf);
  if (ipAddresses.length > 0) {
    if (isForHost(leaf, remoteAddress)) return;
    if (dnsNames.length === 0) {
      const valid = ipAddresses.join(', ');
      throw new TlsError(`x509: certificate is valid for ${valid}, not ${remoteAddress}`);
    }
  }
  if (dnsNames.length === 0) return;
  const failure = await hasNoName(questionsAbout(remoteAddress, dnsNames, names), clock);
  if (failure === undefined) return;
  const list = dnsNames.map((name) => JSON.stringify(name)).join(' ');
  const cause = failure === '' ? '' : ` (${failure})`;
  throw new TlsError(
    `tls: ${JSON.stringify(remoteAddress)} does not match any of DNSNames [${list}]${cause}`,
  );
}

/** Resolves to whether DNS confirms that one of the names belongs to the address. */
type Question = () => Promise<boolean>;

function questionsAbout(
  address: string,
  dnsNames: readonly string[],
  names: NameService,
): Question[] {
  const isListed = (found: string): boolean => {
    const name = found.replace(/\.$/, '');
    return dnsNames.some((dnsName) =>
      dnsName.startsWith('*.') ? name.endsWith(dnsName.slice(1)) : name === dnsName,
    );
  };
  return [
    async () => (await names.reverse(address)).some(isListed),
    ...dnsNames.map((dnsName) => async () => (await names.lookup(dnsName)).includes(address)),
  ];
}

/** How long a question is asked alone. A member gives up long before a name server's time is over. */
const HEAD_START_MS = 100;

/**
 * Undefined as soon as one question is confirmed. Otherwise the reason why none was, '' if there is no specific one.
 * That is the failure that came last, so a timeout is never hidden.
 */
function hasNoName(
  questions: readonly Question[],
  clock: Pick<Clock, 'setTimeout'>,
): Promise<string | undefined> {
  return new Promise((resolve) => {
    const unasked = [...questions];
    let unanswered = questions.length;
    let failure = '';
    let cancelTimer = (): void => {};
    const answered = (isConfirmed: boolean): void => {
      if (isConfirmed) {
        unasked.length = 0;
        resolve(undefined);
      } else if (--unanswered === 0) resolve(failure);
      askNext();
    };
    const askNext = (): void => {
      cancelTimer();
      const question = unasked.shift();
      if (unasked.length > 0) cancelTimer = clock.setTimeout(askNext, HEAD_START_MS);
      question?.().then(answered, (error: unknown) => {
        failure = errorText(error);
        answered(false);
      });
    };
    askNext();
  });
}
