/** deploy/compose.yaml without Docker: each service is a process in a network namespace. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { parse } from 'yaml';
import { type RunningCommand, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { IGNORE_DISK } from '../support/findings.js';
import { LanMachine, UNLESS_NAMESPACES } from '../support/lan.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

interface Service {
  readonly command: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly healthcheck: { readonly test: readonly string[] };
  readonly ports: readonly string[];
  readonly volumes: readonly string[];
}

const FILE = join(repositoryRoot, 'deploy', 'compose.yaml');
const TEXT = readFileSync(FILE, 'utf8');
const SERVICES = Object.entries<Service>(parse(TEXT, { merge: true }).services);
const PATH = `PATH=${join(repositoryRoot, 'bin')}:${process.env.PATH}`;
const addressOf = (index: number): string => `192.0.2.${index + 1}`;

test('docker-compose finds no fault with the file', async (t) => {
  const compose = requireProgram(t, 'docker-compose');
  if (compose === undefined) return;
  const { exitCode, stdout, stderr } = await runCommand(compose, [
    '-f',
    FILE,
    'config',
    '--services',
  ]);
  assert.equal(exitCode, 0, stderr);
  assert.deepEqual(stdout.trim().split('\n').sort(), ['m1', 'm2', 'm3']);
});

test('its steps start three healthy members, each with only its own key', {
  skip: UNLESS_NAMESPACES,
}, async (t) => {
  const directory = temporaryDirectory(t);
  const host = await LanMachine.createSwitch(t);
  await host.setAddress('192.0.2.254');
  const onHost = (script: string): string[] => ['env', '-C', directory, PATH, 'sh', '-ec', script];
  const steps = TEXT.match(/(?<=^# {3}).*/gm)?.join('\n') ?? '';
  const [before = '', after = ''] = steps.split('docker compose up -d');
  await host.run(...onHost(before));

  const hosts = join(directory, 'hosts');
  writeFileSync(hosts, SERVICES.map(([name], index) => `${addressOf(index)} ${name}\n`).join(''));
  const up = async ([name, service]: [string, Service], index: number): Promise<RunningCommand> => {
    const container = await host.addMachine();
    await container.setAddress(addressOf(index));
    await container.run('mount', '--bind', hosts, '/etc/hosts');
    const mounts = service.volumes.map((volume) => volume.split(':'));
    assert.deepEqual(
      mounts.map(([source]) => source),
      [name, `./certs/${name}`],
    );
    mkdirSync(join(directory, name));
    const mounted = (word: string): string =>
      mounts.reduce(
        (text, [source = '', target = '']) => text.replace(target, join(directory, source)),
        word,
      );
    const variables = Object.entries(service.environment).map((pair) => pair.join('='));
    const inside = (words: readonly string[]): string[] => [
      'env',
      PATH,
      ...[...variables, ...words].map(mounted),
    ];
    const member = container.launch(...inside(service.command.split(' ')));
    for (const mapping of service.ports) {
      const [address, published, port] = mapping.split(':');
      assert.equal(address, '127.0.0.1');
      // In the place of Docker's proxy.
      const flags = [
        `--listen-addr=${address}:${published}`,
        `--endpoints=${addressOf(index)}:${port}`,
      ];
      await member.waitForError('ready to serve client requests');
      await host
        .launch('env', PATH, 'etcd', 'gateway', 'start', ...flags)
        .waitForError('ready to proxy');
    }
    await container.run(...inside(service.healthcheck.test.slice(1)));
    return member;
  };
  const [first] = await Promise.all(SERVICES.map(up));

  const status = await host.run(...onHost(`${after.trimEnd()} ${IGNORE_DISK}`));
  assert.match(status, /3 of 3 members/);
  assert.match(status, /No findings/);
  const stranger = 'etcdctl --cacert=certs/root/ca.crt --endpoints=https://127.0.0.1:2379 get a';
  host.launch(...onHost(`exec ${stranger} --command-timeout=60s`));
  await first?.waitForError("client didn't provide a certificate");
});
