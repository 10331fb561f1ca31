/**
 * The numbered steps of docs/emergencies-*.md, typed as an operator types them. Only the pages' examples are
 * replaced: by a machine's name and URL, and by what an earlier step has printed. `test/docs`,
 * `test/suites/systemd` and `test/suites/kubeadm` each bring their own machines.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

/** A machine of the cluster, with a root shell. */
export interface Host {
  readonly name: string;
  readonly peerUrl: string;
  attempt(script: string): Promise<{ exitCode: number | null; stdout: string; stderr: string }>;
  /**
   * Returns the standard output.
   * @throws Error if the script fails
   */
  run(script: string): Promise<string>;
}

/** The moment that the page restores. */
export const MOMENT = '2026-12-17T09:30:00Z';
/** A script that stands in for ssh: each machine's home is a directory with the name of its address. */
export const SSH =
  '#!/bin/sh\n[ "$1" != -l ] || shift 2\ncd "$(dirname "$0")/$1" && shift && exec sh -c "$*"\n';
/** A kubelet may wait five minutes before it starts a member again. */
const PATIENCE_MS = 6 * 60_000;

/** Names the blocks below a heading, in their order. It fails if the page has more or fewer. */
export function recipeIn<Name extends string>(
  page: string,
  heading: string,
  ...names: Name[]
): Record<Name, string> {
  const markdown = readFileSync(join(repositoryRoot, 'docs', page), 'utf8');
  const section = markdown.split(/^#{2,} /m).find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const blocks = [...section.matchAll(/^( *)```sh\n([\s\S]*?)\n *```$/gm)].map(
    ([, indent, text = '']) => text.replace(new RegExp(`^${indent}`, 'gm'), ''),
  );
  assert.equal(blocks.length, names.length, `the blocks below "${heading}"`);
  return Object.fromEntries(names.map((name, at) => [name, blocks[at]])) as Record<Name, string>;
}

export const threeMachines = () =>
  recipeIn('cluster.md', 'Three machines', 'create', 'copy', 'service', 'shell', 'check');

/**
 * The start without systemd, on a machine whose files are below the working directory: its
 * certificates in `tls`, and its data in `data`. The shell becomes the member.
 */
export const startInHome = (name: string): string => `export HOME=$PWD; cd certs/${name}
sed -i "s#FILE=.*/#FILE=$HOME/tls/#; s#DATA_DIR=.*#DATA_DIR=$HOME/data#" etcd.env
${threeMachines().shell.replace('/etc/etcd/', '$HOME/').replace(/[()]/g, '')}`;

/** The steps of a renewal, for the machines of {@link startInHome}. */
export function renewalInHomes(): { renew: string; copy: string } {
  const { renew, copy } = recipeIn('cluster.md', 'Renew the certificates', 'renew', 'copy');
  return { renew, copy: fill(copy, '/etc/etcd/', '') };
}

/** The headings of kubeadm's page all have that word. */
export const recipe = <Name extends string>(
  heading: string,
  ...names: Name[]
): Record<Name, string> =>
  recipeIn(
    `emergencies-${heading.includes('kubeadm') ? 'kubeadm' : 'systemd'}.md`,
    heading,
    ...names,
  );

function fill(command: string, example: string | RegExp, value: string): string {
  found(command, example);
  return command.replace(example, () => value);
}

/** The first match. */
function found(text: string, pattern: string | RegExp): string {
  const [match] = text.match(pattern) ?? [];
  assert.ok(match !== undefined, `${pattern} is not in:\n${text}`);
  return match;
}

/** The page's `master2` becomes `host`. */
const about = (host: Host, command: string): string =>
  fill(fill(command, 'master2', host.name), /https?:\/\/10\.0\.0\.2:2380/, host.peerUrl);

/** Without a moment, the newest state is restored. */
const restoreAt = (command: string, moment: string | undefined): string =>
  fill(command, `--at ${MOMENT}`, moment === undefined ? '' : `--at ${moment}`);

/** Repeats a step where the page says so, and returns its last output. */
async function repeatUntil(host: Host, command: string, isDone: (output: string) => boolean) {
  let output = '';
  const ask = async (): Promise<boolean> => {
    const { stdout, stderr } = await host.attempt(command);
    output = stdout + stderr;
    return isDone(output);
  };
  await waitUntil(() => `${command}, which prints:\n${output}`, ask, PATIENCE_MS);
  return output;
}

type ForceSteps = Record<'ensure' | 'status' | 'setting' | 'restart' | 'list', string>;
const FORCE_STEPS = ['ensure', 'status', 'setting', 'restart', 'list'] as const;

async function force(steps: ForceSteps, survivor: Host): Promise<void> {
  await survivor.run(steps.ensure);
  const example = found(steps.setting, /[\w-]+=master1@[\w.]+/);
  const setting = new RegExp(`^${found(example, /^[\w-]+=/)}\\S+$`, 'm');
  const answer = await repeatUntil(survivor, steps.status, (output) => setting.test(output));
  found(answer, `${survivor.name} has the newest log`);
  await survivor.run(fill(steps.setting, example, found(answer, setting)));
  await survivor.run(steps.restart);
  const members = (await survivor.run(steps.list)).trim();
  assert.match(members, new RegExp(`^\\w+, started, ${survivor.name}, .*$`));
}

