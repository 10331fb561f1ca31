/**
 * Decides what to write into a directory of certificates, and writes nothing itself, so a refusal
 * changes nothing.
 *
 *     ca.crt  ca.key                  stay here
 *     NAME/ca.crt  tls.crt  tls.key   all that one member or client needs
 *     NAME/etcd.env                   a member's settings, which `planSettings` adds
 *
 * 1. A key comes before its certificate. If a run is killed between them, the next one uses that key.
 * 2. A certificate is replaced only by one for the same key, so a member never finds a mismatched pair.
 * 3. Another tool's CA is used if it is in the directory itself, and `renew --ca` rewrites it with the same name
 *    and key. All else that other tools have made stays as it is.
 */
import {
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  type X509Certificate,
} from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { basename, join, parse, resolve } from 'node:path';
import { goQuote } from '../../base/go/text.js';
import { invariant } from '../../base/invariant.js';
import { shellLine } from '../../base/shell-line.js';
import { reasonOf } from '../../base/system-errors.js';
import { readCaFile, readKeyPair, readPrivateKey } from '../../transport/index.js';
import {
  Ca,
  daysAfter,
  endOf,
  hostsOf,
  isSameCa,
  type Predecessor,
  subjectOf,
  type Term,
} from './ca.js';
import { caFilesIn, certificatesIn, checkDirectory, filesOf, namesIn } from './files.js';
import { caCopyFor, warningsOfCreation, warningsOfRenewal } from './neighbours.js';
import { isPresent } from './present.js';
import { itemsOf, MEMBER_COMMON_NAME, type Subject } from './subjects.js';
import type { FileWrite } from './writes.js';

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

/** The methods throw an Error with advice if the files do not allow what is asked. */
export class CertificatePlan {
  readonly writes: FileWrite[] = [];
  readonly outcomes: Outcome[] = [];
  readonly warnings = new Set<string>();
  readonly caKeyFile: string;
  readonly #directory: string;
  readonly #caFile: string;
  readonly #term: Term;
  readonly #program: string;

  /** `program` is how advice names kvorum. */
  constructor(directory: string, term: Term, program: string) {
    checkDirectory(directory);
    const { certFile, keyFile } = caFilesIn(directory);
    this.#program = program;
    this.#directory = directory;
    this.#caFile = certFile;
    this.caKeyFile = keyFile;
    this.#term = term;
  }

