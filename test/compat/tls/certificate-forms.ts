/** Chains of certificates with random traits, usual and unusual, sound and unsound. */
import type { Dice } from '../../support/dice.js';
import {
  type Draft,
  der,
  hex,
  integer,
  type KeyType,
  keysOf,
  mint,
  nameOf,
  oid,
  pem,
  sequence,
  TRUE,
} from './mint.js';

/** A chain with what is needed to show and to trust it, in PEM format. */
export interface Form {
  readonly title: string;
  readonly cert: string;
  readonly key: string;
  readonly trusted: string;
}

/** A chain while it is changed. */
export interface Plan {
  /** The leaf first, the root last. */
  readonly chain: readonly Draft[];
  readonly leaf: Draft;
  readonly root: Draft;
  /** What follows the leaf in the handshake. */
  sent: Draft[];
  trusted: Draft[];
}

/** Changes a plan at one of its certificates. */
export type Change = (draft: Draft, plan: Plan) => void;
export interface Trait {
  readonly name: string;
  readonly change: Change;
  /** Older releases of Go judge it differently. */
  readonly needsNewGo: boolean;
}

export const Id = {
  keyId: '551d0e',
  keyUsage: '551d0f',
  names: '551d11',
  basic: '551d13',
  constraints: '551d1e',
  policies: '551d20',
  mappings: '551d21',
  issuerKeyId: '551d23',
  policyConstraints: '551d24',
  usages: '551d25',
  inhibitAny: '551d36',
  netscape: '6086480186f8420101',
  unknown: '2a0304',
};
export const Usage = { server: '2b06010505070301', client: '2b06010505070302', any: '551d2500' };

export const dns = (name: string): Buffer => der(0x82, name);
export const email = (name: string): Buffer => der(0x81, name);
export const uri = (name: string): Buffer => der(0x86, name);
export const ip = (bytes: string): Buffer => der(0x87, hex(bytes));
export const LOOPBACK = ip('7f000001');

/** Sets an extension; without a value, removes it. */
export function set(id: string, value?: Buffer, isCritical = false): (draft: Draft) => void {
  return (draft) => {
    draft.extensions = draft.extensions.filter((extension) => extension.id !== id);
    if (value !== undefined) draft.extensions.push({ id, value, isCritical });
  };
}

export const assign =
  (fields: Partial<Draft>): Change =>
  (draft) =>
    Object.assign(draft, fields);
export const usages = (...ids: string[]) => set(Id.usages, sequence(...ids.map(oid)));
export const names = (...more: Buffer[]): Change => set(Id.names, sequence(LOOPBACK, ...more));
export const constraint = (tag: number, base: Buffer, isCritical = true): Change =>
  set(Id.constraints, sequence(der(tag, sequence(base))), isCritical);
export const policies = (...ids: string[]): Change =>
  set(Id.policies, sequence(...ids.map((id) => sequence(oid(id)))));
export const keyOfType =
  (type: KeyType): Change =>
  (draft, { chain }) => {
    draft.keys = keysOf(type, String(chain.indexOf(draft)));
  };
const twinOf = (draft: Draft, fields: Partial<Draft>): Draft => ({
  ...draft,
  serial: hex('77'),
  ...fields,
});
/** Puts another certificate before this one, wherever this one is sent or trusted. */
const preceded =
  (fields: Partial<Draft>): Change =>
  (draft, plan) => {
    const add = (list: Draft[]) =>
      list.flatMap((one) => (one === draft ? [twinOf(draft, fields), one] : [one]));
    plan.sent = add(plan.sent);
    plan.trusted = add(plan.trusted);
  };

export const traits = (changes: Record<string, Change>, needsNewGo = false): Trait[] =>
  Object.entries(changes).map(([name, change]) => ({ name, change, needsNewGo }));

