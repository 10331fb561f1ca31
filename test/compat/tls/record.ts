/**
 * Records which chains a real etcd and etcdctl admit. Both run on 127.0.0.1.
 *
 *   node dist/test/compat/tls/record.js <directory with etcd and etcdctl> [seed] [batches of 100]
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { etcdVersion, programAt } from '../../support/programs.js';
import { askPrograms } from './batch-judges.js';
import { type Batch, batchOf, digestOf, RECORD_FILE, type Recording } from './recorded-forms.js';

const [directory, seed = '1', count = '40'] = process.argv.slice(2);
if (directory === undefined || !/^[1-9]\d*$/.test(count)) {
  throw new Error('usage: record.js <directory with etcd and etcdctl> [seed] [batches]');
}
const etcd = programAt(join(directory, 'etcd'));
const go = /go1[.\d]+/.exec(execFileSync(etcd.command, ['--version'], { encoding: 'utf8' }));
const batches: Batch[] = [];
while (batches.length < Number(count)) {
  const forms = batchOf(seed, batches.length);
  const verdicts = await askPrograms(etcd, join(directory, 'etcdctl'), forms);
  batches.push({ digest: digestOf(forms), ...verdicts });
  console.log(`batch ${batches.length} of ${count}`);
}
const recording: Recording = { judge: `etcd ${etcdVersion(etcd)}, ${go?.[0]}`, seed, batches };
writeFileSync(RECORD_FILE, `${JSON.stringify(recording, undefined, 2)}\n`);
