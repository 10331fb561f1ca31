import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GLOBAL_OPTIONS } from '../../src/cli/etcdctl/global-options.js';
import { parseArguments } from '../../src/cli/framework/arguments.js';
import { GRPC_PROXY_OPTIONS } from '../../src/cli/proxy/grpc-proxy-options.js';

test('every option of client and proxy that takes bytes takes a unit', () => {
  const all = [...GLOBAL_OPTIONS, ...GRPC_PROXY_OPTIONS];
  const specs = all.filter(({ name }) => name.endsWith('-bytes'));
  assert.ok(specs.length >= 4);
  for (const spec of specs) {
    const read = (text: string) =>
      parseArguments([`--${spec.name}=${text}`], [spec]).options.integer(spec.name);
    assert.deepEqual(['8Mi', '8M', '8'].map(read), [8 << 20, 8e6, 8]);
    assert.throws(() => read('8X'), { advice: /500M, 8G, 8Gi/ });
  }
});

test('a mistyped option names the nearest right one', () => {
  for (const flag of ['--endpoint=a', '-endpionts=a']) {
    assert.throws(() => parseArguments([flag], GLOBAL_OPTIONS), {
      advice: 'Did you mean --endpoints?',
    });
  }
});
