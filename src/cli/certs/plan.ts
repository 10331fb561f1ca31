/**
 * Decides what to write into a directory of certificates, and writes nothing itself, so a refusal
 * changes nothing.
 *
 *     ca.crt  ca.key                  stay here
 *     NAME/ca.crt  tls.crt  tls.key   all that one member or client needs
 *
 * 1. A key comes before its certificate. If a run is killed between them, the next one uses that key.
 * 2. A certificate is replaced only by one for the same key, so a member never finds a mismatched pair.
 */
import {
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  type X509Certificate,
} from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { goQuote } from '../../base/go/text.js';
import { invariant } from '../../base/invariant.js';
import { shellLine } from '../../base/shell-line.js';
import { readCaFile, readKeyPair, readPrivateKey } from '../../transport/index.js';
import { Ca, endOf, hostsOf, subjectOf, type Term } from './ca.js';
import { type Holder, MEMBER_COMMON_NAME } from './holders.js';
import type { Write } from './writes.js';

export const DEFAULT_DIRECTORY = 'certs';
/** Commands on a member's own machine connect through these addresses. */
const LOOPBACK = ['localhost', '127.0.0.1', '::1'];
const KINDS = { member: 'a member', client: 'a client', anonymous: 'an anonymous client' };

/** What happens to one certificate. */
export interface Outcome {
  readonly action: 'Created' | 'Renewed' | 'Kept';
  readonly path: string;
  readonly certificate: X509Certificate;
}

/** The files of a member or client. They have the names of a Kubernetes Secret for TLS. */
export const filesOf = (directory: string, name: string) => ({
  caFile: join(directory, name, 'ca.crt'),
  certFile: join(directory, name, 'tls.crt'),
  keyFile: join(directory, name, 'tls.key'),
});

/** The methods throw an Error with advice if the files do not allow what is asked. */
export class Plan {
  readonly writes: Write[] = [];
  readonly outcomes: Outcome[] = [];
  readonly warnings: string[] = [];
  readonly #directory: string;
  readonly #caFile: string;
  readonly #caKeyFile: string;
  readonly #term: Term;
  readonly #program: string;

  /** `program` is how advice names kvorum. */
  constructor(directory: string, term: Term, program: string) {
    this.#program = program;
    this.#directory = directory;
    this.#caFile = join(directory, 'ca.crt');
    this.#caKeyFile = join(directory, 'ca.key');
    this.#term = term;
    checkDirectory(directory);
  }

