/**
 * A real etcd judges generated files and URLs: what it accepts means the same here. Each run ends
 * with an error that repeats the value, so no server starts. `KVORUM_ETCD_ORACLE` names another
 * etcd than PATH's; `KVORUM_TEST_LONG=1` tries many more forms.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { defaultConfig, loadConfig, StartError } from '../../src/config/index.js';
import { verifyInitialMember } from '../../src/discovery/own-urls.js';
import { temporaryDirectory } from '../support/directories.js';
import fc from '../support/fast-check.js';
import { etcdVersion, missingProgramNotice, oracleServer, programAt } from '../support/programs.js';
import { sized } from '../support/size.js';
import { configurationFile, url, urlLists } from './forms.js';

const FORMS = sized({ quick: 15, full: 60, long: 1500 });
const etcd = oracleServer()?.command ?? '';
const options = { skip: etcd === '' && missingProgramNotice('etcd') };

/** Runs programs in a directory in which the default data directory cannot be created. */
function judgeIn(t: TestContext) {
  const cwd = temporaryDirectory(t);
  writeFileSync(join(cwd, 'default.etcd'), '');
  const errorOf = (program: string, ...args: string[]): string => {
    const { stderr } = spawnSync(program, args, { cwd, env: {}, encoding: 'utf8' });
    const last = stderr.trimEnd().split('\n').at(-1) ?? '';
    return last.startsWith('{') ? JSON.parse(last).error : stderr;
  };
  return { cwd, errorOf };
}

async function ourError(...args: string[]): Promise<string> {
  const result = await loadConfig(args, {}).catch((error: unknown) => error);
  if (result instanceof StartError) return result.message;
  if (result instanceof Error) throw result;
  return '';
}

/** Compares all forms before it fails; `compare` returns nothing if etcd has refused the form. */
async function agree<Form>(
  t: TestContext,
  forms: fc.Arbitrary<Form>,
  compare: (form: Form) => Promise<{ form: unknown; theirs: unknown; ours: unknown } | undefined>,
): Promise<void> {
  const results = [];
  for (const form of await fc.sample(forms, { numRuns: FORMS })) results.push(await compare(form));
  const judged = results.filter((result) => result !== undefined);
  t.diagnostic(`${judged.length} of ${FORMS} forms compared`);
  const different = judged.filter(({ theirs, ours }) => theirs !== ours);
  assert.equal(different.length, 0, different.map((result) => JSON.stringify(result)).join('\n'));
  assert.ok(judged.length > FORMS / 10, 'the forms are mostly invalid');
}

test('a file that etcd reads gives the same settings', options, async (t) => {
  const { cwd, errorOf } = judgeIn(t);
  const path = join(cwd, 'etcd.yaml');
  const valueIn = (error: string): string | undefined =>
    /unknown logger option ".*"|--election-timeout\[\d{1,15}ms\]/.exec(error)?.[0] ??
    (/cannot unmarshal/.test(error) ? 'wrong type' : undefined);
  await agree(t, configurationFile, async ({ text, bytes }) => {
    writeFileSync(path, bytes);
    const error = errorOf(etcd, `--config-file=${path}`);
    const ours = await ourError(`--config-file=${path}`);
    if (/converting YAML/.test(error)) return undefined;
    // On purpose: the name of a tag has no brackets or commas.
    if (/converting YAML/.test(ours) && /!\S*[,[\]]/.test(text)) return undefined;
    // On purpose: etcd drops in silence what follows the brace that closes the settings.
    if (/at node end/.test(ours) && /}[^{]*}/.test(text) && !/x:|<</.test(text)) return undefined;
    // On purpose: a number may be in base 60.
    if (/election-timeout:\s+\d+:\d/.test(text)) return undefined;
    return {
      form: text,
      theirs: valueIn(error),
      ours: /converting YAML/.test(ours) ? ours : valueIn(ours),
    };
  });
});

test('a URL that etcd takes has the same spelling, and so the same id', options, async (t) => {
  const { errorOf } = judgeIn(t);
  const spellingIn = (error: string) => /peer-urls (".*") must be "host:port"/.exec(error)?.[1];
  await agree(t, url, async (form) => {
    const flag = `--initial-advertise-peer-urls=${form},http://:1`;
    const theirs = spellingIn(errorOf(etcd, flag));
    const ours = await ourError(flag);
    return theirs === undefined ? undefined : { form, theirs, ours: spellingIn(ours) ?? ours };
  });
});

test('URLs that are the same address for etcd are so here', options, async (t) => {
  const { errorOf } = judgeIn(t);
  const [restorer = 'etcdctl'] = ['etcdutl', 'etcdctl']
    .map((name) => join(dirname(etcd), name))
    .filter((path) => existsSync(path));
  const isOld = etcdVersion(programAt(etcd)).startsWith('3.4.');
  await agree(t, urlLists, async ([advertised, listed]) => {
    const initialCluster = listed.map((text) => `default=${text}`).join();
    const flags = [
      `--initial-cluster=${initialCluster}`,
      `--initial-advertise-peer-urls=${advertised}`,
    ];
    const error = errorOf(restorer, 'snapshot', 'restore', 'none.db', '--data-dir=new', ...flags);
    const config = defaultConfig({ initialCluster, initialAdvertisePeerUrls: advertised });
    const ours = await verifyInitialMember(config, {
      clock: systemClock,
      logger: silentLogger,
    }).then(
      () => true,
      () => false,
    );
    const theirs = !/--initial-|duplicate url/.test(error);
    // 3.4 compares addresses and ports as text.
    const isRespelled = /ffff|0:0|:01/i.test(flags.join());
    return isOld && isRespelled && ours && !theirs ? undefined : { form: flags, theirs, ours };
  });
});
