/** `--write-out=yaml`, without a server. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { RangeResponse, WatchResponse } from '../../src/proto/generated/etcdserverpb.js';
import { Event_EventType } from '../../src/proto/generated/mvccpb.js';
import { toYaml } from './yaml-text.js';

const pair = (key: string, value: string) => ({
  key: Buffer.from(key),
  value: Buffer.from(value),
  modRevision: 7,
});

const secret = JSON.stringify({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name: 'door', managedFields: [] },
  data: { code: 'c2VzYW1l' },
});

test('get shows a document for each key, and what is secret on demand', () => {
  const response = RangeResponse.decode(
    RangeResponse.encode({ kvs: [pair('/secrets/door', secret), pair('a\nb', '5')] }),
  );
  const kind = 'get';
  assert.equal(
    toYaml({ kind, response, valueOnly: false }),
    `# /secrets/door
# Data is masked; --show-secrets shows it.
apiVersion: v1
data:
  code: (masked, 6 bytes)
kind: Secret
metadata:
  name: door
  resourceVersion: "7"
---
# "a\\nb"
"5"
`,
  );
  const objects = { showsSecrets: true, showsManagedFields: true };
  const everything = toYaml({ kind, response, valueOnly: false, objects });
  assert.match(everything, /\n {2}code: c2VzYW1l\n(.*\n)* {2}managedFields: \[\]\n/);
});

test('watch tells what happened before each document', () => {
  const put = { kv: pair('a', 'new'), prevKv: pair('a', 'old') };
  const deletion = { type: Event_EventType.DELETE, kv: pair('a', '') };
  const response = WatchResponse.decode(WatchResponse.encode({ events: [put, deletion] }));
  assert.equal(
    toYaml({ kind: 'watch', response }),
    '---\n# BEFORE a\nold\n---\n# PUT a\nnew\n---\n# DELETE a\n',
  );
});
