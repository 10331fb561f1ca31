/** Generated chains of certificates, against the recorded verdicts of etcd 3.7 (see record.ts). */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { CaPool } from '../../../src/transport/tls/ca-pool.js';
import type { Role } from '../../../src/transport/tls/chain.js';
import { TlsError } from '../../../src/transport/tls/errors.js';
import { isForHost } from '../../../src/transport/tls/names.js';
import { pemBlocks } from '../../../src/transport/tls/pem.js';
import type { WarningLog } from '../../../src/transport/tls/tolerated-flaws.js';
import { Verifier } from '../../../src/transport/tls/verifier.js';
import { requireOwnEtcdctl } from '../../cli/tls-client.js';
import { serverUnderTest } from '../../support/programs.js';
import { seed } from '../../support/seed.js';
import { sized } from '../../support/size.js';
import { askPrograms } from './batch-judges.js';
import type { Form } from './certificate-forms.js';
import { type Batch, batchOf, digestOf, RECORD_FILE, type Recording } from './recorded-forms.js';

const recording: Recording = JSON.parse(readFileSync(RECORD_FILE, 'utf8'));
const ALL = [...recording.batches.keys()];

/** What we may refuse though etcd admits it: see docs/compatibility.md. */
const STRICTER = [
  // A time without seconds, which newer releases of OpenSSL refuse in the handshake.
  /ends at "4912312359Z"/,
  /extensions in version 1/,
  /^(?=.*::ffff)(?=.*excludes (addresses|\S+\/\d))/,
];

/** What we may admit though etcd refuses it: only with this warning, and only a form with this trait. */
const TOLERATED = [
  { warning: /^negative serial number$/, trait: /: serial "(80|ff|ff7f)"/ },
  { warning: /^malformed name /, trait: /(: |with )(name|mail|URI) |urn:a|: 551d11 30/ },
];

function isTolerated(form: Form, role: Role): boolean {
  let reason = '';
  verdictOf(form, role, {
    warn: (_, fields) => {
      reason = String(fields.reason);
    },
  });
  return TOLERATED.some(({ warning, trait }) => warning.test(reason) && trait.test(form.title));
}

async function compare(
  indexes: readonly number[],
  judge: (forms: Form[]) => Promise<Omit<Batch, 'digest'>>,
): Promise<void> {
  const differences: string[] = [];
  for (const index of indexes) {
    const forms = batchOf(recording.seed, index);
    const theirs = recording.batches[index];
    assert.ok(theirs?.digest === digestOf(forms), 'the generator has changed: record again');
    const ours = await judge(forms);
    for (const [at, form] of forms.entries()) {
      const { title } = form;
      for (const role of ['client', 'server'] as const) {
        if (theirs[role][at] === '-' || ours[role][at] === '-') continue;
        const isAdmitted = theirs[role][at] === 'y';
        if (isAdmitted === (ours[role][at] === 'y')) continue;
        if (isAdmitted && STRICTER.some((pattern) => pattern.test(title))) continue;
        if (!isAdmitted && isTolerated(form, role)) continue;
        differences.push(`etcd ${theirs[role][at]}, we ${ours[role][at]}: ${role} ${title}`);
      }
    }
  }
  assert.ok(differences.length === 0, differences.join('\n'));
}

function verdictOf({ cert, trusted }: Form, role: Role, log?: WarningLog): string {
  const decode = (text: string): Buffer[] => pemBlocks(Buffer.from(text)).map(({ der }) => der);
  try {
    const { leaf } = new Verifier(new CaPool(decode(trusted)), role, systemClock, log).judge(
      decode(cert),
    );
    return role === 'client' || isForHost(leaf, '127.0.0.1') ? 'y' : 'n';
  } catch (error) {
    if (error instanceof TlsError) return 'n';
    throw error;
  }
}

test('the verifier admits the chains that etcd has admitted, and others only with a warning', () =>
  // The first four batches have every trait once.
  compare(sized({ quick: ALL.slice(0, 4), full: ALL }), async (forms) => ({
    client: forms.map((form) => verdictOf(form, 'client')).join(''),
    server: forms.map((form) => verdictOf(form, 'server')).join(''),
  })));

test('a member and etcdctl give the same verdicts in real handshakes', () => {
  const tenth = ALL.filter((index) => index % 10 === seed % 10);
  const indexes = sized({ quick: tenth.slice(-1), full: tenth, long: ALL });
  return compare(indexes, (forms) => askPrograms(serverUnderTest(), requireOwnEtcdctl(), forms));
});
