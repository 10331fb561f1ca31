/** An etcd that has keys of the v2 API is not taken over or joined, until the printed advice is followed. */
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { Cluster } from '../../../src/proto/generated/etcdserverpb.js';
import { etcdutl } from '../../backup/saved.js';
import { temporaryDirectory } from '../../support/directories.js';
import { type Member, startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { etcdVersion, missingProgramNotice, oracleServer } from '../../support/programs.js';
import { waitUntil } from '../../support/wait.js';
import { clientOf, filesOf } from './support.js';

const program = oracleServer();
const hasV2 = program !== undefined && /^3\.[45]\./.test(etcdVersion(program));
const skip = !hasV2 && missingProgramNotice('etcd');

function startEtcd(test: TestContext, ...flags: string[]): Promise<Member> {
  const dataDirectory = join(temporaryDirectory(test), 'data');
  return startMember(test, {
    ...(program && { program }),
    dataDirectory,
    flags: ['--enable-v2', ...flags],
  });
}

/** Each line has a method and a path with its query. Returns the statuses. */
async function send({ clientUrl }: Member, ...lines: string[]): Promise<number[]> {
  const statuses: number[] = [];
  for (const [method = '', path] of lines.map((line) => line.split(' '))) {
    const response = await fetch(`${clientUrl}/v2/keys${path}`, { method });
    await response.arrayBuffer();
    statuses.push(response.status);
  }
  return statuses;
}

const check = ({ dataDirectory }: Member) =>
  etcdutl('migrate', '--check', `--data-dir=${dataDirectory}`);

/** Runs the two commands of a refusal, and returns what the first has printed. */
function follow(refusal: string): string {
  const [, read = '', remove = ''] =
    /run: (curl .*?)\)\. .*run: (curl [^"\n]*)/.exec(refusal) ?? [];
  const printed = execSync(read, { stdio: 'pipe' }).toString();
  execSync(remove, { stdio: 'pipe' });
  return printed;
}

describe('keys of the v2 API', { skip }, () => {
  for (const [place, laterPuts] of [
    ['the WAL', 0],
    ['a snapshot file', 30],
  ] as const) {
    it(`in ${place} prevent a take-over until they are given up`, async (test) => {
      const etcd = await startEtcd(test, '--snapshot-count=20');
      const { dataDirectory } = etcd;
      await send(etcd, 'PUT /coreos.com/network/config?value=flannel', 'PUT /_a%20b?value=hidden');
      const client = clientOf(test, etcd.clientAddress);
      for (let count = 0; count < laterPuts; count++) await client.put('v3', 'kept');
      await etcd.stop();

      const before = filesOf(dataDirectory);
      const { exitCode, stderr } = await check(etcd);
      assert.equal(exitCode, 1);
      assert.match(stderr, /would lose: \/_a b, \/coreos\.com\/network\/config\. Nothing was/);
      const refusal = await startMember(test, { dataDirectory }).then(() => '', String);
      assert.ok(refusal.includes(stderr.replace('Error: ', '').trim()), refusal);
      assert.deepEqual(filesOf(dataDirectory), before);

      await etcd.start();
      assert.match(follow(stderr), /"hidden".*"flannel"/s);
      await etcd.stop();
      const own = await startMember(test, { dataDirectory });
      const kept = await clientOf(test, own.clientAddress).get('v3');
      assert.equal(kept?.version ?? 0, laterPuts);
    });
  }

  it('count only if etcd still has them', async (test) => {
    const etcd = await startEtcd(test);
    const refused = await send(
      etcd,
      'PUT /never?value=1&prevExist=true',
      'PUT /never?value=1&prevValue=0',
      'PUT /never?value=1&prevIndex=1',
    );
    assert.deepEqual(refused, [404, 404, 404]);
    await send(
      etcd,
      'PUT /empty?dir=true',
      'PUT /deleted?value=1',
      'DELETE /deleted?prevValue=1',
      'POST /queue?value=1',
      'DELETE /queue?recursive=true',
      'PUT /expired?dir=true&ttl=1',
      'PUT /expired/inner?value=1',
      'PUT /stays/compared?value=1',
      'DELETE /stays/compared?prevValue=2',
      'DELETE /stays?dir=true',
      'PUT /stays/refreshed?value=1&ttl=1000',
      'PUT /stays/refreshed?refresh=true&ttl=2000',
    );
    await waitUntil('the expiry', async () => (await send(etcd, 'GET /expired'))[0] === 404);
    await etcd.stop();
    assert.match(
      (await check(etcd)).stderr,
      /would lose: \/stays\/compared, \/stays\/refreshed\. /,
    );
  });

  it('prevent a join until they are given up', async (test) => {
    const etcd = await startEtcd(test);
    await send(etcd, 'PUT /skydns/config?value=dns');
    const [peerPort = 0] = await freePorts(1);
    const url = `http://127.0.0.1:${peerPort}`;
    const added = { peerUrls: [url], isLearner: true };
    await clientOf(test, etcd.clientAddress).call(Cluster.methods.memberAdd, added);
    const flags = [
      `--initial-cluster=default=${etcd.peerUrl},new=${url}`,
      '--initial-cluster-state=existing',
    ];
    const options = { name: 'new', peerPort, flags };
    const refusal = await startMember(test, options).then(() => '', String);
    assert.match(refusal, /would lose: \/skydns\/config\. /);
    assert.match(follow(refusal), /"dns"/);
    await startMember(test, options);
  });
});
