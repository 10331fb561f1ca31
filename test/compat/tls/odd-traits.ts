/** Traits at the edge of what Go parses, on both sides of it. */
import { ECDH } from 'node:crypto';
import type { Dice } from '../../support/dice.js';
import {
  assign,
  type Change,
  constraint,
  dns,
  email,
  Id,
  ip,
  keyOfType,
  LOOPBACK,
  names,
  onLeaf,
  set,
  type Trait,
  traits,
  Usage,
  uri,
} from './certificate-forms.js';
import { damageBytes, damageDer } from './damage.js';
import { der, type Field, hex, integer, nameOf, oid, sequence, TRUE } from './mint.js';

const trait = (name: string, change: Change): Trait => ({ name, change, needsNewGo: true });

/** A trait for each of some values, which are separated by `|`. */
const each = (label: string, values: string, change: (value: string) => Change): Trait[] =>
  values.split('|').map((value) => trait(`${label} ${JSON.stringify(value)}`, change(value)));

const rewrite =
  (field: Field, change: (encoded: Buffer) => Buffer): Change =>
  (draft) => {
    draft.rewrites = { ...draft.rewrites, [field]: change };
  };
/** The leaf needs its real key for the handshake. */
const onIssuers =
  (change: Change): Change =>
  (draft, plan) =>
    draft !== plan.leaf && change(draft, plan);

const NULL = hex('0500');
const padded = (encoded: Buffer): Buffer => {
  const content = encoded.subarray(2 + Math.max(0, encoded.readUInt8(1) - 0x80));
  return Buffer.concat([
    encoded.subarray(0, 1),
    Buffer.of(0x83, 0, content.length >> 8, content.length),
    content,
  ]);
};
const endsAt = (tag: number) => (text: string) =>
  rewrite('validity', () => sequence(der(0x17, '200101000000Z'), der(tag, text)));
/** Adds an attribute to the subject, which stays different from those of other forms. */
const attribute =
  (type: string, value: Buffer): Change =>
  (draft) => {
    draft.subject = sequence(draft.subject.subarray(2), der(0x31, sequence(oid(type), value)));
  };

const FIELDS = [
  ...each('serial', '80|ff|0080|ff7f', (serial) => assign({ serial: hex(serial) })),
  ...each('version', '2|4|256', (version) => assign({ version: Number(version) })),
  trait(
    'extensions in version 1',
    rewrite('version', () => der(0xa0, integer(0))),
  ),
  ...(['version', 'validity', 'key', 'extensions'] as const).map((field) =>
    trait(`padded length of ${field}`, rewrite(field, padded)),
  ),
  trait(
    'unique identifiers',
    rewrite('extensions', (rest) => Buffer.concat([hex('8102000182020002'), rest])),
  ),
  ...each(
    'ends at',
    '4912312359Z|491231235959+0100|491231235959+0000|490230000000Z|490101240000Z|490101000060Z|500101000000Z|491231235959',
    endsAt(0x17),
  ),
  ...each(
    'ends at',
    '99991231235959Z|209912312359Z|20991231235959.5Z|20990229000000Z|20960229000000-0230',
    endsAt(0x18),
  ),
  ...each(
    'organization',
    '13015f|130140|13022a26|1401e9|1601e9|160140|12023120|120161|1e0200e9|1e02fffe|1c0400000061|0c00|0c02c3a9|03020061|3000',
    (value) => attribute('55040a', hex(value)),
  ),
  ...each('attribute', '2a87ffffff7f|2a8880808000', (type) => attribute(type, der(0x0c, 'a'))),
  ...each('extension', '2a87ffffff7f|2a8880808000', (id) => set(id, NULL)),
];

const key = (bits: Buffer, ...algorithm: Buffer[]): Buffer =>
  sequence(sequence(...algorithm), der(3, Buffer.of(0), bits));
const P256 = [oid('2a8648ce3d0201'), oid('2a8648ce3d030107')];
const RSA = oid('2a864886f70d010101');
const rsaNumbers = (sizeBytes: number, exponent = '010001', fill = 0x7f): Buffer =>
  sequence(der(2, Buffer.alloc(sizeBytes, fill)), der(2, hex(exponent)));
