/** OpenStack's client, which parses each chunk of a watch by itself. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { runCommand } from '../../support/command.js';
import { startMember } from '../../support/member.js';

const skip =
  !existsSync('/usr/lib/python3/dist-packages/etcd3gw') &&
  'etcd3gw is not installed (package python3-etcd3gw)';

const WATCH_THE_PAST = `
import base64, itertools, os, sys
from etcd3gw.client import Etcd3Client
client = Etcd3Client('127.0.0.1', int(sys.argv[1]), api_path='/v3/')
client.session.trust_env = False
text = lambda plain: base64.b64encode(plain.encode()).decode()
for batch in range(20):
    puts = [{'key': text(f'/a/{batch}/{n}'), 'value': text('v' * 200)} for n in range(100)]
    client.transaction({'success': [{'request_put': put} for put in puts]})
events, cancel = client.watch_prefix('/a/', start_revision=1)
client.put('/a/large', 'v' * 1000000)
sizes = [len(event['kv']['value']) for event in itertools.islice(events, 2001)]
print(sizes.count(200), sizes[-1], flush=True)
os._exit(0)`;

test('etcd3gw gets 2,000 past events and a large value', { skip }, async (t) => {
  const { clientPort } = await startMember(t);
  const result = await runCommand('/usr/bin/python3', ['-c', WATCH_THE_PAST, `${clientPort}`]);
  assert.equal(result.stdout, '2000 1000000\n', result.stderr);
});
