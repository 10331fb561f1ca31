import type { X509Certificate } from 'node:crypto';
import type { Clock } from '../../base/clock.js';
import { silentLogger } from '../../base/logger.js';
import { readCaFile } from './ca-pool.js';
import type { ReadFile } from './files.js';
import { readKeyPair } from './key-pair.js';
import type { TlsOptions } from './options.js';
import { Reloading } from './reloading.js';

/** The certificate in a file that expires first. */
export interface CertificateEnd extends Dated {
  /** The flag that names the file, without dashes. */
  readonly flag: string;
  readonly path: string;
  /** Members with `--peer-auto-tls` accept any certificate, also an expired one. */
  readonly isVerified: boolean;
}

interface Dated {
  readonly subject: string;
  readonly issuer: string;
  readonly unixMs: number;
}

interface CertificateFile extends Omit<CertificateEnd, keyof Dated> {
  readonly content: Reloading<Dated[]>;
}

/**
 * When the certificates of one side expire. It reloads the files as handshakes do: after an
 * unusable renewal, it still reports the expiry of the previous certificate.
 */
export class CertificateEnds {
  readonly #own: CertificateFile[] = [];
  readonly #trusted: CertificateFile[] = [];
  readonly #clock: Clock;

  /** @throws TlsError if the files cannot be used */
  constructor(side: 'client' | 'peer', tls: TlsOptions, clock: Clock) {
    this.#clock = clock;
    const isPeer = side === 'peer';
    const file = (name: string, path: string, keyFile?: string): CertificateFile[] => {
      if (path === '') return [];
      const flag = isPeer ? `peer-${name}` : name;
      const load = (read: ReadFile): Dated[] =>
        datesOf(keyFile ? readKeyPair(path, keyFile, read).chain : readCaFile(path, read));
      const options = { paths: keyFile ? [path, keyFile] : [path], load, label: flag };
      const content = new Reloading(options, { clock, logger: silentLogger });
      return [{ flag, path, content, isVerified: !(isPeer && tls.isSelfSigned) }];
    };
    this.#own.push(...file(tls.isSelfSigned ? 'auto-tls' : 'cert-file', tls.certFile, tls.keyFile));
    if (isPeer) this.#own.push(...file('client-cert-file', tls.clientCertFile, tls.clientKeyFile));
    this.#trusted.push(...file('trusted-ca-file', tls.trustedCaFile));
  }

  async refresh(): Promise<void> {
    await Promise.all([...this.#own, ...this.#trusted].map(({ content }) => content.refresh()));
  }

  /** As of the last {@link refresh}. */
  ends(): CertificateEnd[] {
    const own = this.#own.map(({ content, ...file }) => ({ file, dates: content.current }));
    const issuers = own.flatMap(({ dates }) => dates.map(({ issuer }) => issuer));
    const trusted = this.#trusted.map(({ content: { current }, ...file }) => {
      // A bundle may keep a CA that was renewed, or that has expired and is not needed.
      const newest = [...new Map(current.map((one) => [one.subject, one])).values()].sort(byEnd);
      const needed = newest.filter(
        ({ subject, unixMs }) => unixMs >= this.#clock.unixMs() || issuers.includes(subject),
      );
      return { file, dates: needed.length > 0 ? needed : newest };
    });
    return [...own, ...trusted].flatMap(({ file, dates: [first] }) =>
      first ? { ...file, ...first } : [],
    );
  }
}

const byEnd = (left: Dated, right: Dated): number => left.unixMs - right.unixMs;

/** Node gives no text for an empty name. */
const oneLine = (name = 'a certificate without a subject'): string => name.replaceAll('\n', ',');

function datesOf(certificates: readonly X509Certificate[]): Dated[] {
  const dates = certificates.map(({ subject, issuer, validTo }) => ({
    subject: oneLine(subject),
    issuer: oneLine(issuer),
    unixMs: Date.parse(validTo),
  }));
  return dates.sort(byEnd);
}
