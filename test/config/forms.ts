/** Generates configuration files and URLs as people and their tools may write them. */
import fc from '../support/fast-check.js';

const oneOf = (...texts: string[]) => fc.constantFrom(...texts);
const inTurn = (...parts: fc.Arbitrary<string>[]) =>
  fc.tuple(...parts).map((texts) => texts.join(''));
const some = (part: fc.Arbitrary<string>, maxLength: number, minLength = 1) =>
  fc.array(part, { minLength, maxLength }).map((texts) => texts.join(''));
const mostly = (usual: string, ...others: string[]) =>
  fc.oneof(
    { weight: 3, arbitrary: fc.constant(usual) },
    { weight: 1, arbitrary: oneOf(...others) },
  );

const numeric = some(oneOf(...'0011789_.eE+-xob:', '0x', '0b', '0o', 'F', '10'), 5);
const word = fc.oneof(
  numeric,
  oneOf(...'y N yes oN Off tRUE ~ null nULL .inf .Nan 2024-01-02 << = a#b a:b ?a -a ä'.split(' ')),
  some(oneOf(...'abc', ...'abc -:,#?[]{}\'"\\/%@&*!|>\t'), 5),
);
const folded = (...pieces: string[]) =>
  some(oneOf(...'ab #:[', '\n', '\n  ', '\n\n', '\n\t', ' \n', ...pieces), 6);
const scalar = fc.oneof(
  word,
  inTurn(oneOf('&v ', '!!str ', '! ', '!x ', '!!int ', '!!float ', '\n  '), word),
  inTurn(word, oneOf('\n  ', '\n\n ', ' \n   '), word),
  folded('\\\n', '\\\n  ', "\\'", "'", '\\"', '\\\\', '\\t', '\\ ', '\\x41', '\\u00e4', '\\_').map(
    (text) => `"${text}"`,
  ),
  folded("''", '"', '\\').map((text) => `'${text}'`),
  inTurn(
    oneOf('|', '>', '|-', '>-', '|+', '>2', '|-1', '> # c'),
    some(oneOf('\n  a', '\n  "b', '\n   [c', '\n', '\n  # d', '\n  e '), 4),
  ),
);

/** The two settings whose values etcd repeats when it refuses them. */
const setting = fc.oneof(
  { weight: 3, arbitrary: fc.tuple(mostly('logger', 'Logger', '"logger"', 'logger '), scalar) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('election-timeout'), numeric) },
);

const OTHER_LINES = [
  '',
  '  ',
  '# comment',
  '  # "comment',
  'max-wals: 3',
  'max-wals:\t0x3 # c',
  'pre-vote: No',
  'cors: "*"#c',
  'x: [\na, "b"\n]',
  'x: {\n\ta: [1,#c\n2],\n}',
  "x: [a'b, c\"d,\n'e\nf']",
  'x:\n- a\n- b: "c\nd"',
  'x:\n  y: [\n]',
  '? x\n: y',
  'x: &m {logger: m}\n<<: *m',
  'x: a\n  "b',
  '<<: [{logger: first}, {logger: second}]',
  'x: &a old\nlogger: *a',
  'LOGGER: capital',
  'x: |\n  "a\n  [',
  'client-transport-security:\n  auto-tls: false',
  'x: [a: b, {c}, ]',
];
const otherLines = some(oneOf(...OTHER_LINES.map((line) => `${line}\n`)), 3, 0);

const block = inTurn(
  otherLines,
  fc.tuple(setting, mostly(' ', '   ', '\t')).map(([[key, value], gap]) => `${key}:${gap}${value}`),
  mostly('\n', ' \n', '\t\n', ' # c\n', '#c\n'),
  otherLines,
);
const flow = inTurn(
  oneOf('{', '{\n', '{\n\t', '{ "max-wals":3,\n  '),
  setting.map(([key, value]) => `${key}: ${value}`),
  oneOf('}', '\n}\n', ',\n}', ' # c\n}'),
);

function encode(text: string, encoding: string): Buffer {
  if (encoding === 'utf8') return Buffer.from(text);
  if (encoding === 'marked') return Buffer.from(`\ufeff${text}`);
  const bytes = Buffer.from(`\ufeff${text}`, 'utf16le');
  return encoding === 'utf16le' ? bytes : bytes.swap16();
}

export const configurationFile = fc
  .tuple(
    mostly('', '---\n', '# c\n--- # d\n', '%YAML 1.1\n---\n', '\n\n', '--- !!map\n'),
    fc.oneof(block, block, flow),
    mostly('', '  ', ' '),
    mostly('', '\n...\n', '\n---\nlogger: later\n', '\n---\n'),
    mostly('\n', '\r\n', '\r'),
    mostly('utf8', 'marked', 'utf16le', 'utf16be'),
  )
  .map(([head, body, indent, tail, lineBreak, encoding]) => {
    const text = `${head}${body.replace(/^(?=.)/gm, indent)}${tail}`.replaceAll('\n', lineBreak);
    return { text, bytes: encode(text, encoding) };
  });

export const url = inTurn(
  mostly('', ' ', '\t', '\u00a0'),
  mostly('http', 'https', 'HTTP', 'unix', 'unixs', 'Unix', 'tcp', ''),
  mostly('://', '://', ':', ':/', ':///'),
  mostly('', 'u@', 'u:p@', 'u:@', '@', 'a@b@', 'u%41@', 'u!@', 'u:p:q@', 'u^@'),
  fc.oneof(
    oneOf('a', 'A.b.', '10.0.0.1', '[::1]', '[FE80::1%25eth0]', 'a_b', 'ä', '%c3%a4', 'a%25'),
    some(oneOf(...'ab1.-_~!$*+;=% <"|'), 3),
  ),
  mostly(':2380', '', ':', ':02380', ':99999', ':http', ':-1'),
  mostly(
    '',
    '/',
    '/a',
    '/a b',
    '/ä',
    '/%41',
    '/%4',
    '?',
    '?a=b',
    '?%',
    '#',
    '#a',
    '#a b',
    '#%',
    ' ',
  ),
);

/** Hosts for which no name server is asked. */
const host = oneOf(
  '127.0.0.1',
  '127.0.0.2',
  '[::ffff:127.0.0.1]',
  '[::FFFF:7f00:1]',
  '[::1]',
  '[0:0::0001]',
  '[fd00::a]',
  '[FD00:0:0:0:0:0:0:A]',
  'localhost',
);
const peerUrl = inTurn(mostly('http://', 'HTTP://', 'https://'), host, mostly(':1', ':2', ':01'));

/** The advertised URLs of a member, and those of `--initial-cluster`. */
export const urlLists = fc.integer({ min: 1, max: 5 }).chain((dice) => {
  const length = dice === 5 ? 2 : 1;
  const list = fc.uniqueArray(peerUrl, {
    minLength: length,
    maxLength: length,
    selector: (text) => text.toLowerCase(),
  });
  return fc.tuple(list, list);
});
