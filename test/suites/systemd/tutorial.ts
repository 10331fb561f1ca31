/** docs/tutorial.md as printed, on an operator's machine that reaches the others over ssh. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { examplesOf, isAsExpected, type Step } from '../../docs/examples.js';
import type { Cleanup } from '../../support/cleanup.js';
import { findOnPath } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';
import { run } from '../image/host.js';
import { Machine } from './machine.js';

export const TUTORIAL_PROGRAMS = ['minio', 'kubectl', 'kube-apiserver', 'kube-controller-manager'];

/** Adds the reader's clone and programs to the files of all machines. */
export function addOperatorsFiles(root: string): void {
  mkdirSync(join(root, 'root/kvorum'));
  const copy = 'tar -C "$0" --exclude=./.build --exclude=./.git -c . | tar -C "$1" -x';
  run('sh', ['-c', copy, repositoryRoot, join(root, 'root/kvorum')]);
  for (const name of TUTORIAL_PROGRAMS) {
    run('cp', ['--dereference', findOnPath(name) ?? name, join(root, 'usr/local/bin')]);
  }
}

/** What the page asks the reader to have: keys for ssh, and the bucket, whose CA all machines trust. */
const PREPARE = `
  ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
  printf 'StrictHostKeyChecking no\\nUserKnownHostsFile /dev/null\\nLogLevel ERROR\\n' > .ssh/config
  mkdir -p s3/backups .minio/certs
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=s3.example.com -addext subjectAltName=DNS:s3.example.com \\
    -keyout .minio/certs/private.key -out .minio/certs/public.crt
  echo 10.0.0.9 s3.example.com >> /etc/hosts
  systemd-run -E MINIO_ROOT_USER=your-key -E MINIO_ROOT_PASSWORD=your-secret -E MINIO_BROWSER=off -E MINIO_UPDATE=off \\
    minio server --certs-dir /root/.minio/certs --address 10.0.0.9:443 /root/s3`;
const S3_CA = '/root/.minio/certs/public.crt';

