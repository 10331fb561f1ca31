import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { KVORUM_VERSION } from '../../src/base/version.js';
import { DATA_FORMAT, FIRST_VERSION } from '../../src/storage/backend/format.js';
import { repositoryRoot } from '../support/repository.js';

/** The data format that each version writes. Add a line for a new version; never change one. */
const FORMATS: Readonly<Record<string, number>> = {
  '0.1.0': 1,
  '0.2.0': 2,
  '0.3.0': 3,
  '0.4.0': 3,
  '0.5.0': 3,
  '0.6.0': 3,
  '0.7.0': 3,
};

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');

test('a new data format comes with a new version, which earlier ones name in their refusal', () => {
  assert.deepEqual(
    Object.entries(FORMATS).at(-1),
    [KVORUM_VERSION, DATA_FORMAT],
    'a new format needs a new version, and a new version needs a new line in FORMATS',
  );
  assert.equal(
    FIRST_VERSION,
    Object.keys(FORMATS).find((version) => FORMATS[version] === DATA_FORMAT),
  );
});

test('the package, the chart and the changelog have the version of the programs', () => {
  const chart = parse(read('deploy/helm/Chart.yaml'));
  const versions = {
    package: JSON.parse(read('package.json')).version,
    lock: JSON.parse(read('package-lock.json')).version,
    chart: chart.version,
    'image of the chart': chart.appVersion,
    changelog: /^## (\d\S+)/m.exec(read('CHANGELOG.md'))?.[1],
  };
  for (const [place, version] of Object.entries(versions)) {
    assert.equal(version, KVORUM_VERSION, place);
  }
});