async function add(heading: string, serving: Host, added: Host, isStopped = false): Promise<void> {
  const steps = recipe(heading, 'stop', 'add', 'settings', 'move', 'start', 'promote');
  if (!isStopped) await added.run(steps.stop);
  const isAnswer = (output: string): boolean => !output.includes('unhealthy cluster');
  const answer = await repeatUntil(serving, about(added, steps.add), isAnswer);
  const members = found(answer, /(?<=^ETCD_INITIAL_CLUSTER=)".*"$/m);
  await added.run(fill(steps.settings, /"master1=.*?"/, members));
  await added.run(steps.move);
  await added.run(steps.start);
  const id = found(answer, /(?<=^Member +)\w+/m);
  await serving.run(fill(steps.promote, '8e9e05c52164694d', id));
}

export const UNDER_SYSTEMD = {
  /** "The quorum is lost", without the other machines. */
  force: (survivor: Host): Promise<void> =>
    force(recipe('The quorum is lost', ...FORCE_STEPS), survivor),

  add: (serving: Host, added: Host): Promise<void> => add('Add the other machines', serving, added),

  async replace(serving: Host, lost: Host): Promise<void> {
    const steps = recipe('One machine has lost its data', 'replace', 'start');
    await Promise.all([serving.run(about(lost, steps.replace)), lost.run(steps.start)]);
  },

  async restoreAll(hosts: readonly Host[], moment?: string): Promise<void> {
    const steps = recipe(
      'Restore everything',
      ...(['list', 'stop', 'guard', 'move', 'restore', 'chown', 'start', 'status'] as const),
    );
    const onAll = (command: string, some = hosts): Promise<string[]> =>
      Promise.all(some.map((host) => host.run(command)));
    assert.equal(new Set(await onAll(steps.list)).size, 1);
    for (const command of [steps.stop, steps.guard, steps.move]) await onAll(command);
    const [answer = ''] = await onAll(restoreAt(steps.restore, moment), hosts.slice(0, 1));
    if (hosts.length > 1) {
      const options = found(answer, /(?<=restore the other members with ).*/);
      await onAll(fill(steps.restore, `--at ${MOMENT}`, options), hosts.slice(1));
    }
    for (const command of [steps.chown, steps.start]) await onAll(command);
    for (const host of hosts) await untilHealthy(host, steps.status, hosts.length);
  },

  /** "Restore on one machine", without adding the others. */
  async restoreOne(chosen: Host, others: readonly Host[], moment?: string): Promise<void> {
    const names = ['stop', 'guard', 'move', 'restore', 'chown', 'start'] as const;
    const steps = recipe('Restore on one machine', ...names);
    await Promise.all([chosen, ...others].map((host) => host.run(steps.stop)));
    const restore = restoreAt(steps.restore, moment);
    for (const command of [steps.guard, steps.move, restore, steps.chown, steps.start]) {
      await chosen.run(command);
    }
  },
};

export const UNDER_KUBEADM = {
  /** What the operator pastes into each shell. */
  definition: (): string => recipe('Under kubeadm', 'definition').definition,

  async force(survivor: Host): Promise<void> {
    const steps = recipe('kubeadm: the quorum is lost', ...FORCE_STEPS, 'restartApiServer');
    await force(steps, survivor);
    await survivor.run(steps.restartApiServer);
  },

  add: (serving: Host, added: Host, { isStopped = false } = {}): Promise<void> =>
    add('kubeadm: add the other control planes', serving, added, isStopped),

  async replace(serving: Host, lost: Host): Promise<void> {
    const steps = recipe('kubeadm: one control plane has lost its data', 'replace', 'status');
    await serving.run(about(lost, steps.replace));
    await untilHealthy(serving, steps.status, 3);
  },

  /** It leaves the others stopped. */
  async restore(chosen: Host, others: readonly Host[], moment?: string): Promise<void> {
    const names = ['stop', 'guard', 'move', 'restore', 'start', 'wait'] as const;
    const steps = recipe('kubeadm: restore everything', ...names);
    await Promise.all([chosen, ...others].map((host) => host.run(steps.stop)));
    const restore = restoreAt(steps.restore, moment);
    for (const command of [steps.guard, steps.move, restore, steps.start, steps.wait]) {
      await chosen.run(command);
    }
  },
};

async function untilHealthy(host: Host, status: string, count: number): Promise<void> {
  await repeatUntil(host, status, (output) => output.includes(`${count} of ${count} member`));
}

/** Each host must list the same voters, which are these hosts. Three ready members can be three clusters. */
export async function assertOneCluster(hosts: readonly Host[]): Promise<void> {
  const voters = hosts.map(({ name, peerUrl }) => `started, ${name}, ${peerUrl}, false`).sort();
  const lists = new Set<string>();
  for (const host of hosts) {
    const list = (await host.run('ETCDCTL_COMMAND_TIMEOUT=60s kvorum member list')).trim();
    const rows = list.split('\n').map((row) => row.replace(/^\w+, (.*), \S+(, \w+)$/, '$1$2'));
    assert.deepEqual(rows.sort(), voters, host.name);
    lists.add(list);
  }
  assert.equal(lists.size, 1, [...lists].join('\n\n'));
}