export function describeTutorial(cleanup: Cleanup, root: string): void {
  const page = readFileSync(join(repositoryRoot, 'docs/tutorial.md'), 'utf8');
  const steps = examplesOf(page).flatMap((example) => example.steps);
  const own = new Machine(cleanup, root, 'own');
  const machines = ['first', 'second', 'third', 'spare'].map(
    (name) => new Machine(cleanup, root, name),
  );
  const [first, second, third, spare] = machines as [Machine, Machine, Machine, Machine];
  /** The variables of the first terminal. */
  let variables = '';
  let undo = '';

  async function switchOn(machine: Machine, address: string): Promise<void> {
    await machine.boot();
    await machine.setAddress(address);
    await own.connect(machine);
    await machine.run(`mkdir -p .ssh; echo '${await own.run('cat .ssh/*.pub')}' > .ssh/authorized_keys
      echo '${await own.run(`cat ${S3_CA}`)}' > /etc/ssl/s3.crt; echo 10.0.0.9 s3.example.com >> /etc/hosts
      systemctl set-environment NODE_EXTRA_CA_CERTS=/etc/ssl/s3.crt; systemctl start ssh`);
  }

  const inTerminal = (command: string, state = variables): string =>
    `cd kvorum; export NODE_EXTRA_CA_CERTS=${S3_CA}; exec 2>&1\n${state}\n${command}`;

  function check({ command, expected = [] }: Step, output: string): void {
    const lines = output.split('\n').filter((line) => line !== '');
    assert.ok(isAsExpected(lines, expected), `${command} has printed:\n${output}`);
  }

  /** The next command of the page, which must be this one. */
  function next(pattern: RegExp): Step {
    const step = steps.shift();
    assert.match(step?.command ?? '', pattern);
    return step as Step;
  }

  async function type(step: Step, state = variables): Promise<string> {
    // A job in the background must not keep the terminal's output open.
    const command = step.command.replace(/ &$/, ' > /dev/null &');
    const output = await own.run(inTerminal(command, state));
    if (command.startsWith('export ')) variables += `${command}\n`;
    check(step, output);
    return output;
  }

  async function typeUntil(pattern: RegExp): Promise<void> {
    while (!pattern.test(steps[0]?.command ?? '')) await type(next(/./));
  }

  /** The second terminal. */
  let controllers: Step;
  async function startControllers(): Promise<void> {
    const job = `${controllers.command} > /root/controllers.log 2>&1 & echo $! > /root/controllers.pid`;
    await own.run(inTerminal(job, ''));
    await own.until('grep "Caches are synced" controllers.log');
    check(controllers, await own.run('cat controllers.log'));
  }

  const withNumbers = (step: Step): Step => ({
    ...step,
    command: step.command.replace(/.*--unchanged-since=\d+/, undo),
  });
  const assertWell = (): Promise<void> =>
    own.until(inTerminal('bin/kvorum status --check | grep -z "3 of 3 members.*No findings"'));

  describe('the tutorial', () => {
    before(async () => {
      await own.boot();
      await own.setAddress('10.0.0.9');
      await own.run(`mkdir -p .ssh; systemctl start lan; ip route add default dev lan\n${PREPARE}`);
      for (const [at, machine] of [first, second, third].entries()) {
        await switchOn(machine, `10.0.0.${at + 1}`);
      }
    });
    after(() => Promise.all([own, ...machines].map((machine) => machine.cutPower())));

    test('three members serve with TLS and users', async () => {
      await typeUntil(/^openssl/);
      const stranger = 'bin/kvorum get a';
      const refused = await own.attempt(inTerminal(`unset ETCDCTL_CERT ETCDCTL_KEY; ${stranger}`));
      assert.match(refused.stdout, /certificate/);
      assert.equal(
        await first.run('stat -c %a /etc/default/etcd /etc/etcd/tls/tls.key'),
        '600\n600',
      );
    });

    test('a deleted namespace comes back', async () => {
      await typeUntil(/^kube-controller-manager/);
      controllers = next(/^kube-controller-manager/);
      await startControllers();
      await typeUntil(/ history /);
      [undo = ''] = /bin\/kvorum undo .*/.exec(await type(next(/ history /))) ?? [];
      await type(withNumbers(next(/ undo /)));
      await own.run('kill -TERM $(cat controllers.pid)');
      await own.until('! pgrep -f ^kube-controller-manager');
      await startControllers();
      await type(withNumbers(next(/ undo .* --yes$/)));
      await typeUntil(/ member replace /);
    });

    test('a machine is replaced', async () => {
      const kubectl = 'kubectl --kubeconfig=certs/kubeconfig -n shop';
      await third.cutPower();
      await own.run(inTerminal(`${kubectl} create configmap meanwhile`));
      await switchOn(spare, '10.0.0.3');
      const replaced = type(next(/ member replace /));
      const install = async (): Promise<void> => {
        await own.until(inTerminal('bin/kvorum member list | grep unstarted'));
        await type(next(/^deploy\/install/), '');
      };
      await Promise.all([replaced, install()]);
      assert.deepEqual(steps, []);
      await assertWell();
      const key = '/trial/configmaps/shop/meanwhile';
      const read = `ETCDCTL_ENDPOINTS=https://10.0.0.3:2379 bin/kvorum get ${key} --keys-only`;
      assert.equal(await own.run(inTerminal(read)), key);
      await own.run(inTerminal('bin/kvorum backup verify s3://backups/etcd --restore'));
    });

    test('the script can be repeated, and leaves a machine with other settings alone', async () => {
      const install = (member: string): string =>
        inTerminal(`deploy/install.sh root@10.0.0.1 kvorum-*.tgz certs/${member} certs/s3.env`);
      const state = 'cat /etc/default/etcd /etc/etcd/tls/*; systemctl show -p MainPID etcd';
      const before = await first.run(state);
      assert.equal(await own.run(install('master1')), '10.0.0.1: etcd serves');
      const { exitCode, stdout } = await own.attempt(install('master2'));
      assert.match(`${exitCode} ${stdout}`, /^1 10.0.0.1 has .*nothing is changed/);
      assert.match(stdout, /If it never has, run 'systemctl disable --now etcd' there/);
      assert.equal(await first.run(state), before);
    });
  });
}