const USAGES = traits({
  'keyUsage for encipherment': set(Id.keyUsage, hex('03020430'), true),
  'keyUsage for signatures': set(Id.keyUsage, hex('03020780')),
  'keyUsage for certificates': set(Id.keyUsage, hex('03020204'), true),
  'keyUsage empty': set(Id.keyUsage, hex('030100')),
  'for servers': usages(Usage.server),
  'for clients': usages(Usage.client),
  'for both': usages(Usage.server, Usage.client),
  'for anything': usages(Usage.any),
  'for code': usages('2b06010505070303'),
  'for something unknown': usages(Id.unknown),
  'nsCertType server': set(Id.netscape, hex('03020640')),
  'nsCertType client': set(Id.netscape, hex('03020780')),
  'nsCertType critical': set(Id.netscape, hex('030206c0'), true),
});

const FIELDS = [
  ...traits({
    'version 1': assign({ version: 1 }),
    expired: assign({ days: [-9, -1] }),
    early: assign({ days: [1, 9] }),
    'valid for a century': assign({ days: [-1, 36_500] }),
    'serial 0': assign({ serial: hex('00') }),
    'long serial': assign({ serial: Buffer.alloc(24, 1) }),
    'no basicConstraints': set(Id.basic),
    'no authority': set(Id.basic, sequence(), true),
    authority: set(Id.basic, sequence(TRUE)),
    'path length 0': set(Id.basic, sequence(TRUE, integer(0)), true),
    'path length 1': set(Id.basic, sequence(TRUE, integer(1)), true),
    'unknown extension': set(Id.unknown, hex('0500')),
    'unknown critical extension': set(Id.unknown, hex('0500'), true),
    'malformed usages': set(Id.usages, hex('0500')),
    'repeated extension': (draft) => draft.extensions.push(...draft.extensions.slice(0, 1)),
    'subject of its issuer': (draft) => {
      draft.subject = draft.issuer?.subject ?? draft.subject;
    },
    'empty subject': (_, { leaf }) => {
      leaf.subject = sequence();
    },
    'issuer in another type of string': (draft) => {
      const { subject } = draft.issuer ?? draft;
      if (subject.length > 13) draft.issuerName = nameOf(subject.toString('latin1', 13), 0x13);
    },
    'wrong key identifier': (draft) => {
      set(Id.issuerKeyId, sequence(der(0x80, 'one')))(draft);
      set(Id.keyId, der(4, 'another'))(draft.issuer ?? draft);
    },
  }),
  ...traits({ 'critical key identifier': set(Id.keyId, der(4, 'one'), true) }, true),
];

const SIGNATURES = traits({
  ...Object.fromEntries(
    (['p384', 'p521', 'rsa1024', 'rsa2048', 'ed25519', 'ed448'] as const).map((type) => [
      type,
      keyOfType(type),
    ]),
  ),
  'issuer with brainpool': (draft, plan) =>
    draft.issuer && keyOfType('brainpool')(draft.issuer, plan),
  ...Object.fromEntries(
    (['sha1', 'sha224', 'sha384', 'sha512'] as const).map((hash) => [hash, assign({ hash })]),
  ),
  ...Object.fromEntries(
    [20, 32].map((saltBytes): [string, Change] => [
      `PSS with ${saltBytes} bytes of salt`,
      (draft, plan) => {
        keyOfType('rsa2048')(draft.issuer ?? draft, plan);
        draft.saltBytes = saltBytes;
      },
    ]),
  ),
  'signed by a stranger': (draft) => {
    draft.signingKeys = keysOf('p256', 'stranger');
  },
});

export const PATHS = traits({
  'not sent': (draft, plan) => {
    plan.sent = plan.sent.filter((one) => one !== draft);
  },
  'sent in reverse': (_, plan) => plan.sent.reverse(),
  'sent once more': (draft, plan) => plan.sent.push(draft),
  'trusted too': (draft, plan) => plan.trusted.push(draft),
  'trusted alone': (draft, plan) => {
    plan.trusted = [draft];
  },
  'root sent, not trusted': (_, plan) => {
    plan.sent.push(plan.root);
    plan.trusted = [];
  },
  'after an expired twin': preceded({ days: [-9, -1] }),
  'after a twin with another key': preceded({ keys: keysOf('p256', 'twin') }),
  'after a twin from a stranger': preceded({ issuerName: nameOf('stranger') }),
  'signed by its own root in turn': (draft, plan) => {
    plan.trusted.unshift(twinOf(plan.root, { issuer: draft }), draft);
  },
});

