/** The hints after an error at a terminal. Their commands are run as printed. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { runEtcdctl } from '../../src/cli/etcdctl.js';
import { runCommand } from '../support/command.js';
import { type Member, startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

async function atTerminal(member: Pick<Member, 'clientUrl'>, line: string): Promise<string> {
  let output = '';
  const write = (bytes: Uint8Array | string): void => {
    output += bytes.toString();
  };
  await runEtcdctl(line.split(' '), {
    stdin: process.stdin,
    write,
    writeOrDrop: write,
    writeError: write,
    environment: { ETCDCTL_ENDPOINTS: member.clientUrl },
    showsProgress: true,
    onInterrupt: () => () => {},
  });
  return output;
}

/** Puts until that is refused, and returns what the commands of the hint print. */
async function followHint(member: Member, valueBytes: number): Promise<string> {
  let refusal = '';
  for (let count = 0; !refusal.includes('space exceeded'); count++) {
    assert.ok(count < 1000, 'no put is refused');
    refusal = await atTerminal(
      member,
      `--command-timeout=60s put /tenant/${count} ${'x'.repeat(valueBytes)}`,
    );
  }
  assert.doesNotMatch(refusal, /defrag|disarm/);
  const outputs: string[] = [];
  for (const [, line = ''] of refusal.matchAll(/`kvorum (.*?)`/g)) {
    const words = [...line.split(' '), `--endpoints=${member.clientUrl}`, '--command-timeout=60s'];
    const { exitCode, stdout, stderr } = await runCommand(
      join(repositoryRoot, 'bin', 'kvorum'),
      words,
    );
    assert.equal(exitCode, 0, stderr);
    outputs.push(stdout);
  }
  return outputs.join('');
}

test("at a tenant's quota, the hint leads to that quota", async (t) => {
  const member = await startMember(t);
  await atTerminal(member, '--command-timeout=60s quota set /tenant/ --bytes=1k');
  // Such a value is refused while the quota is far from used up, so there is no finding.
  assert.match(await followHint(member, 2000), /1\.0 kB .* \/tenant\/\n/);
});

test('at the quota of the store, the hint leads to the advice of its finding', async (t) => {
  const member = await startMember(t, { flags: ['--quota-backend-bytes=1000000'] });
  assert.match(await followHint(member, 100_000), /CRITICAL store_full\n.*\n {2}Delete keys/);
});

test('a server that resets connections, as a member out of service does, is not taken for a stopped one', async (t) => {
  const server = createServer((socket) => socket.once('data', () => socket.resetAndDestroy()));
  t.after(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const clientUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  let output = '';
  await waitUntil('the reason', async () => {
    output = await atTerminal({ clientUrl }, '--command-timeout=500ms get key');
    return output.includes('No server was reached');
  });
  assert.match(output, /may be out of service: see `kvorum status`/);
});
