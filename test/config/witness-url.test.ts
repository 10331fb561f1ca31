import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { openWitness } from '../../src/embed/witness.js';
import { temporaryDirectory } from '../support/directories.js';
import { isWindows } from '../support/platforms.js';
import { loadForFirstStart } from './first-start.js';

async function urlOf(argv: readonly string[], variables: Record<string, string> = {}) {
  const request = await loadForFirstStart(argv, variables);
  return request.action === 'start' ? request.config.witnessUrl : assert.fail('no configuration');
}

test('the witness is named by a flag, a variable or the file', async (t) => {
  const file = join(temporaryDirectory(t), 'etcd.yaml');
  writeFileSync(file, 'witness-url: file:///c\n');
  assert.equal(await urlOf([]), '');
  assert.equal(await urlOf(['--witness-url=s3://a']), 's3://a');
  assert.equal(await urlOf([], { ETCD_WITNESS_URL: 'file:///b' }), 'file:///b');
  assert.equal(await urlOf([`--config-file=${file}`]), 'file:///c');
});

test('a URL that cannot be a witness is refused', async () => {
  assert.equal(await openWitness({ witnessUrl: '' }), undefined);
  for (const [witnessUrl, reason] of [
    ['/mnt/witness', /not a place for a witness: name file:\/\/\/path or s3:\/\/bucket\/prefix/],
    ['https://example.com/witness', /not a place for a witness/],
    // On Windows, a host names a network share, but a path needs a drive.
    isWindows
      ? (['file:///witness', /must be absolute/] as const)
      : (['file://server/witness', /host must be/] as const),
    ['s3:///prefix', /names no bucket/],
    ['s3://key:secret@bucket', /credentials belong in AWS_ACCESS_KEY_ID/],
  ] as const) {
    await assert.rejects(openWitness({ witnessUrl }), ({ message }: Error) => {
      assert.match(message, /--witness-url: /);
      assert.match(message, reason);
      assert.doesNotMatch(message, /secret/);
      return true;
    });
  }
});