const BASES = {
  'example.com': dns('example.com'),
  '.example.com': dns('.example.com'),
  'a.example.com': dns('a.example.com'),
  '127/8': ip('7f000000ff000000'),
  '10/8': ip('0a000000ff000000'),
  '::/0': ip('00'.repeat(32)),
  'mail at example.com': email('example.com'),
  'me@example.com': email('me@example.com'),
  'URIs at example.com': uri('example.com'),
  'a directory': der(0xa4, nameOf('other')),
};
const CONSTRAINTS = traits(
  Object.fromEntries(
    Object.entries(BASES).flatMap(([name, base]) => [
      [`permits ${name}`, constraint(0xa0, base)],
      [`permits ${name}, not critical`, constraint(0xa0, base, false)],
      [`excludes ${name}`, constraint(0xa1, base)],
    ]),
  ),
);
export const onLeaf =
  (change: Change): Change =>
  (_, plan) =>
    change(plan.leaf, plan);
const NAMES = [
  ...traits({
    'leaf for example.com': onLeaf(names(dns('example.com'))),
    'leaf for A.Example.com': onLeaf(names(dns('A.Example.com'))),
    'leaf for badexample.com': onLeaf(names(dns('badexample.com'))),
    'leaf for me@example.com': onLeaf(names(email('me@example.com'))),
    'leaf for you@example.org': onLeaf(names(email('you@example.org'))),
    'leaf for spiffe://example.com/a': onLeaf(names(uri('spiffe://example.com/a'))),
    'leaf for https://example.org:1': onLeaf(names(uri('https://example.org:1'))),
    'leaf for urn:a': onLeaf(names(uri('urn:a'))),
    'leaf for ::1': onLeaf(names(ip(`${'00'.repeat(15)}01`))),
    'leaf for another address': onLeaf(set(Id.names, sequence(ip('0a000001')))),
    'leaf without names': onLeaf(set(Id.names)),
  }),
  ...traits(
    {
      'leaf for *.example.com': onLeaf(names(dns('*.example.com'))),
      'leaf for you@a.example.com': onLeaf(names(email('you@a.example.com'))),
      'leaf for ::ffff:127.0.0.1': onLeaf(
        set(Id.names, sequence(ip(`${'00'.repeat(10)}ffff7f000001`))),
      ),
      'also for example.org': names(dns('example.org')),
    },
    true,
  ),
];

const [ONE, TWO, ANY] = ['2a0301', '2a0302', '551d2000'];
const everywhere =
  (change: Change): Change =>
  (_, plan) => {
    for (const draft of plan.chain) change(draft, plan);
  };
export const POLICIES = traits(
  {
    'policy 1 everywhere': everywhere(policies(ONE)),
    'any policy everywhere': everywhere(policies(ANY)),
    'policy 1': policies(ONE),
    'policy 2': policies(TWO),
    'any policy': policies(ANY),
    'maps 1 to 2': set(Id.mappings, sequence(sequence(oid(ONE), oid(TWO))), true),
    'requires a policy': set(Id.policyConstraints, sequence(integer(0, 0x80)), true),
    'requires a policy later': set(Id.policyConstraints, sequence(integer(2, 0x80)), true),
    'requires a policy, unmapped': set(
      Id.policyConstraints,
      sequence(integer(0, 0x80), integer(0, 0x81)),
    ),
    'inhibits any policy': set(Id.inhibitAny, integer(0), true),
  },
  true,
);