  /** Makes what is missing. A member that has a certificate keeps its addresses, and gets the new ones. */
  create(holders: readonly Holder[]): void {
    const ca = existsSync(this.#caFile) ? this.#readCa() : this.#createCa();
    this.#checkEnd(ca);
    for (const holder of holders) {
      const { certFile, keyFile } = filesOf(this.#directory, holder.name);
      checkDirectory(join(this.#directory, holder.name));
      const hosts = holder.kind === 'member' ? [...holder.hosts, ...LOOPBACK] : [];
      if (!existsSync(certFile)) {
        this.#issue(ca, 'Created', { ...holder, hosts }, createPublicKey(this.#key(keyFile)));
        continue;
      }
      const { known, certificate } = this.#readIssued(ca, holder.name);
      if (known.kind !== holder.kind) {
        throw new Error(`${certFile} is for ${KINDS[known.kind]}: choose another name`);
      }
      if (!existsSync(keyFile)) {
        throw new Error(
          `${keyFile} is missing: put it back, or delete ${certFile} to get a new key`,
        );
      }
      readKeyPair(certFile, keyFile);
      const isUsable =
        hosts.every((host) => known.hosts.includes(host)) && endOf(certificate) > this.#term.unixMs;
      if (isUsable) this.#keep(ca, holder.name, certificate);
      else {
        const all = [...known.hosts, ...hosts];
        this.#issue(ca, 'Renewed', { ...holder, hosts: all }, certificate.publicKey);
      }
    }
  }

  /** Renews these certificates, or all if none is named. It needs no key but the CA's. */
  renew(names: readonly string[], renewsCa: boolean): void {
    if (!existsSync(this.#caFile)) {
      throw new Error(`${this.#caFile} does not exist: --dir names the directory of the CA`);
    }
    const issued = this.#issuedNames();
    for (const name of names) {
      if (issued.includes(name)) continue;
      const known = issued.length === 0 ? '' : `, only for ${issued.join(', ')}`;
      throw new Error(`${this.#directory} has no certificate for ${goQuote(name)}${known}`);
    }
    if (issued.length === 0 && !renewsCa) {
      throw new Error(`${this.#directory} has no certificate of \`kvorum certs create\``);
    }
    const ca = renewsCa ? this.#renewCa() : this.#readCa();
    this.#checkEnd(ca);
    for (const name of names.length === 0 ? issued : new Set(names)) {
      const { known, certificate } = this.#readIssued(ca, name);
      this.#issue(ca, 'Renewed', known, certificate.publicKey);
    }
  }

  /** The members that had a certificate before this run. */
  memberNames(): string[] {
    return this.#issuedNames().filter((name) =>
      this.#certificateOf(name).subject?.endsWith(`\nCN=${MEMBER_COMMON_NAME}`),
    );
  }

  #issuedNames(): string[] {
    if (!existsSync(this.#directory)) return [];
    return readdirSync(this.#directory)
      .filter((name) => existsSync(filesOf(this.#directory, name).certFile))
      .sort();
  }

  #certificateOf(name: string): X509Certificate {
    const [certificate] = readCaFile(filesOf(this.#directory, name).certFile);
    invariant(certificate !== undefined, 'a file without certificates is refused');
    return certificate;
  }

  /**
   * Reads a certificate that this CA has issued. Somebody who can write to a member's directory
   * must not get a certificate of their choice signed.
   */
  #readIssued(ca: Ca, name: string): { known: Holder; certificate: X509Certificate } {
    const { certFile } = filesOf(this.#directory, name);
    const certificate = this.#certificateOf(name);
    const kind = (['member', 'client', 'anonymous'] as const).find((kind) => {
      const parts = Object.entries(subjectOf({ kind, name }));
      return certificate.subject === parts.map((part) => part.join('=')).join('\n');
    });
    if (kind === undefined || !ca.hasSigned(certificate)) {
      throw new Error(`${certFile} was not made for ${name} with ${this.#caFile}: move it away`);
    }
    return { known: { kind, name, hosts: hostsOf(certificate) }, certificate };
  }

  #readCa(): Ca {
    if (!existsSync(this.#caKeyFile)) {
      throw new Error(`${this.#caKeyFile} is missing: run this where the CA's key is kept`);
    }
    return Ca.read(this.#caFile, this.#caKeyFile, this.#term);
  }

  #createCa(): Ca {
    const [issued] = this.#issuedNames();
    if (issued !== undefined) {
      throw new Error(
        `${this.#directory} has a certificate for ${issued} but no ca.crt: run this where the CA is kept, or choose another --dir for a new CA`,
      );
    }
    // Keeps the keys out of commits and npm packages.
    if (!existsSync(this.#directory)) this.#write(join(this.#directory, '.gitignore'), '*\n');
    const ca = Ca.create(this.#key(this.#caKeyFile), this.#term);
    this.#record('Created', this.#caFile, ca.certificate, ca.text);
    return ca;
  }

  #renewCa(): Ca {
    const old = this.#readCa();
    if (!old.isSelfSigned)
      throw new Error(`only the CA that has signed ${this.#caFile} can renew it`);
    const ca = old.renewed();
    this.#record('Renewed', this.#caFile, ca.certificate, ca.text);
    return ca;
  }

  #checkEnd(ca: Ca): void {
    if (!ca.endsEarly) return;
    const endMs = endOf(ca.certificate);
    const where = this.#directory === DEFAULT_DIRECTORY ? [] : [`--dir=${this.#directory}`];
    const advice = ca.isSelfSigned
      ? `Renew it with \`${this.#program} ${shellLine('certs', 'renew', '--ca', ...where)}\``
      : 'Have it renewed by the CA that has signed it';
    if (endMs <= this.#term.unixMs) throw new Error(`the CA expired on ${dayOf(endMs)}. ${advice}`);
    this.warnings.push(
      `the CA expires on ${dayOf(endMs)}, and no certificate lasts longer. ${advice}`,
    );
  }

  /** The key in this file, or a new one. */
  #key(path: string): KeyObject {
    if (existsSync(path)) return readPrivateKey(path);
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    const text = String(privateKey.export({ format: 'pem', type: 'pkcs8' }));
    this.writes.push({ path, text, isKey: true });
    return privateKey;
  }

  #issue(ca: Ca, action: Outcome['action'], holder: Holder, publicKey: KeyObject): void {
    const { caFile, certFile } = filesOf(this.#directory, holder.name);
    const certificate = ca.issue({ ...holder, hosts: [...new Set(holder.hosts)] }, publicKey);
    this.#write(caFile, ca.text);
    this.#record(action, certFile, certificate, certificate.toString());
  }

  #keep(ca: Ca, name: string, certificate: X509Certificate): void {
    const { caFile, certFile } = filesOf(this.#directory, name);
    this.#write(caFile, ca.text);
    this.outcomes.push({ action: 'Kept', path: certFile, certificate });
  }

  #record(
    action: Outcome['action'],
    path: string,
    certificate: X509Certificate,
    text: string,
  ): void {
    this.#write(path, text);
    this.outcomes.push({ action, path, certificate });
  }

  #write(path: string, text: string): void {
    const old = existsSync(path) ? readFileSync(path, 'latin1') : '';
    if (old.includes('PRIVATE KEY-----')) {
      throw new Error(
        `${path} also holds a key, which would be lost: move that to a file of its own`,
      );
    }
    if (old !== text) this.writes.push({ path, text, isKey: false });
  }
}

export const dayOf = (unixMs: number): string => new Date(unixMs).toISOString().slice(0, 10);

function checkDirectory(path: string): void {
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory() === false) {
    throw new Error(`${path} is not a directory`);
  }
}
