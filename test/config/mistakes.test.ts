/** Sizes with units, and the advice for what is mistyped. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FLAG_NAMES, loadConfig, StartError } from '../../src/config/index.js';

interface Given {
  readonly line?: string;
  readonly variables?: Record<string, string>;
  readonly file?: string;
}

async function load({ line, variables = {}, file }: Given, hasData = false) {
  const argv = file === undefined ? (line?.split(' ') ?? []) : ['--config-file=etcd.yaml'];
  const machine = { readTextFile: async () => file ?? '', detectDefaultHost: () => undefined };
  const request = await loadConfig(argv, variables, { ...machine, hasLog: () => hasData });
  assert.ok(request.action === 'start');
  return request;
}

/** What the refused start shows. */
async function refusal(given: Given): Promise<string> {
  const error = await load(given).catch((error: unknown) => error);
  assert.ok(error instanceof StartError, JSON.stringify(given));
  return 'text' in error.report ? error.report.text : `${error.report.line.fields.advice}\n`;
}

test('a size has decimal or binary units, or none', async () => {
  const sizes = {
    '8G': 8e9,
    '8GB': 8e9,
    '8g': 8e9,
    '8Gi': 2 ** 33,
    '8GiB': 2 ** 33,
    '1.5Mi': 1572864,
    '4.1M': 4_100_000,
    '2k': 2000,
    '1T': 1e12,
    '512B': 512,
    '512': 512,
    '0x1B': 27,
    '-1': -1,
  };
  for (const [text, sizeBytes] of Object.entries(sizes)) {
    const { config } = await load({ line: `--quota-backend-bytes ${text}` });
    assert.equal(config.quotaBackendBytes, sizeBytes, text);
  }
});

test('every flag, variable and key that takes bytes takes a unit', async () => {
  const flags = FLAG_NAMES.filter((name) => name.endsWith('-bytes'));
  assert.ok(flags.length >= 3);
  for (const flag of flags) {
    const { config } = await load({ line: `--${flag}=3145728` });
    const variables = { [`ETCD_${flag.toUpperCase().replaceAll('-', '_')}`]: '3Mi' };
    for (const given of [{ line: `--${flag}=3Mi` }, { variables }, { file: `${flag}: 3Mi` }]) {
      assert.deepEqual((await load(given)).config, config, JSON.stringify(given));
    }
  }
});

test('what is no size is refused, with examples', async () => {
  const cases: Given[] = [
    ...['8X', 'G', '-8G', '1.5', '0.1B', '99999999T', '8Gii'].map((text) => ({
      line: `--quota-backend-bytes=${text}`,
    })),
    { variables: { ETCD_MAX_REQUEST_BYTES: 'much' } },
    { file: 'quota-backend-bytes: much' },
  ];
  for (const given of cases) assert.match(await refusal(given), /500M, 8G, 8Gi\.\n$/);
});

test('the refusal of a mistyped flag or word ends with the nearest right one', async () => {
  const cases = {
    '--datadir=x': 'Did you mean --data-dir?',
    '--nmae x': 'Did you mean --name?',
    '--listen-client-url=x': 'Did you mean --listen-client-urls?',
    '--quota=8G': 'Did you mean --quota-backend-bytes?',
    '--hlep': 'Did you mean --help?',
    '--initial-cluster-state=exsting': 'Did you mean existing?',
    '--initial-cluster-state=join': 'Choose from: new, existing.',
    '--auto-compaction-mode=revisions': 'Did you mean revision?',
    '--feature-gates=InitialCoruptCheck=true': 'Did you mean InitialCorruptCheck?',
    '--pre-vote false': 'Write a boolean flag as --flag=false.',
    version: 'Did you mean --version?',
    gatway: 'Did you mean gateway, as the first word?',
  };
  for (const [line, advice] of Object.entries(cases)) {
    assert.equal((await refusal({ line })).trimEnd().split('\n').at(-1), advice, line);
  }
  assert.doesNotMatch(await refusal({ line: '--frobnicate' }), /Did you mean/);
});

test('a member with data ignores a mistyped variable or key as etcd does, with advice in a warning', async () => {
  const advice = async (given: Given) =>
    (await load(given, true)).notices.flatMap(({ message, fields }) =>
      /^un/.test(message) ? (fields.advice ?? []) : [],
    );
  const variables = { ETCD_DATADIR: 'x', ETCD_NAME: '', ETCD_SERVICE_HOST: 'x' };
  assert.deepEqual(await advice({ variables }), ['Did you mean ETCD_DATA_DIR?']);
  const file = `
    data_dir: x
    cert-file: x
    proxy: off
    something-else: x
    peer-transport-security: { keyfile: x, auto-tls: false }`;
  assert.deepEqual(await advice({ file }), [
    'Did you mean data-dir?',
    'Did you mean client-transport-security.cert-file?',
    'Did you mean peer-transport-security.key-file?',
  ]);
});