const DSA = [oid('2a8648ce380401'), sequence(integer(23), integer(11), integer(4))];

const FALSE_KEYS = {
  'off its curve': key(Buffer.alloc(65, 4), ...P256),
  'at infinity': key(hex('00'), ...P256),
  'without a curve': key(Buffer.alloc(65, 4), oid('2a8648ce3d0201'), NULL),
  'of an unknown type': key(hex('01'), oid(Id.unknown)),
  'of X25519': key(Buffer.alloc(32, 9), oid('2b656e')),
  'of Ed25519, too short': key(Buffer.alloc(31, 9), oid('2b6570')),
  'of Ed25519 with parameters': key(Buffer.alloc(32, 9), oid('2b6570'), NULL),
  'of DSA': key(integer(8), ...DSA),
  'of DSA, zero': key(integer(0), ...DSA),
  'of RSA without NULL': key(rsaNumbers(256), RSA),
  'of RSA, 8191 bits': key(rsaNumbers(1024), RSA, NULL),
  'of RSA, 8199 bits': key(rsaNumbers(1025), RSA, NULL),
  'of RSA, negative': key(rsaNumbers(256, '03', 0x81), RSA, NULL),
  'of RSA, exponent 0': key(rsaNumbers(256, '00'), RSA, NULL),
  'of RSA, exponent 2': key(rsaNumbers(256, '02'), RSA, NULL),
  'of RSA, huge exponent': key(rsaNumbers(256, '01'.repeat(9)), RSA, NULL),
};

const KEYS = [
  ...(['p224', 'secp256k1', 'brainpool', 'rsa768'] as const).map((type) =>
    trait(type, onIssuers(keyOfType(type))),
  ),
  ...Object.entries(FALSE_KEYS).map(([name, info]) =>
    trait(`key ${name}`, onIssuers(rewrite('key', () => info))),
  ),
  ...(['compressed', 'hybrid'] as const).map((format) =>
    trait(
      `${format} point`,
      onIssuers((draft, plan) => {
        keyOfType('p256')(draft, plan);
        const point = draft.keys.publicKey.export({ type: 'spki', format: 'der' }).subarray(-65);
        const converted = hex(
          String(ECDH.convertKey(point, 'prime256v1', undefined, 'hex', format)),
        );
        rewrite('key', () => key(converted, ...P256))(draft, plan);
      }),
    ),
  ),
  ...(['p256', 'ed25519'] as const).map((type) =>
    trait(`signature of ${type} with parameters`, (draft, plan) => {
      keyOfType(type)(draft.issuer ?? draft, plan);
      rewrite('algorithm', (usual) => sequence(usual.subarray(2), NULL))(draft, plan);
    }),
  ),
];

const [POINTS, ACCESS] = ['551d1f', '2b06010505070101'];
/** A sound value of each extension that Go reads. Nobody connects to the URIs. */
export const SOUND_EXTENSIONS = Object.entries({
  [Id.keyId]: der(4, 'one'),
  [Id.issuerKeyId]: sequence(der(0x80, 'one')),
  [Id.keyUsage]: hex('03020284'),
  [Id.basic]: sequence(TRUE, integer(5)),
  [Id.names]: sequence(LOOPBACK, dns('a.test'), email('me@a.test'), uri('x://me@a.test:1/p?q#f')),
  [Id.constraints]: sequence(
    der(0xa0, sequence(ip('7f000000ff000000')), sequence(dns('a.test'))),
    der(0xa1, sequence(email('me@b.test')), sequence(uri('.b.test'))),
  ),
  [Id.usages]: sequence(oid(Usage.server), oid(Usage.client), oid(Id.unknown)),
  [Id.policies]: sequence(sequence(oid('2a0301')), sequence(oid('2a0302'), sequence())),
  [Id.mappings]: sequence(sequence(oid('2a0301'), oid('2a0302'))),
  [Id.policyConstraints]: sequence(integer(9, 0x80), integer(9, 0x81)),
  [Id.inhibitAny]: integer(9),
  [POINTS]: sequence(sequence(der(0xa0, der(0xa0, uri('x://a.test'))))),
  [ACCESS]: sequence(sequence(oid('2b06010505073001'), uri('x://a.test'))),
});

