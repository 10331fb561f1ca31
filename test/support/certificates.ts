import { execFileSync } from 'node:child_process';
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Cleanup } from './cleanup.js';
import { temporaryDirectory } from './directories.js';
import { requireProgram } from './programs.js';

/** Paths of a certificate and its key. */
export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

export interface IssueOptions {
  /** Subject alternative names; default: localhost and the loopback addresses. */
  readonly names?: readonly string[];
  /** Default `serverAuth,clientAuth`. */
  readonly usages?: string;
  /** When it ends, in hours from now; default 24. Negative: it has expired. */
  readonly endsInHours?: number;
  /** By default the name is the common name; with this an organization has it, and there is no other. */
  readonly isOrganization?: boolean;
}

const LOOPBACK_NAMES = ['DNS:localhost', 'IP:127.0.0.1', 'IP:::1'];
const HOUR_MS = 3_600_000;

/**
 * A CA that issues and revokes certificates with the `openssl` program, as an administrator
 * would. Its files lie in a temporary directory.
 */
export class TestCa {
  readonly directory: string;
  readonly caFile: string;
  readonly #configFile: string;
  /** The own certificate, if another CA vouches for it: it follows those that are issued. */
  readonly #chain: string;

  private constructor(directory: string, chain = '') {
    this.directory = directory;
    this.#chain = chain;
    this.caFile = join(directory, 'ca.crt');
    this.#configFile = join(directory, 'ca.cnf');
  }

  /** A new CA. The program `openssl` has to be there: see {@link requireOpenssl}. */
  static create(cleanup: Cleanup, commonName = 'etcd-ca'): TestCa {
    const authority = new TestCa(temporaryDirectory(cleanup));
    authority.#setUp(commonName);
    return authority;
  }

  /** A CA for which this one vouches, and the files of its certificate. */
  createIntermediate(
    cleanup: Cleanup,
    commonName: string,
    { usages, endsInHours = 24 }: Pick<IssueOptions, 'usages' | 'endsInHours'> = {},
  ): [TestCa, CertificateFiles] {
    const extensions = ['basicConstraints=critical,CA:TRUE', 'keyUsage=keyCertSign,cRLSign'];
    if (usages !== undefined) extensions.push(`extendedKeyUsage=${usages}`);
    const files = this.#sign(commonName, extensions, endsInHours);
    const directory = temporaryDirectory(cleanup);
    copyFileSync(files.certFile, join(directory, 'ca.crt'));
    copyFileSync(files.keyFile, join(directory, 'ca.key'));
    const chain = readFileSync(files.certFile, 'utf8') + this.#chain;
    const authority = new TestCa(directory, chain);
    authority.#setUpFiles();
    return [authority, files];
  }

  /** Issues a certificate; one of the same name is overwritten, as a renewal does. */
  issue(name: string, options: IssueOptions = {}): CertificateFiles {
    const { names = LOOPBACK_NAMES, usages = 'serverAuth,clientAuth', endsInHours = 24 } = options;
    const extensions = [`extendedKeyUsage=${usages}`, 'keyUsage=digitalSignature'];
    if (names.length > 0) extensions.push(`subjectAltName=${names.join()}`);
    const subject = `/${options.isOrganization === true ? 'O' : 'CN'}=${name}`;
    return this.#sign(name, extensions, endsInHours, subject);
  }

  revoke(files: CertificateFiles): void {
    this.#ca('-revoke', files.certFile);
  }

  /** Revokes certificates of which only the serial numbers are known. */
  revokeSerials(serials: readonly number[]): void {
    const rows = serials.map((serial) => {
      const hex = serial.toString(16);
      const even = hex.padStart(hex.length + (hex.length % 2), '0').toUpperCase();
      return `R\t491231235959Z\t250101000000Z\t${even}\tunknown\t/CN=lost\n`;
    });
    appendFileSync(join(this.directory, 'index.txt'), rows.join(''));
  }

  /** The list of the revoked certificates. */
  revocationList(form: 'PEM' | 'DER' = 'PEM'): string {
    const pem = join(this.directory, 'crl.pem');
    this.#ca('-gencrl', '-crldays', '1', '-out', pem);
    if (form === 'PEM') return pem;
    const der = join(this.directory, 'crl.der');
    openssl('crl', '-in', pem, '-outform', 'DER', '-out', der);
    return der;
  }

  #sign(
    name: string,
    extensions: readonly string[],
    endsInHours: number,
    subject = `/CN=${name}`,
  ): CertificateFiles {
    const file = (suffix: string): string => join(this.directory, `${name}.${suffix}`);
    const [certFile, keyFile] = [file('crt'), file('key')];
    writeFileSync(file('ext'), extensions.join('\n'));
    openssl('req', '-new', ...newKey(keyFile), '-subj', subject, '-out', file('csr'));
    const dates = [
      '-startdate',
      opensslTime(Math.min(0, endsInHours) - 1),
      '-enddate',
      opensslTime(endsInHours),
    ];
    const files = ['-in', file('csr'), '-out', certFile, '-extfile', file('ext')];
    this.#ca('-batch', '-notext', ...dates, ...files);
    appendFileSync(certFile, this.#chain);
    return { certFile, keyFile };
  }

  #setUp(commonName: string): void {
    const keyFile = join(this.directory, 'ca.key');
    this.#setUpFiles();
    const extensions = [
      '-addext',
      'basicConstraints=critical,CA:TRUE',
      '-addext',
      'keyUsage=critical,keyCertSign,cRLSign,digitalSignature',
    ];
    const subject = ['-subj', `/CN=${commonName}`, '-days', '2', '-out', this.caFile];
    openssl('req', '-x509', ...newKey(keyFile), ...subject, ...extensions);
  }

  #setUpFiles(): void {
    mkdirSync(join(this.directory, 'issued'));
    writeFileSync(join(this.directory, 'index.txt'), '');
    writeFileSync(this.#configFile, configuration(this.directory));
  }

  #ca(...args: readonly string[]): void {
    openssl('ca', '-config', this.#configFile, ...args);
  }
}

/** False after the test was skipped with a notice, because `openssl` is missing. */
export function requireOpenssl(context: TestContext): boolean {
  return requireProgram(context, 'openssl') !== undefined;
}

const newKey = (keyFile: string): string[] => [
  '-newkey',
  'ec',
  '-pkeyopt',
  'ec_paramgen_curve:P-256',
  '-nodes',
  '-keyout',
  keyFile,
];

function openssl(...args: readonly string[]): void {
  execFileSync('openssl', args, { stdio: ['ignore', 'ignore', 'pipe'] });
}

/** As `openssl ca` wants it: YYYYMMDDHHMMSSZ. */
function opensslTime(inHours: number): string {
  const text = new Date(Date.now() + inHours * HOUR_MS).toISOString();
  return `${text.replace(/[-:T]|\..*$/g, '')}Z`;
}

function configuration(directory: string): string {
  return `
[ca]
default_ca = here
[here]
database = ${directory}/index.txt
new_certs_dir = ${directory}/issued
certificate = ${directory}/ca.crt
private_key = ${directory}/ca.key
default_md = sha256
rand_serial = yes
policy = any
unique_subject = no
[any]
commonName = optional
organizationName = optional
`;
}
