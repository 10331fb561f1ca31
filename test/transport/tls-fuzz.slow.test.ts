/**
 * Damaged input for all that reads certificates. Each reader must return or throw its own kind of
 * error, and the process must live. KVORUM_FUZZ_SECONDS=600 runs for a time instead of some rounds.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { CaPool } from '../../src/transport/tls/ca-pool.js';
import { ifWellFormed, parseX509, readCertificate } from '../../src/transport/tls/certificate.js';
import { DerReader, Tag } from '../../src/transport/tls/der.js';
import { TlsError } from '../../src/transport/tls/errors.js';
import { checkServerName, commonName } from '../../src/transport/tls/names.js';
import { pemBlocks, pemText } from '../../src/transport/tls/pem.js';
import { parseRevocationList } from '../../src/transport/tls/revocation-list.js';
import { Verifier } from '../../src/transport/tls/verifier.js';
import { EVERYTHING, POLICIES, planOf, set } from '../compat/tls/certificate-forms.js';
import { damageBytes, damageDer } from '../compat/tls/damage.js';
import { der, integer, mint, nameOf, oid, pem, sequence } from '../compat/tls/mint.js';
import {
  damagedExtension,
  damagedName,
  ODD_TRAITS,
  SOUND_EXTENSIONS,
} from '../compat/tls/odd-traits.js';
import { Dice } from '../support/dice.js';
import { seed } from '../support/seed.js';
import { sized } from '../support/size.js';

const SECONDS = Number(process.env.KVORUM_FUZZ_SECONDS ?? 0);
const ROUNDS = sized({ quick: 40, full: 500, long: 50_000 });
const DAMAGES_PER_ROUND = 10;

const TIME = der(0x17, '260101000000Z');
const ENTRIES = sequence(...[1, 2, 3].map((serial) => sequence(integer(serial), TIME)));
const LIST = sequence(
  sequence(integer(1), sequence(oid('2b6570')), nameOf('ca'), TIME, TIME, ENTRIES),
);

const dice = new Dice(`${seed} fuzz`);
const counts: Record<string, { taken: number; refused: number }> = {};

/** Keys are new in each run, so a failure tells its input. */
function feed(target: string, input: readonly Buffer[], read: () => unknown): void {
  counts[target] ??= { taken: 0, refused: 0 };
  try {
    read();
    counts[target].taken++;
  } catch (cause) {
    counts[target].refused++;
    if (cause instanceof (target === 'DER' ? RangeError : TlsError)) return;
    throw new Error(`${target}: ${input.map((one) => one.toString('base64')).join(' ')}`, {
      cause,
    });
  }
}

function damaged(bytes: Buffer, damage = damageDer): Buffer {
  let result = bytes;
  for (let left = dice.oneOf([1, 1, 1, 2, 4]); left > 0; left--) result = damage(dice, result);
  return result;
}

/** Reads all elements and writes them again. */
function rewritten(reader: DerReader): Buffer {
  const elements = reader.readAll(() => {
    const tag = reader.nextTag;
    const ahead = new DerReader(reader.bytes);
    if (tag === Tag.integer) ahead.readInteger();
    if (tag === Tag.oid) ahead.readOid();
    if (tag === Tag.bitString) ahead.readBits();
    const content = reader.read(tag);
    return der(tag, tag & 0x20 ? rewritten(content) : content.bytes);
  });
  return Buffer.concat(elements);
}

function fuzzReaders(sound: Buffer): void {
  const bytes = damaged(sound);
  feed('DER', [bytes], () =>
    assert.ok(rewritten(new DerReader(bytes)).equals(bytes), 'two encodings'),
  );
  feed('certificate', [bytes], () => {
    // These are also asked of what only OpenSSL has accepted.
    const x509 = parseX509(bytes);
    ifWellFormed(() => [x509.subject, x509.subjectAltName]);
    readCertificate(bytes);
    commonName(x509);
    checkServerName(dice.oneOf(['a.test', '127.0.0.1', '::1']), x509);
  });
  const text = damaged(Buffer.from(pem('CERTIFICATE', sound) + pem('X509 CRL', LIST)), damageBytes);
  feed('PEM', [text], () => {
    const last = pemBlocks(Buffer.concat([text, Buffer.from(`\n${pemText('X', LIST)}`)])).at(-1);
    assert.deepEqual(last?.der, LIST, 'damage has reached the next block');
  });
  const list = dice.oneOf([text, damaged(LIST), damaged(LIST)]);
  feed('revocation list', [list], () => parseRevocationList(list));
}

function fuzzRound(): void {
  const plan = planOf('fuzz', dice.below(3));
  for (const [id, value] of SOUND_EXTENSIONS) set(id, value)(dice.oneOf(plan.chain));
  // This damage is signed, so it reaches the rules for chains.
  for (const traits of [
    EVERYTHING,
    POLICIES,
    ODD_TRAITS,
    [damagedExtension(dice)],
    [damagedName(dice)],
  ]) {
    if (dice.below(3) === 0) dice.oneOf(traits).change(dice.oneOf(plan.chain), plan);
  }
  const [sent, trusted] = [[plan.leaf, ...plan.sent].map(mint), plan.trusted.map(mint)];
  const verifier = new Verifier(new CaPool(trusted), dice.oneOf(['client', 'server']), systemClock);
  feed('chain', [...sent, ...trusted], () => verifier.judge(sent));
  for (let count = 0; count < DAMAGES_PER_ROUND; count++) {
    fuzzReaders(dice.oneOf([...sent, ...trusted]));
    const victim = dice.oneOf(sent);
    const forged = sent.map((one) => (one === victim ? damaged(one) : one));
    feed('chain', [...forged, ...trusted], () => {
      verifier.judge(forged);
      assert.deepEqual(forged[0], sent[0], 'a changed leaf was admitted');
    });
  }
}

test('damaged certificates, files and chains are read or refused, and nothing else', (t) => {
  const endsAtMs = Date.now() + SECONDS * 1000;
  for (let round = 0; SECONDS > 0 ? Date.now() < endsAtMs : round < ROUNDS; round++) fuzzRound();
  t.diagnostic(`seed ${seed}: ${JSON.stringify(counts)}`);
  for (const [target, { taken }] of Object.entries(counts)) assert.ok(taken > 0, target);
});
