/** A user's project with the examples of docs/library.md and the tests of test/data/runtimes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { examplesOf } from '../docs/examples.js';
import { repositoryRoot, testDataPath } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import type { Workshop } from './clone.js';

/** After this time a program counts as hung. */
const TIMEOUT_MS = 300_000;

export const EXAMPLES = examplesOf(
  readFileSync(join(repositoryRoot, 'docs/library.md'), 'utf8'),
).flatMap(({ file }) => file ?? []);

const MODULES = Object.entries({
  kvorum: 'kvorum',
  embed: 'kvorum/embed',
  config: 'kvorum/config',
  clock: 'kvorum/clock',
  logger: 'kvorum/logger',
  random: 'kvorum/random',
  discovery: 'kvorum/discovery',
});
const IMPORTED = `
  import features from './features.cjs';
  ${MODULES.map(([name, path]) => `import * as ${name} from '${path}';`).join('\n')}
  features(test, { ${MODULES.map(([name]) => name)} });
`;
const REQUIRED = `
  require('./features.cjs')(test, { ${MODULES.map(([name, path]) => `${name}: require('${path}')`)} });
`;
const FEATURE_TESTS = {
  'node.test.mjs': `import { test } from 'node:test'; ${IMPORTED}`,
  'vitest.test.mjs': `import { test } from 'vitest'; ${IMPORTED}`,
  'imported.test.mjs': IMPORTED,
  'required.test.js': REQUIRED,
};

/** All that may be on standard error. */
const EXPECTED = [
  // The reports of Jest, Bun and Deno.
  /^(?:PASS |Test Suites:|Tests:|Snapshots:|Time:|Ran | +✓ ).*/gm,
  /^(?:\(pass\) .*|\S+\.test\.\w+:| \d+ (?:pass|fail|expect\(\) calls)|Check \S+)$/gm,
  // Of Node's flags that Jest and Yarn need.
  /^.*ExperimentalWarning: (?:VM Modules|`--experimental-loader`).*(?:\n--import .*)?\n.*--trace-warnings.*/gm,
  /^Using Yarn PnP with Vite is discouraged.*/gm,
  /^\S+\tinfo\tetcdutl\t.*/gm,
  // Deno prints a thread's error even if it is handled.
  /^error: Uncaught \(in worker.*max-txn-ops.*(?:\n(?: |Warning Couldn't format).*)*/gm,
  /^.*automatically generate certificates.*/gm,
  // A busy machine causes these.
  /^.*(?:request stats|apply request took too long|slow fdatasync).*/gm,
];

/** Test runners pass on the standard error of tests in their standard output. */
const COMPLAINT = /^.*(?:(?:\t|\\t)(?:warn|error|fatal|panic)\b|Warning\b|Error\b|^stderr \|).*/gm;

const unexpectedIn = (text: string): string =>
  EXPECTED.reduce((rest, pattern) => rest.replace(pattern, ''), text).trim();

/** What a test does while a server runs. It gets the URL that the server has printed. */
type Visit = (url: string) => Promise<void>;

export class UserProject {
  readonly directory: string;
  readonly #shop: Workshop;

  constructor(shop: Workshop, name: string) {
    this.#shop = shop;
    this.directory = shop.project(name);
    cpSync(testDataPath('runtimes'), this.directory, { recursive: true });
    for (const { name, text } of EXAMPLES) this.save(name, text.replace(/port: \d+/, 'port: 0'));
    for (const [name, text] of Object.entries(FEATURE_TESTS)) this.save(name, text);
  }

  save(name: string, text: string): void {
    writeFileSync(join(this.directory, name), text);
  }

  /**
   * Resolves to the output of a command. It must succeed, complain of nothing, and leave no temporary directory.
   * After `visit`, it gets SIGTERM.
   */
  async run([program = '', ...args]: readonly string[], visit?: Visit): Promise<string> {
    const temporary = mkdtempSync(join(this.#shop.directory, 'tmp-'));
    const env = { ...this.#shop.environment, TMPDIR: temporary, NO_COLOR: '1' };
    const child = spawn(program, args, { cwd: this.directory, env, timeout: TIMEOUT_MS });
    const output = { stdout: '', stderr: '' };
    for (const name of ['stdout', 'stderr'] as const) {
      child[name].setEncoding('utf8').on('data', (text: string) => {
        output[name] += text;
      });
    }
    const all = (): string => output.stdout + output.stderr;
    const closed = once(child, 'close');
    if (visit !== undefined) {
      await waitUntil(
        () => `a URL in:\n${all()}`,
        () => /http:\S+/.exec(output.stdout)?.[0],
      )
        .then(visit)
        .finally(() => child.kill());
    }
    assert.deepEqual(await closed, [0, null], all());
    assert.equal(unexpectedIn(output.stderr), '');
    assert.deepEqual(unexpectedIn(output.stdout).match(COMPLAINT), null);
    assert.deepEqual(
      readdirSync(temporary).filter((name) => name.startsWith('kvorum-')),
      [],
    );
    return all();
  }
}