  /** Makes what is missing. A member that has a certificate keeps its addresses, and gets the new ones. */
  create(subjects: readonly Subject[]): void {
    const isNew = !isPresent(this.#caFile);
    const ca = isNew ? this.#createCa() : this.#readCa();
    this.#checkExpired(ca);
    for (const subject of subjects) {
      const { certFile, keyFile } = filesOf(this.#directory, subject.name);
      checkDirectory(join(this.#directory, subject.name));
      const hosts = subject.kind === 'member' ? [...subject.hosts, ...LOOPBACK] : [];
      if (!isPresent(certFile)) {
        this.#issue(ca, { ...subject, hosts }, createPublicKey(this.#key(keyFile)));
        continue;
      }
      const { known, certificate } = this.#readIssued(ca, subject.name);
      if (known.kind !== subject.kind) {
        throw new Error(`${certFile} is for ${KINDS[known.kind]}: choose another name`);
      }
      if (!isPresent(keyFile)) {
        throw new Error(
          `${keyFile} is missing: put it back, or delete ${certFile} to get a new key`,
        );
      }
      readKeyPair(certFile, keyFile);
      const isUsable =
        hosts.every((host) => known.hosts.includes(host)) && endOf(certificate) > this.#term.unixMs;
      if (isUsable) this.#keep(ca, subject.name, certificate);
      else this.#issueAgain(ca, { ...subject, hosts }, certificate);
    }
    const hasMember = subjects.some(({ kind }) => kind === 'member');
    this.#warn(warningsOfCreation(this.#directory, ca, { isNew, hasMember }));
  }

  /** Renews these certificates, or all if none is named. It needs no key but the CA's. */
  renew(words: readonly string[], renewsCa: boolean): void {
    if (!isPresent(this.#caFile)) {
      throw new Error(`${this.#caFile} does not exist: --dir names the directory of the CA`);
    }
    const issued = this.#issuedNames();
    const names = words.flatMap(itemsOf).map((word) => this.#nameIn(word, issued));
    const ca = renewsCa ? this.#renewCa() : this.#readCa();
    const left = names.length === 0 ? warningsOfRenewal(this.#directory, ca) : [];
    if (issued.length === 0 && !renewsCa) {
      const none = `${this.#directory} has no certificate of \`kvorum certs create\``;
      throw new Error([none, ...left].join('; '));
    }
    this.#checkExpired(ca);
    for (const name of names.length === 0 ? issued : new Set(names)) {
      const { known, certificate } = this.#readIssued(ca, name);
      this.#issueAgain(ca, known, certificate);
    }
    this.#warn(left);
  }

  isRenewed(name: string): boolean {
    const { certFile } = filesOf(this.#directory, name);
    return this.outcomes.some(({ action, path }) => action === 'Renewed' && path === certFile);
  }

  /** The members that had a certificate before this run. */
  memberNames(): string[] {
    return this.#issuedNames().filter((name) =>
      this.#certificateOf(name).subject?.endsWith(`\nCN=${MEMBER_COMMON_NAME}`),
    );
  }

  /** A name, or the path of its directory or certificate, as a shell completes it. */
  #nameIn(word: string, issued: readonly string[]): string {
    const pathsOf = (name: string): string[] =>
      ['.', this.#directory].flatMap((at) => [resolve(at, name), resolve(at, name, 'tls.crt')]);
    const name = issued.includes(word)
      ? word
      : issued.find((each) => pathsOf(each).includes(resolve(word)));
    if (name !== undefined) return name;
    const other = certificatesIn(this.#directory).find(
      ({ path }) => parse(path).name === parse(word).name,
    );
    if (other?.path === this.#caFile) throw new Error(`${other.path} is the CA, which --ca renews`);
    if (other) throw new Error(`${other.path} was made by another tool: renew it with that`);
    const known = issued.length === 0 ? '' : `, only for ${issued.join(', ')}`;
    throw new Error(`${this.#directory} has no certificate for ${goQuote(word)}${known}`);
  }

  #issuedNames(): string[] {
    return namesIn(this.#directory).filter((name) => {
      try {
        return isPresent(filesOf(this.#directory, name).certFile);
      } catch (error) {
        const path = join(this.#directory, name);
        if (name !== 'lost+found') this.#warn([`${path} is left out: ${reasonOf(error)}`]);
        return false;
      }
    });
  }

  #warn(warnings: readonly string[]): void {
    for (const warning of warnings) this.warnings.add(warning);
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
  #readIssued(ca: Ca, name: string): { known: Subject; certificate: X509Certificate } {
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
    if (!isPresent(this.caKeyFile)) {
      throw new Error(`${this.caKeyFile} is missing: run this where the CA's key is kept`);
    }
    return Ca.read(this.#caFile, this.caKeyFile, this.#term);
  }

  #createCa(): Ca {
    const [issued] = this.#issuedNames();
    if (issued !== undefined) {
      throw new Error(
        `${this.#directory} has a certificate for ${issued} but no ca.crt: run this where the CA is kept, or choose another --dir for a new CA`,
      );
    }
    if (basename(this.#caFile) !== 'ca.crt') {
      throw new Error(
        `${this.#directory} has the key of a CA, but ${this.#caFile} is missing: put it back, or choose another --dir for a new CA`,
      );
    }
    // Keeps the keys out of commits and npm packages.
    if (!isPresent(this.#directory)) this.#write(join(this.#directory, '.gitignore'), '*\n');
    const ca = Ca.create(this.#key(this.caKeyFile), this.#term);
    this.#record('Created', this.#caFile, ca.certificate, ca.all);
    return ca;
  }

  #renewCa(): Ca {
    const old = this.#readCa();
    if (!old.isSelfSigned)
      throw new Error(`only the CA that has signed ${this.#caFile} can renew it`);
    const ca = old.renewed();
    this.#record('Renewed', this.#caFile, ca.certificate, ca.all);
    return ca;
  }

  #checkExpired(ca: Ca): void {
    const endMs = endOf(ca.certificate);
    if (endMs > this.#term.unixMs) return;
    throw new Error(`the CA expired on ${dayOf(endMs)}. ${this.#adviceOn(ca)}`);
  }

  #checkEnd(ca: Ca, predecessor?: Predecessor): void {
    if (!ca.endsEarly(predecessor)) return;
    const day = dayOf(endOf(ca.certificate));
    this.#warn([
      `the CA expires on ${day}, and no certificate lasts longer. ${this.#adviceOn(ca)}`,
    ]);
  }

  #adviceOn(ca: Ca): string {
    const where = this.#directory === DEFAULT_DIRECTORY ? [] : [`--dir=${this.#directory}`];
    return ca.isSelfSigned
      ? `Renew it with \`${this.#program} ${shellLine('certs', 'renew', '--ca', ...where)}\``
      : 'Have it renewed by the CA that has signed it';
  }

  /** The key in this file, or a new one. */
  #key(path: string): KeyObject {
    if (isPresent(path)) {
      if (statSync(path).size === 0)
        throw new Error(`${path} is empty: delete it to get a new key`);
      return readPrivateKey(path);
    }
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    const text = String(privateKey.export({ format: 'pem', type: 'pkcs8' }));
    this.writes.push({ path, text, isKey: true });
    return privateKey;
  }

  #issue(ca: Ca, subject: Subject, publicKey: KeyObject): void {
    this.#checkEnd(ca);
    const certificate = ca.issue(subject, publicKey);
    this.#copyCa(ca, subject.name);
    this.#record('Created', filesOf(this.#directory, subject.name).certFile, certificate);
  }

  #issueAgain(ca: Ca, subject: Subject, old: X509Certificate): void {
    const { certFile } = filesOf(this.#directory, subject.name);
    // The files still have the CA's dates from before this run.
    const beside = certificatesIn(join(this.#directory, subject.name)).map(
      (each) => each.certificate,
    );
    const cas = [...readCaFile(this.#caFile), ...beside.filter((each) => ca.includes(each))];
    const predecessor = { certificate: old, days: daysAfter(old, cas) };
    this.#checkEnd(ca, predecessor);
    const certificate = ca.issue(subject, old.publicKey, predecessor);
    this.#copyCa(ca, subject.name);
    // Clients that trust only a root need the issuers that somebody has appended.
    const issuers = readCaFile(certFile)
      .slice(1)
      .map((issuer) => ca.all.find((each) => isSameCa(each, issuer)) ?? issuer);
    this.#record('Renewed', certFile, certificate, [certificate, ...issuers]);
  }

  #keep(ca: Ca, name: string, certificate: X509Certificate): void {
    this.#checkEnd(ca);
    this.#copyCa(ca, name);
    this.outcomes.push({
      action: 'Kept',
      path: filesOf(this.#directory, name).certFile,
      certificate,
    });
  }

  #copyCa(ca: Ca, name: string): void {
    const { certificates, warnings, replaced } = caCopyFor(this.#directory, name, ca);
    if (replaced !== undefined) this.writes.push(replaced);
    this.#write(filesOf(this.#directory, name).caFile, certificates.join(''));
    this.#warn(warnings);
  }

  #record(
    action: Outcome['action'],
    path: string,
    certificate: X509Certificate,
    content = [certificate],
  ): void {
    this.#write(path, content.join(''));
    this.outcomes.push({ action, path, certificate });
  }

  #write(path: string, text: string): void {
    const old = isPresent(path) ? readFileSync(path, 'latin1') : '';
    if (old.includes('PRIVATE KEY-----')) {
      throw new Error(
        `${path} also holds a key, which would be lost: move that to a file of its own`,
      );
    }
    if (old !== text) this.writes.push({ path, text, isKey: false });
  }
}

export const dayOf = (unixMs: number): string => new Date(unixMs).toISOString().slice(0, 10);
