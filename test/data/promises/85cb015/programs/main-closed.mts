import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { type FlagSettings, type Server, startServer } from 'kvorum';

const folder = mkdtempSync('closed-');
const file = join(folder, 'password');
writeFileSync(file, 'secret\n');
const flags: FlagSettings = { 'initial-root-password-file': file, 'bcrypt-cost': 4, 'cluster-size': 0 };
const etcd: Server = await startServer({ dataDir: join(folder, 'data'), flags });
const client = new Etcd3({ hosts: etcd.url, auth: { username: 'root', password: 'secret' } });
await client.put('greeting').value('hello');
console.log(await client.get('greeting').string());
client.close();
await etcd.stop();
rmSync(folder, { recursive: true });