const valuesOf = (id: string, values: string): Trait[] =>
  each(id, values, (value) => set(id, hex(value)));
const EXTENSIONS = [
  ...SOUND_EXTENSIONS.flatMap(([id, value]) =>
    traits({
      [`${id} critical`]: set(id, value, true),
      [`${id} empty`]: set(id, hex('')),
      [`${id} padded`]: set(id, padded(value)),
      [`${id} and more`]: set(id, Buffer.concat([value, NULL])),
    }),
  ),
  ...valuesOf(Id.keyUsage, '0300|030101|03020285|03020804'),
  ...valuesOf(
    Id.basic,
    '3003010101|30060101ff0201ff|30070101ff02020005|300e0101ff0209010000000000000000',
  ),
  ...valuesOf(Id.policies, '300430020600|30053003060180|300a300806062a8880808000'),
  ...valuesOf(Id.policyConstraints, '30038001ff|300480020009'),
  ...valuesOf(Id.mappings, '300c300a0604551d200006022a03'),
  ...valuesOf(Id.inhibitAny, '0201ff|0500'),
  ...valuesOf(POINTS, '30063004a002a100|30023000'),
  ...valuesOf(ACCESS, '30023000|30020500'),
];

const NAMES = [
  ...each(
    'name',
    '|a.test|b.a.test|a.test.|.a.test|a..test|a b.test|*.test|*x.test|é.test',
    (text) => names(dns(text)),
  ),
  ...each(
    'mail',
    'me|me@|me@a.test|"me"@A.test|m..e@a.test|m,e@a.test|m\\,e@a.test|me@*.test',
    (text) => names(email(text)),
  ),
  ...each(
    'URI',
    '|:a|1:a|a:%|a:/%|//a.test|x://a.test.|x://a.test.:1|x://a.test:b|x://a b|x://%41|x://a%25|x://a:1,b:2|http://a:1,b:2|x://[::1]:1|x://[a]|x://127.0.0.1|x://u^@a.test|x://a.test?%|x://a.test#%|x://a.test/\n|x://*.test',
    (text) => names(uri(text)),
  ),
  ...each('other name', 'a000|8800|9f0100|8703010203|a2030c0161', (value) => names(hex(value))),
];
export const LEAF_NAMES = NAMES.map(({ name, change }) =>
  trait(`leaf with ${name}`, onLeaf(change)),
);

export const BOUNDS = Object.entries({ permits: 0xa0, excludes: 0xa1 }).flatMap(([verb, tag]) => [
  ...each(`${verb} names`, '|.|a.test|.A.test|a.test.|a b', (text) => constraint(tag, dns(text))),
  ...each(`${verb} mail`, 'a.test|me@a.test|@a.test', (text) => constraint(tag, email(text))),
  ...each(`${verb} URIs`, 'a.test|.test|127.0.0.1', (text) => constraint(tag, uri(text))),
  ...each(`${verb} addresses`, '7f000009ffffff00|7f000001ff00ff00|7f000001', (text) =>
    constraint(tag, ip(text)),
  ),
  trait(`${verb} only a directory`, constraint(tag, der(0xa4, nameOf('other')), false)),
]);

export const ODD_TRAITS = [...FIELDS, ...KEYS, ...EXTENSIONS, ...NAMES, ...BOUNDS];

export function damagedExtension(dice: Dice): Trait {
  const [id, sound] = dice.oneOf(SOUND_EXTENSIONS);
  const value = damageDer(dice, sound);
  return trait(`${id} ${value.toString('hex')}`, set(id, value));
}

export function damagedName(dice: Dice): Trait {
  const sound = dice.oneOf([
    dns('b.a.test'),
    email('m.e@a.test'),
    email('"me"@a.test'),
    uri('x://u@a.test:1/%41?q#f'),
    uri('http://[::1%25a]:1'),
  ]);
  const name = der(sound.readUInt8(0), damageBytes(dice, sound.subarray(2)));
  return trait(`leaf with name ${name.toString('hex')}`, onLeaf(names(name)));
}
