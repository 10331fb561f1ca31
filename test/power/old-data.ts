import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { processTerminal, runEtcdctl } from '../../src/cli/etcdctl.js';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type GrpcCallOptions, GrpcError } from '../support/grpc.js';
import { testDataPath } from '../support/repository.js';
import { until } from '../support/wait.js';
import { type Clients, LostWritesError } from './clients.js';
import type { PoweredMachine } from './machine.js';

const WRITES_BEFORE_FAILURE = 200;
/** They name the member, or change with time. */
const VARYING = ['header', 'cluster_id', 'member_id', 'revision', 'raft_term', 'ttl'];
const PATIENCE = { ETCDCTL_DIAL_TIMEOUT: '60s', ETCDCTL_COMMAND_TIMEOUT: '60s' };

/**
 * The clients of a member that an earlier version has left (`test/data/promises`). They expect that version's answers,
 * and add keys of their own. `MixedClients` cannot serve here: they must have seen every revision.
 */
export class OldDataClients implements Clients {
  login: GrpcCallOptions = {};
  readonly #recorded: { login: string[]; answers: Record<string, unknown> };
  readonly #keys: string[] = [];
  #writer: Promise<void> | undefined;

  /** Puts the data directory of that commit on the machine. */
  constructor(commit: string, { disk, dataDirectory }: PoweredMachine) {
    const archive = testDataPath('promises', commit, 'data.tar.gz');
    execFileSync('tar', ['-xzf', archive, '-C', disk.mountPoint, 'killed', 'answers.json']);
    renameSync(join(disk.mountPoint, 'killed'), dataDirectory);
    this.#recorded = JSON.parse(readFileSync(join(disk.mountPoint, 'answers.json'), 'utf8'));
    disk.sync();
  }

  get acknowledged(): number {
    return this.#keys.length;
  }

  async write({ clientAddress }: PoweredMachine): Promise<void> {
    const client = new EtcdClient(clientAddress);
    if (this.#recorded.login.length > 0) {
      const root = { name: 'root', password: 'secret' };
      const { token } = await client.call(Auth.methods.authenticate, root);
      this.login = { metadata: { token } };
    }
    const goal = this.acknowledged + WRITES_BEFORE_FAILURE;
    this.#writer = this.#putUntilFailure(client).finally(() => client.close());
    await until(() => this.acknowledged >= goal);
  }

  async stop(): Promise<void> {
    await this.#writer;
  }

  async verify(machines: readonly PoweredMachine[]): Promise<void> {
    for (const machine of machines) {
      for (const [question, expected] of Object.entries(this.#recorded.answers)) {
        const answer = JSON.parse(await this.#etcdctl(machine, `${question} -w json`));
        for (const name of VARYING) delete answer[name];
        assert.deepEqual(answer, expected, question);
      }
      const listing = await this.#etcdctl(machine, 'get new/ --prefix');
      const lost = this.#keys.filter((key) => !listing.includes(`${key}\nvalue of ${key}\n`));
      if (lost.length > 0) throw new LostWritesError(`lost the acknowledged keys ${lost}`);
    }
  }

  async #putUntilFailure(client: EtcdClient): Promise<void> {
    try {
      for (;;) {
        const key = `new/${this.#keys.length}`;
        await client.put(key, `value of ${key}`, this.login);
        this.#keys.push(key);
      }
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
    }
  }

  /** What etcdctl prints, errors included. */
  async #etcdctl({ clientAddress }: PoweredMachine, line: string): Promise<string> {
    let output = '';
    const write = (text: string | Uint8Array): void => {
      output += Buffer.from(text).toString();
    };
    const terminal = Object.create(processTerminal(), {
      write: { value: write },
      writeError: { value: write },
      environment: { value: { ETCDCTL_ENDPOINTS: clientAddress, ...PATIENCE } },
    });
    await runEtcdctl([...this.#recorded.login, ...line.split(' ')], terminal);
    return output;
  }
}
