/** Asks etcd's programs or ours about a batch of recorded-forms.ts, with real handshakes. */
import { createSecureContext } from 'node:tls';
import { CleanupList } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import type { Program } from '../../support/programs.js';
import { type Form, formOf, planOf } from './certificate-forms.js';
import { ANYTHING, answers, speaksTo, writeForm } from './judges.js';
import type { Batch } from './recorded-forms.js';

const OWN = formOf('own', planOf('own'));

export async function askPrograms(
  etcd: Program,
  etcdctl: string,
  forms: readonly Form[],
): Promise<Omit<Batch, 'digest'>> {
  const cleanup = new CleanupList();
  try {
    const trusted = [OWN, ...forms].map((form) => form.trusted).join('');
    const { certFile, keyFile, caFile } = writeForm(cleanup, { ...OWN, trusted });
    // Among the system's CAs Go skips an unreadable one; with a flag, etcd would not start.
    const environment = { SSL_CERT_FILE: caFile, SSL_CERT_DIR: temporaryDirectory(cleanup) };
    const [port = 0] = await freePorts(1);
    const url = `https://127.0.0.1:${port}`;
    const flags = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
    flags.push(`--cert-file=${certFile}`, `--key-file=${keyFile}`, '--client-cert-auth');
    const member = await startMember(cleanup, { program: etcd, environment, flags });
    const shown = forms.filter(isLoadable);
    const asClient: boolean[] = [];
    for (const form of shown) asClient.push(await answers(port, form));
    if (!(await answers(port, OWN))) throw new Error('the member has stopped answering');
    await member.kill();
    // A server of Node.js breaks off its own handshake if its chain has a made-up key.
    const served = shown.filter(({ title }) => !title.includes(': key '));
    const asServer = await speaksTo(etcdctl, [], served, environment);
    const letters = (asked: Form[], verdicts: boolean[]): string =>
      forms
        .map((form) => asked.indexOf(form))
        .map((at) => (at < 0 ? '-' : verdicts[at] ? 'y' : 'n'))
        .join('');
    return { client: letters(shown, asClient), server: letters(served, asServer) };
  } finally {
    await cleanup.run();
  }
}

function isLoadable({ cert, key }: Form): boolean {
  try {
    createSecureContext({ cert, key, ...ANYTHING });
    return true;
  } catch {
    return false;
  }
}
