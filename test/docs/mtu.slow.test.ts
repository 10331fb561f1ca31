import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { describeMissing, FOR_ISOLATION } from '../../bench/surroundings/requirements.js';
import { runCommand } from '../support/command.js';
import { repositoryRoot } from '../support/repository.js';

const HOST = '10.0.0.2';
const skip = describeMissing(FOR_ISOLATION) ?? false;

/** Runs the manual's command in a network of its own, toward a second one whose end of the link has `mtu`. */
async function answerCount(mtu: number): Promise<number> {
  const page = readFileSync(join(repositoryRoot, 'docs', 'operations.md'), 'utf8');
  const [, command = ''] = /`(ping [^`]*)`/.exec(page) ?? assert.fail('the advice is gone');
  const script = `
    mount -t tmpfs none /run
    ip netns add other
    ip link add here type veth peer name there mtu ${mtu} netns other
    ip address add 10.0.0.1/24 dev here && ip link set here up
    ip -n other address add ${HOST}/24 dev there && ip -n other link set there up
    ${command.replace('HOST', HOST)}`;
  const { stdout, stderr } = await runCommand('unshare', ['--net', '--mount', 'sh', '-ec', script]);
  return Number((/(\d+) received/.exec(stdout) ?? assert.fail(stdout + stderr))[1]);
}

test("the manual's ping tells a wrong MTU from a right one", { skip }, async () => {
  assert.ok((await answerCount(1500)) > 0);
  assert.equal(await answerCount(1450), 0);
});
