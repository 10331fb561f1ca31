/** Generated layouts of PEM files, with the real etcdctl, which reads them as etcd does, as the judge. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { requireOwnEtcdctl } from '../../cli/tls-client.js';
import { Dice } from '../../support/dice.js';
import { temporaryDirectory } from '../../support/directories.js';
import { seed } from '../../support/seed.js';
import { sized } from '../../support/size.js';
import { formOf, planOf } from './certificate-forms.js';
import { requireOracle, speaksTo } from './judges.js';
import { type KeyType, keysOf, pem } from './mint.js';

const FORMS = sized({ quick: 8, full: 20, long: 300 });

const BODY = /(?<=-----\n)[A-Za-z0-9+/=\n]+(?=\n-----END)/g;
const body = (change: (base64: string) => string) => (text: string) =>
  text.replace(BODY, (lines) => change(lines.replaceAll('\n', '')));
const wrapped = (width: number, gap = '\n') =>
  body((base64) => base64.replace(new RegExp(`.{${width}}(?=.)`, 'g'), `$&${gap}`));

const LAYOUTS: Readonly<Record<string, (text: string) => string>> = {
  'one long line': body((base64) => base64),
  'lines of 76': wrapped(76),
  'lines of 1': wrapped(1),
  'lines of 63': wrapped(63),
  'spaces for line breaks': wrapped(64, ' '),
  'empty lines between': wrapped(64, '\n\n'),
  'indented body': wrapped(64, '\n\t  '),
  'carriage returns in the body': wrapped(64, '\r'),
  'a stray character': wrapped(64, '*\n'),
  'no padding': (text) => text.replace(/=+\n/g, '\n'),
  'a character is missing': body((base64) => base64.slice(1)),
  'an empty line first': (text) => text.replace(/BEGIN.*\n/g, '$&\n'),
  'an empty line last': (text) => text.replaceAll('-----END', '\n-----END'),
  'a header': (text) => text.replace(/BEGIN.*\n/g, '$&Comment: ours\n'),
  'a header and an empty line': (text) => text.replace(/BEGIN.*\n/g, '$&Comment: ours\n\n'),
  CRLF: (text) => text.replaceAll('\n', '\r\n'),
  CR: (text) => text.replaceAll('\n', '\r'),
  'blanks at the ends of lines': (text) => text.replaceAll('\n', ' \t\n'),
  'no final line break': (text) => text.trimEnd(),
  'text around': (text) => `Bag Attributes\n    name: é\n${text}the end\0`,
  'text after the last line': (text) => `${text.trimEnd()} # ours\n`,
  'all indented': (text) => text.replace(/^(?=.)/gm, '  '),
  'commented out': (text) => text.replace(/^(?=.)/gm, '# '),
  'last line indented': (text) => text.replaceAll('-----END', ' -----END'),
  'last line joined': (text) => text.replaceAll('\n-----END', '-----END'),
  'line breaks as \\n': (text) => text.replaceAll('\n', '\\n'),
  'after a block without an end': (text) => `-----BEGIN CERTIFICATE-----\nAAAA\n${text}`,
  'after a damaged block': (text) => `-----BEGIN X-----\n!\n-----END X-----\n${text}`,
  twice: (text) => text + text,
  'twice, without a line break': (text) => text.trimEnd() + text,
  'another label at the end': (text) => text.replaceAll('-----END ', '-----END X'),
  'label X509 CERTIFICATE': (text) => text.replaceAll(' CERTIFICATE-', ' X509 CERTIFICATE-'),
  'label RSA PRIVATE KEY': (text) => text.replace(/(BEGIN|END) .*KEY/g, '$1 RSA PRIVATE KEY'),
  'label PRIVATE KEY': (text) => text.replace(/(BEGIN|END) .*KEY/g, '$1 PRIVATE KEY'),
  'label my PRIVATE KEY': (text) => text.replace(/(BEGIN|END) .*KEY/g, '$1 my PRIVATE KEY'),
};

const KEYS: readonly (readonly [KeyType, 'pkcs1' | 'pkcs8' | 'sec1'])[] = [
  ['p256', 'sec1'],
  ['p256', 'pkcs8'],
  ['rsa2048', 'pkcs1'],
  ['rsa2048', 'pkcs8'],
  ['ed25519', 'pkcs8'],
];

/** The three files of a client, one of them in an unusual layout, and a server that demands them. */
function randomFiles(dice: Dice) {
  const [type, format] = dice.oneOf(KEYS);
  const plan = planOf('pem', dice.oneOf([0, 1]));
  plan.leaf.keys = keysOf(type, 'leaf');
  const { cert, key, trusted } = formOf('', plan);
  const ownKey = String(plan.leaf.keys.privateKey.export({ type: format, format: 'pem' }));
  const contents = {
    apart: { cert, key: ownKey },
    together: { cert: ownKey + cert, key: cert + ownKey },
    'with parameters': { cert, key: pem('EC PARAMETERS', Buffer.of(5, 0)) + ownKey },
  };
  const [content, own] = dice.oneOf(Object.entries(contents));
  const files = { ...own, cacert: trusted };
  const flag = dice.oneOf(['cert', 'key', 'cacert'] as const);
  const layouts = dice.oneOf([[0], [0], [0, 0]]).map(() => dice.oneOf(Object.entries(LAYOUTS)));
  for (const [, change] of layouts) files[flag] = change(files[flag]);
  return {
    title: `--${flag} (${type}, ${format}, ${content}): ${layouts.map(([name]) => name).join('; ')}`,
    files,
    server: { cert, key, ca: trusted, requestCert: true, rejectUnauthorized: true },
  };
}

test('files of certificates and keys are read in the layouts that etcd reads, and no others', async (t) => {
  const oracle = requireOracle(t);
  if (oracle === undefined) return;
  const dice = new Dice(`${seed} pem`);
  const directory = temporaryDirectory(t);
  const differences: string[] = [];
  let accepted = 0;
  let count = 0;
  // By chance, a few forms can all have the same verdict.
  const isOneSided = (): boolean => accepted === 0 || accepted === count;
  for (; count < FORMS || (isOneSided() && count < 10 * FORMS); count++) {
    const { title, files, server } = randomFiles(dice);
    const flags = Object.entries(files).map(([flag, text]) => {
      writeFileSync(join(directory, flag), text);
      return `--${flag}=${join(directory, flag)}`;
    });
    const [[expected], [actual]] = await Promise.all([
      speaksTo(oracle.etcdctl, flags, [server]),
      speaksTo(requireOwnEtcdctl(), flags, [server]),
    ]);
    if (expected) accepted++;
    if (expected !== actual) differences.push(`etcd ${expected ? 'reads' : 'refuses'} ${title}`);
  }
  t.diagnostic(`seed ${seed}: etcd reads ${accepted} of ${count} forms`);
  assert.deepEqual(differences, [], `KVORUM_TEST_SEED=${seed}\n${differences.join('\n')}`);
  assert.ok(!isOneSided(), 'there are both verdicts');
});
