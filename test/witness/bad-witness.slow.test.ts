import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { openRecords } from '../../src/backup/index.js';
import { listen } from '../backup/s3-relay.js';
import { NO_CREDENTIALS } from '../backup/s3-server.js';
import { Cluster } from '../cluster/support/cluster.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { waitUntil } from '../support/wait.js';
import { httpText, pairAt, serverWith, untilReady, untilState } from './pair.js';

test('a witness that is missing, emptied or shared is noticed, and stops nobody', async (t) => {
  const directory = join(temporaryDirectory(t), 'witness');
  const url = pathToFileURL(directory).href;
  const { records } = await openRecords(url);
  const stored = async () => JSON.parse((await records.read('witness'))?.bytes.toString() ?? '{}');
  const cluster = await Cluster.start(t, pairAt(url));

  await t.test('the directory is not created; once it is there, it is used', async () => {
    const leader = await cluster.waitForLeader();
    await untilState(leader, 'unusable', /does not exist: create it, or mount/);
    await leader.client.put('key', 'value');
    mkdirSync(directory);
    await untilReady(cluster);
  });

  await t.test('an emptied witness is set up anew', async () => {
    const { epoch } = await stored();
    for (const name of readdirSync(directory)) rmSync(join(directory, name));
    await waitUntil('a new record', async () => (await stored()).epoch > epoch);
    await untilReady(cluster);
  });

  await t.test('another cluster leaves the record alone', async (t) => {
    const { lineage } = await stored();
    const strangers = await Cluster.start(t, pairAt(url));
    // Only a leader can be sure of that.
    await waitUntil('the leader to notice', async () => {
      const text = await httpText(await strangers.waitForLeader(), '/readyz/witness?verbose');
      return /warning: unusable: .*record of another cluster/.test(text);
    });
    await (await strangers.waitForLeader()).client.put('key', 'value');
    assert.equal((await stored()).lineage, lineage);
  });
});

test('a service that ignores conditions is refused at the start', async (t) => {
  const objects = new Map<string, Buffer>();
  const service = createServer(async (request, response) => {
    const [path = ''] = (request.url ?? '').split('?');
    if (request.method === 'PUT') objects.set(path, await buffer(request));
    const object = objects.get(path);
    if (object === undefined) {
      response.writeHead(404, { 'content-type': 'application/xml' });
      response.end('<Error><Code>NoSuchKey</Code></Error>');
      return;
    }
    response.setHeader('etag', `"${createHash('md5').update(object).digest('hex')}"`);
    response.end(request.method === 'PUT' ? '' : object);
  });
  const environment = {
    ...NO_CREDENTIALS,
    AWS_ACCESS_KEY_ID: 'somebody',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_ENDPOINT_URL: `http://127.0.0.1:${await listen(t, service)}`,
    ETCD_WITNESS_URL: 's3://bucket/pair',
  };
  await assert.rejects(
    startMember(t, { environment }),
    /ended with code 1[\s\S]*ETCD_WITNESS_URL s3:\/\/bucket\/pair: .*If-Match/,
  );
});

test('a share that hangs leaves the log its threads', async (t) => {
  const directory = temporaryDirectory(t);
  // Opening a named pipe blocks a thread, as a hung share does. One more would be the last.
  execFileSync('mkfifo', [join(directory, 'witness.000000000000001')]);
  const cluster = await Cluster.start(t, {
    ...pairAt(pathToFileURL(directory).href),
    program: serverWith({ UV_THREADPOOL_SIZE: '2' }),
  });
  for (const member of cluster.members) {
    await untilState(member, 'unusable', /has not answered an earlier call/);
    await member.client.put('key', 'value');
  }
  await Promise.all(cluster.members.map((member) => member.stop()));
});
