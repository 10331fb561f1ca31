/** Generated chains of certificates, with the real etcd and etcdctl as the judges of each. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { requireOwnEtcdctl } from '../../cli/tls-client.js';
import { Dice } from '../../support/dice.js';
import { temporaryDirectory } from '../../support/directories.js';
import { startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { type Program, serverUnderTest } from '../../support/programs.js';
import { seed } from '../../support/seed.js';
import { sized } from '../../support/size.js';
import { type Form, formOf, planOf, randomForm } from './certificate-forms.js';
import { answers, type Oracle, requireOracle, speaksTo } from './judges.js';

const ROUNDS = sized({ quick: 1, full: 1, long: 15 });
/** The forms of a round share one file of CAs. */
const FORMS_PER_ROUND = sized({ quick: 50, full: 100 });
const OWN = formOf('own', planOf('own'));

type Judge = (forms: readonly Form[], caFile: string) => Promise<boolean[]>;

async function compare(t: TestContext, oracle: Oracle, theirs: Judge, ours: Judge): Promise<void> {
  const dice = new Dice(`${seed} ${t.name}`);
  const caFile = join(temporaryDirectory(t), 'ca.crt');
  const differences: string[] = [];
  let accepted = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const forms = Array.from({ length: FORMS_PER_ROUND }, (_, index) =>
      randomForm(dice, `form ${round}.${index}`, oracle.hasNewGo),
    );
    writeFileSync(caFile, [OWN, ...forms].map(({ trusted }) => trusted).join(''));
    const [expected, actual] = [await theirs(forms, caFile), await ours(forms, caFile)];
    accepted += expected.filter(Boolean).length;
    for (const [index, { title }] of forms.entries()) {
      if (expected[index] === actual[index]) continue;
      differences.push(`etcd ${expected[index] ? 'accepts' : 'refuses'} ${title}`);
    }
  }
  const count = ROUNDS * FORMS_PER_ROUND;
  t.diagnostic(`seed ${seed}: etcd accepts ${accepted} of ${count} forms`);
  assert.deepEqual(differences, [], `KVORUM_TEST_SEED=${seed}\n${differences.join('\n')}`);
  assert.ok(accepted > count / 5 && accepted < count * 0.9, 'both verdicts are common');
}

function server(t: TestContext, program: Program): Judge {
  const directory = temporaryDirectory(t);
  const [certFile, keyFile] = [join(directory, 'own.crt'), join(directory, 'own.key')];
  writeFileSync(certFile, OWN.cert);
  writeFileSync(keyFile, OWN.key);
  return async (forms, caFile) => {
    const [port = 0] = await freePorts(1);
    const url = `https://127.0.0.1:${port}`;
    const member = await startMember(t, {
      program,
      flags: [
        `--listen-client-urls=${url}`,
        `--advertise-client-urls=${url}`,
        `--cert-file=${certFile}`,
        `--key-file=${keyFile}`,
        `--trusted-ca-file=${caFile}`,
      ],
    });
    const verdicts: boolean[] = [];
    for (const form of forms) {
      const verdict = await answers(port, form);
      assert.equal(await answers(port, form), verdict, `the second time: ${form.title}`);
      verdicts.push(verdict);
    }
    await member.kill();
    return verdicts;
  };
}

const client =
  (etcdctl: string): Judge =>
  (forms, caFile) =>
    speaksTo(
      etcdctl,
      [`--cacert=${caFile}`],
      forms.map(({ cert, key }) => ({ cert, key })),
    );

test('a server accepts the clients that etcd accepts, and no others', async (t) => {
  const oracle = requireOracle(t);
  if (oracle === undefined) return;
  await compare(t, oracle, server(t, oracle.etcd), server(t, serverUnderTest()));
});

test('etcdctl accepts the servers that the original accepts, and no others', async (t) => {
  const oracle = requireOracle(t);
  if (oracle === undefined) return;
  await compare(t, oracle, client(oracle.etcdctl), client(requireOwnEtcdctl()));
});
