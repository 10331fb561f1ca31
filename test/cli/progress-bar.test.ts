import assert from 'node:assert/strict';
import test from 'node:test';
import { ProgressBar } from '../../src/cli/framework/progress-bar.js';

function drawn(showsProgress: boolean): string {
  let text = '';
  const writeError = (more: string): void => {
    text += more;
  };
  const bar = new ProgressBar({ showsProgress, writeError }, 'Copying');
  bar.show(1, 2);
  bar.show(2, 2);
  bar.show(2, 2);
  bar.finish();
  return text;
}

test('a bar fills up, and ends its line once', () => {
  const [half, full] = ['='.repeat(20) + ' '.repeat(20), '='.repeat(40)];
  assert.equal(drawn(true), `\rCopying [${half}] 50%\rCopying [${full}] 100%\n`);
});

test('there is none where nobody would see it move', () => {
  assert.equal(drawn(false), '');
});
