/** Takes a cluster of etcd or kvorum through what operators watch for, and collects its logs and metrics. */
import { join } from 'node:path';
import type { Cleanup } from '../../support/cleanup.js';
import { makeTemporaryDirectory, removeDirectory } from '../../support/directories.js';
import { Member } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import type { Program } from '../../support/programs.js';
import { waitUntil } from '../../support/wait.js';

const FLAGS = [
  '--snapshot-count=10',
  '--snapshot-catchup-entries=5',
  // Every request is slow.
  '--warning-apply-duration=1ns',
  '--warning-unary-request-duration=1ns',
];
const KEY = { key: btoa('k') };

interface Answer {
  readonly header: { readonly member_id: string; readonly revision: string };
  readonly leader?: string;
  readonly member?: { readonly ID: string };
}

/** Waits until the cluster accepts a call. It refuses some for a few seconds after a member has connected. */
async function send(member: Member, path: string, request: object = {}): Promise<string> {
  let text = '';
  return waitUntil(
    () => `${path}: ${text}`,
    async () => {
      const body = JSON.stringify(request);
      const response = await fetch(`${member.clientUrl}/v3/${path}`, { method: 'POST', body });
      text = await response.text();
      return response.ok && text;
    },
  );
}

const call = async (member: Member, path: string, request?: object): Promise<Answer> =>
  JSON.parse(await send(member, path, request));

const idOf = async (member: Member): Promise<string> =>
  (await call(member, 'maintenance/status')).header.member_id;

const leaderOf = (members: readonly Member[]): Promise<Member> =>
  waitUntil('a leader', async () => {
    for (const member of members) {
      const { header, leader } = await call(member, 'maintenance/status');
      if (leader === header.member_id) return member;
    }
    return undefined;
  });

const logged = (member: Member, phrase: string): Promise<boolean> =>
  waitUntil(`"${phrase}" of ${member.name}`, () => member.output.includes(phrase));

/** Three initial members, and one that joins. */
async function createMembers(cleanup: Cleanup, program: Program) {
  const directory = makeTemporaryDirectory();
  const ports = await freePorts(8);
  const entries = ports.slice(4).map((port, at) => `m${at}=http://127.0.0.1:${port}`);
  const create = (at: number, size: number, state: string): Member =>
    new Member({
      program,
      name: `m${at}`,
      dataDirectory: join(directory, `m${at}`),
      clientPort: ports[at] ?? 0,
      peerPort: ports[4 + at] ?? 0,
      keptOutputLines: 100_000,
      flags: [
        ...FLAGS,
        `--initial-cluster=${entries.slice(0, size).join()}`,
        `--initial-cluster-state=${state}`,
      ],
    });
  const initial = [0, 1, 2].map((at) => create(at, 3, 'new'));
  const joining = create(3, 4, 'existing');
  cleanup.after(async () => {
    await Promise.all([...initial, joining].map((member) => member.kill()));
    removeDirectory(directory);
  });
  return { initial, joining };
}

async function write(member: Member): Promise<void> {
  for (let count = 0; count < 120; count++) await call(member, 'kv/put', { ...KEY, value: 'dg==' });
}

async function maintain(member: Member): Promise<void> {
  await call(member, 'kv/txn', { success: [{ request_put: KEY }] });
  await call(member, 'kv/range', KEY);
  const { header } = await call(member, 'kv/deleterange', KEY);
  await call(member, 'kv/compaction', { revision: header.revision, physical: true });
  await call(member, 'maintenance/defragment');
  await logged(member, 'finished defragment');
  await send(member, 'maintenance/snapshot');
}

async function changeMembers(leader: Member, joining: Member): Promise<void> {
  const peerURLs = [joining.peerUrl];
  const { member } = await call(leader, 'cluster/member/add', { peerURLs, isLearner: true });
  const ID = member?.ID;
  await joining.start();
  await call(leader, 'cluster/member/promote', { ID });
  await call(leader, 'cluster/member/update', { ID, peerURLs });
  await call(leader, 'cluster/member/remove', { ID });
  await joining.waitForExit();
}

export async function runScenario(cleanup: Cleanup, program: Program) {
  const { initial, joining } = await createMembers(cleanup, program);
  await Promise.all(initial.map((member) => member.start()));
  const crashed = await leaderOf(initial);
  await write(crashed);
  await logged(crashed, 'saved snapshot');
  await crashed.kill();
  const leader = await leaderOf(initial.filter((member) => member !== crashed));
  // The leader forgets the entries that the crashed member lacks, and has to send a snapshot.
  await write(leader);
  await crashed.start();
  await maintain(leader);
  await changeMembers(leader, joining);
  const targetID = await idOf(crashed);
  await call(await leaderOf(initial), 'maintenance/transfer-leadership', { targetID });
  const metrics = await Promise.all(
    initial.map(async ({ clientUrl }) => (await fetch(`${clientUrl}/metrics`)).text()),
  );
  for (const member of [await leaderOf(initial), ...initial]) await member.stop();
  const log = [...initial, joining].map(({ output }) => output).join('\n');
  return { log, metrics: metrics.join('') };
}
