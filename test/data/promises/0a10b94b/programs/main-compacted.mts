import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { Etcd3 } from 'etcd3';
import { type Server, startServer } from 'kvorum';

const dataDir = mkdtempSync('compacted-');
const first: Server = await startServer({ dataDir });
const writer = new Etcd3({ hosts: first.url });
await writer.put('greeting').value('goodbye');
await writer.put('deleted').value('yes');
await writer.delete().key('deleted');
const { header } = await writer.put('greeting').value('hello');
await writer.kv.compact({ revision: header.revision, physical: true });
await writer.maintenance.defragment();
writer.close();
await first.stop();

const second: Server = await startServer({ dataDir });
const reader = new Etcd3({ hosts: second.url });
assert.deepEqual(await reader.getAll().keys(), ['greeting']);
console.log(await reader.get('greeting').string());
reader.close();
await second.stop();
rmSync(dataDir, { recursive: true });
