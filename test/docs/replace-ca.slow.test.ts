/** "Replace the CA" of docs/security.md, on the three machines of docs/cluster.md. Each machine is a loopback address. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { cpSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { Agent, get } from 'node:https';
import { delimiter, join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { RunningCommand, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { freePortPair } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { recipeIn, renewalInHomes, SSH, startInHome, threeMachines } from './recipes.js';

const NUMBERS = [1, 2, 3];
const READY = 'ready to serve client requests';
const SETUP = threeMachines();
const RENEWAL = renewalInHomes();
const STEPS = recipeIn('security.md', 'Replace the CA', 'make', 'trust', 'check', 'sign', 'drop');

const hostOf = (n: number): string => `127.0.0.1${n}`;

/** The operator's machine, and the three that it reaches by ssh. */
async function setUpMachines(t: TestContext) {
  const homes = temporaryDirectory(t);
  const own = join(homes, 'own');
  for (const name of ['own', ...NUMBERS.map(hostOf)]) mkdirSync(join(homes, name));
  writeFileSync(join(homes, 'ssh'), SSH, { mode: 0o755 });
  const clientPort = await freePortPair();
  const peerPort = clientPort + 1;
  const environment = {
    PATH: [join(repositoryRoot, 'bin'), process.env.PATH].join(delimiter),
    RSYNC_RSH: join(homes, 'ssh'),
    ETCDCTL_COMMAND_TIMEOUT: '60s',
    ETCDCTL_DIAL_TIMEOUT: '60s',
  };
  const bash = (script: string): string[] => [
    '-ec',
    script
      .replace(/(?<=master\d=10\.0\.0\.\d)/g, ':2380')
      .replaceAll('10.0.0.', '127.0.0.1')
      .replace(/\b23(79|80)\b/g, (port) => `${port === '2379' ? clientPort : peerPort}`),
  ];
  const login = SETUP.check.replace(/\nkvorum .*$/, '');
  const launch = (script: string, directory: string): RunningCommand => {
    const command = new RunningCommand('bash', bash(script), environment, directory);
    t.after(async () => {
      command.signal('SIGKILL');
      await command.end();
    });
    return command;
  };
  return {
    own,
    clientPort,
    peerPort,
    async type(script: string): Promise<string> {
      const result = await runCommand('bash', bash(`${login}\n${script}`), {
        environment,
        cwd: own,
      });
      assert.equal(result.exitCode, 0, `${script}\n${result.stderr}`);
      return result.stdout;
    },
    async startMember(n: number, line = startInHome(`master${n}`)): Promise<RunningCommand> {
      const member = launch(line, join(homes, hostOf(n)));
      await member.waitForError(READY);
      return member;
    },
    /** It has the files of `certs/root` in `directory`. */
    startWriter(directory: string): RunningCommand {
      const program = join(repositoryRoot, 'dist/test/docs/tls-writer.js');
      const settings = login.replaceAll('$PWD/certs/root', '.');
      return launch(`${settings}\nexec "${process.execPath}" "${program}"`, directory);
    },
  };
}

/** A client with the certificate in `directory`. It keeps its connections, and accepts a member of either CA. */
function agentWith(t: TestContext, directory: string, ca: Buffer[]): Agent {
  const [cert, key] = ['tls.crt', 'tls.key'].map((name) => readFileSync(join(directory, name)));
  const agent = new Agent({ ca, cert, key, keepAlive: true });
  t.after(() => agent.destroy());
  return agent;
}

/** Whether each member answers this client at a port. */
const admissions = (agent: Agent, port: number): Promise<boolean[]> =>
  Promise.all(
    NUMBERS.map(
      (n) =>
        new Promise<boolean>((resolve) => {
          get({ agent, host: hostOf(n), port, path: '/version' }, (response) => {
            response.resume().on('close', () => resolve(response.statusCode === 200));
          }).on('error', () => resolve(false));
        }),
    ),
  );

