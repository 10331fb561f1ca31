import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestCa } from '../../support/certificates.js';
import type { Cleanup } from '../../support/cleanup.js';
import { type CommandResult, runCommand } from '../../support/command.js';
import { makeTemporaryDirectory, removeDirectory } from '../../support/directories.js';
import { Member } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { repositoryRoot } from '../../support/repository.js';
import { waitUntil } from '../../support/wait.js';

/** Only what never comes is late: the machine may be busy with other things. */
const PATIENCE_MS = 120_000;
/** A restore adds this to the revision, so a higher one is of the restored store. */
export const RESTORE_BUMP = 1_000_000_000;

const secure = (port: number): string => `https://127.0.0.1:${port}`;

/** A cluster whose clients and peers all need a certificate, as under kubeadm. */
export class Store {
  readonly members: readonly Member[];
  readonly #credentials: readonly string[];

  private constructor(members: readonly Member[], authority: TestCa) {
    this.members = members;
    const { certFile, keyFile } = authority.issue('admin', { names: [], usages: 'clientAuth' });
    this.#credentials = [`--cacert=${authority.caFile}`, `--cert=${certFile}`, `--key=${keyFile}`];
  }

  /** Starts it; it is killed and removed when `cleanup` ends. */
  static async start(
    cleanup: Cleanup,
    authority: TestCa,
    names: readonly string[],
    moreFlags: readonly string[] = [],
  ): Promise<Store> {
    const directory = makeTemporaryDirectory();
    const places = [];
    for (const name of names) {
      const [clientPort = 0, peerPort = 0] = await freePorts(2);
      places.push({ name, clientPort, peerPort, dataDirectory: join(directory, name) });
    }
    const cluster = initialCluster(places);
    const members = places.map((place) => {
      const { certFile, keyFile } = authority.issue(place.name);
      const flags = [
        `--listen-client-urls=${secure(place.clientPort)}`,
        `--advertise-client-urls=${secure(place.clientPort)}`,
        `--listen-peer-urls=${secure(place.peerPort)}`,
        `--initial-advertise-peer-urls=${secure(place.peerPort)}`,
        `--initial-cluster=${cluster}`,
        ...['--', '--peer-'].flatMap((prefix) => [
          `${prefix}cert-file=${certFile}`,
          `${prefix}key-file=${keyFile}`,
          `${prefix}trusted-ca-file=${authority.caFile}`,
          `${prefix}client-cert-auth`,
        ]),
        '--feature-gates=InitialCorruptCheck=true',
        '--watch-progress-notify-interval=5s',
        // A busy machine must not cause elections of its own.
        '--election-timeout=5000',
        ...moreFlags,
      ];
      return new Member({ ...place, flags, readyTimeoutMs: PATIENCE_MS });
    });
    cleanup.after(async () => {
      await Promise.all(members.map((member) => member.kill()));
      removeDirectory(directory);
    });
    await Promise.all(members.map((member) => member.start()));
    return new Store(members, authority);
  }

  get clientUrls(): string[] {
    return this.members.map(({ clientPort }) => secure(clientPort));
  }

  /** Runs our etcdctl against one member. */
  etcdctl(words: readonly string[], member = this.members[0]): Promise<CommandResult> {
    const endpoint = `--endpoints=${secure(member?.clientPort ?? 0)}`;
    return run('etcdctl', [endpoint, ...this.#credentials, '--command-timeout=60s', ...words]);
  }

  kvorum(words: readonly string[]): Promise<CommandResult> {
    const endpoints = `--endpoints=${this.clientUrls.join()}`;
    return run('kvorum', [endpoints, ...this.#credentials, '--command-timeout=60s', ...words]);
  }

  async keys(prefix: string): Promise<string[]> {
    const output = succeeded(await this.etcdctl(['get', prefix, '--prefix', '--keys-only']));
    return output.split('\n').filter((line) => line !== '');
  }

  /** Waits until `member` is the leader. All members must run. */
  async makeLeader(member: Member): Promise<void> {
    const endpoints = `--endpoints=${this.clientUrls.join()}`;
    const isLeader = async (): Promise<boolean> => {
      const { stdout } = await this.etcdctl(['endpoint', 'status', '-w', 'fields'], member);
      const [, id] = /^"MemberID" : (\d+)$/m.exec(stdout) ?? [];
      if (id === undefined) return false;
      if (stdout.includes(`"Leader" : ${id}\n`)) return true;
      const move = ['move-leader', BigInt(id).toString(16)];
      await run('etcdctl', [endpoints, ...this.#credentials, ...move]);
      return false;
    };
    await waitUntil(`${member.name} to lead`, isLeader, PATIENCE_MS);
  }

  /** Loses all members with their data, and starts them from a snapshot as the guide says. */
  async restore(snapshotFile: string): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
    for (const { name, dataDirectory, peerPort } of this.members) {
      removeDirectory(dataDirectory);
      const restored = await run('etcdutl', [
        'snapshot',
        'restore',
        snapshotFile,
        `--data-dir=${dataDirectory}`,
        `--name=${name}`,
        `--initial-cluster=${initialCluster(this.members)}`,
        `--initial-advertise-peer-urls=${secure(peerPort)}`,
        `--bump-revision=${RESTORE_BUMP}`,
        '--mark-compacted',
      ]);
      succeeded(restored);
    }
    await Promise.all(this.members.map((member) => member.start()));
  }
}

/** The standard output of a command that must not have failed. */
export function succeeded({ exitCode, stdout, stderr }: CommandResult): string {
  assert.equal(exitCode, 0, stderr);
  return stdout;
}

function initialCluster(members: readonly Pick<Member, 'name' | 'peerPort'>[]): string {
  return members.map(({ name, peerPort }) => `${name}=${secure(peerPort)}`).join();
}

function run(program: string, words: readonly string[]): Promise<CommandResult> {
  const path = join(repositoryRoot, 'bin', program);
  return runCommand(process.execPath, [path, ...words], { timeoutMs: PATIENCE_MS });
}