export const EVERYTHING = [...USAGES, ...FIELDS, ...SIGNATURES, ...PATHS, ...CONSTRAINTS, ...NAMES];
/** Traits that bear on each other. A form takes one from each list of a theme. */
export const THEMES: readonly (readonly Trait[])[][] = [
  [USAGES],
  [FIELDS],
  [SIGNATURES],
  [PATHS],
  [USAGES, USAGES],
  [FIELDS, PATHS],
  [PATHS, PATHS, SIGNATURES],
  [CONSTRAINTS, NAMES],
  [CONSTRAINTS, CONSTRAINTS, NAMES],
  [POLICIES.slice(0, 2), POLICIES, POLICIES, POLICIES],
  [EVERYTHING, EVERYTHING, EVERYTHING],
];

/** A sound chain for 127.0.0.1. `name` keeps its certificates apart from those of other plans. */
export function planOf(name: string, intermediates = 0): Plan {
  const draftOf = (level: number, issuer: Draft | undefined): Draft => ({
    version: 3,
    serial: Buffer.of(level + 1),
    issuer,
    hash: 'sha256',
    days: [-1, 9],
    subject: nameOf(`${name} ${level}`),
    keys: keysOf('p256', String(level)),
    extensions: [
      level === 0
        ? { id: Id.names, value: sequence(LOOPBACK), isCritical: false }
        : { id: Id.basic, value: sequence(TRUE), isCritical: true },
    ],
  });
  const root = draftOf(intermediates + 1, undefined);
  const sent: Draft[] = [];
  for (let level = intermediates; level > 0; level--) sent.unshift(draftOf(level, sent[0] ?? root));
  const leaf = draftOf(0, sent[0] ?? root);
  return { chain: [leaf, ...sent, root], leaf, root, sent, trusted: [root] };
}

export function formOf(title: string, { leaf, sent, trusted }: Plan): Form {
  const minted = new Map(
    [leaf, ...sent, ...trusted].map((draft) => [draft, pem('CERTIFICATE', mint(draft))]),
  );
  const textOf = (drafts: readonly Draft[]): string =>
    drafts.map((draft) => minted.get(draft)).join('');
  const key = String(leaf.keys.privateKey.export({ type: 'pkcs8', format: 'pem' }));
  return { title, cert: textOf([leaf, ...sent]), key, trusted: textOf(trusted) };
}

/** With these, etcd does not start if the certificate is in its file of CAs. */
const UNREADABLE = /malformed|repeated|critical key identifier|brainpool/;

export function randomForm(dice: Dice, name: string, hasNewGo: boolean): Form {
  for (;;) {
    const plan = planOf(name, dice.oneOf([0, 0, 1, 1, 2, 3]));
    const chosen = dice.oneOf(THEMES).map((list) => dice.oneOf(list));
    const titles = chosen.map(({ name: trait, change }) => {
      const draft = dice.oneOf(plan.chain);
      change(draft, plan);
      return { trait, draft, text: `${plan.chain.indexOf(draft)}: ${trait}` };
    });
    if (!hasNewGo && chosen.some(({ needsNewGo }) => needsNewGo)) continue;
    const has = (pattern: RegExp): boolean => chosen.some((trait) => pattern.test(trait.name));
    // These two differ on purpose: see docs/compatibility.md.
    if (hasNewGo && has(/urn:a/)) continue;
    if (has(/::ffff/) && has(/^excludes .*\//)) continue;
    // The tests' own client does not show a certificate whose signature the server has not listed.
    if (has(/^trusted|in turn/) && has(/ed448|sha1$|sha224|PSS/)) continue;
    const spoiled = titles
      .filter(({ trait }) => UNREADABLE.test(trait))
      .map(({ trait, draft }) => (trait.startsWith('issuer') ? draft.issuer : draft));
    // A second trait might put it there. recorded-forms.ts has these combinations.
    const isNeeded = chosen.length === 1 && !plan.trusted.some((draft) => spoiled.includes(draft));
    if (spoiled.length > 0 && !isNeeded) continue;
    const title = titles.map(({ text }) => text).join('; ');
    return formOf(`${name}, chain of ${plan.chain.length}; ${title}`, plan);
  }
}