test('the CA of a running cluster is replaced', async (t) => {
  if (['rsync', 'openssl'].some((name) => requireProgram(t, name) === undefined)) return;
  const { own, clientPort, peerPort, type, startMember, startWriter } = await setUpMachines(t);
  await type(`${SETUP.create}\n${SETUP.copy}`);
  const members = await Promise.all(NUMBERS.map((n) => startMember(n)));
  const [oldFiles, writersFiles] = [join(own, 'before'), join(own, 'writer')];
  cpSync(join(own, 'certs'), oldFiles, { recursive: true });
  cpSync(join(own, 'certs/root'), writersFiles, { recursive: true });
  const writer = startWriter(writersFiles);

  const untilWrittenAtAll = async (): Promise<void> => {
    for (const n of NUMBERS) {
      const certificate = new X509Certificate(readFileSync(join(own, `certs/master${n}/tls.crt`)));
      await writer.waitForOutput(`${hostOf(n)}:${clientPort} ${certificate.serialNumber}\n`);
    }
  };
  let copiedAtMs = Date.now();
  /** Runs a step and then steps 3 and 4, which must show these CAs at all six ports. */
  const rollOut = async (step: string, issuer: string, trusted: string[]): Promise<void> => {
    // rsync skips a file of the same size and second. No operator types that quickly.
    await waitUntil('the next second', () => Date.now() > copiedAtMs + 1000);
    await type(`${step}\n${RENEWAL.copy}`);
    copiedAtMs = Date.now();
    for (const name of ['ca.crt', 'tls.crt']) {
      cpSync(join(own, 'certs/root', name), join(writersFiles, 'part'));
      renameSync(join(writersFiles, 'part'), join(writersFiles, name));
    }
    const port = [`issuer=${issuer}`, 'Acceptable client certificate CA names', ...trusted, ''];
    assert.equal((await type(STEPS.check)).replaceAll(' = ', '='), port.join('\n').repeat(6));
    await untilWrittenAtAll();
  };

  await untilWrittenAtAll();
  await type(STEPS.make);
  const cas = ['old.crt', 'new/ca.crt'].map((name) => readFileSync(join(own, name)));
  const [oldCa = '', newCa = ''] = cas.map((text) => new X509Certificate(text).subject);
  const holders = [
    { name: 'root', port: clientPort },
    { name: 'master1', port: peerPort },
  ];
  await rollOut(STEPS.trust, oldCa, [oldCa, newCa]);
  await rollOut(STEPS.sign, newCa, [newCa, oldCa]);
  const connected = holders.map(({ name, port }) => ({
    agent: agentWith(t, join(oldFiles, name), cas),
    port,
  }));
  const assertServed = async (): Promise<void> => {
    for (const { agent, port } of connected) {
      assert.deepEqual(await admissions(agent, port), [true, true, true], `port ${port}`);
    }
  };
  await assertServed();
  let isDropped = false;
  // A member closes idle HTTP/1 connections, so these are in use however long the step takes.
  const useConnections = async (): Promise<void> => {
    while (!isDropped) await assertServed().then(() => delay(100));
  };
  const dropping = rollOut(STEPS.drop, newCa, [newCa]).finally(() => {
    isDropped = true;
  });
  await Promise.all([dropping, useConnections()]);

  await t.test('open connections of the old CA are still served', assertServed);

  await t.test('both ports accept the new CA, and refuse the old one', async () => {
    for (const { name, port } of holders) {
      const ask = (files: string) => admissions(agentWith(t, join(files, name), cas), port);
      assert.deepEqual(await ask(join(own, 'certs')), [true, true, true], name);
      assert.deepEqual(await ask(oldFiles), [false, false, false], name);
    }
    for (const member of members) await member.waitForError('signed by unknown authority');
  });

  await t.test('no write has failed', async () => {
    writer.write('', true);
    const { exitCode, stdout, stderr } = await writer.end();
    assert.deepEqual([exitCode, stderr], [0, '']);
    const stored = await type('kvorum get --prefix key- --keys-only');
    assert.deepEqual(stored.match(/^key-\S+/gm), stdout.match(/^key-\S+/gm)?.sort());
  });

  // The streams between the members are from before the steps, so only a restart shows that they can dial each other.
  await t.test('no member has restarted, and each rejoins when it does', async () => {
    for (const [at, member] of members.entries()) {
      assert.ok(member.pid !== undefined && process.kill(member.pid, 0));
      member.signal('SIGTERM');
      const { stderr } = await member.end();
      assert.equal(stderr.split(READY).length - 1, 1);
      await startMember(at + 1, 'set -a; . certs/master*/etcd.env; exec kvorum');
    }
    await type('kvorum endpoint health');
  });
});
