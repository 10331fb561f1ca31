import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { processTerminal, runEtcdctl } from '../../../src/cli/etcdctl.js';
import { Auth } from '../../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../../support/dice.js';
import { EtcdClient } from '../../support/etcd-client.js';
import type { GrpcCallOptions } from '../../support/grpc.js';
import { testDataPath } from '../../support/repository.js';
import { Checker } from '../../support/workload/checker.js';
import { type Target, Workload } from '../../support/workload/workload.js';
import type { Clients } from './clients.js';
import type { PoweredMachine } from './machine.js';

const WORKERS = 5;
const WRITES_BEFORE_FAILURE = 200;
/** They name the member, or change with time. */
const VARYING = ['header', 'cluster_id', 'member_id', 'revision', 'raft_term', 'ttl'];
const PATIENCE = { ETCDCTL_DIAL_TIMEOUT: '60s', ETCDCTL_COMMAND_TIMEOUT: '60s' };

/**
 * The clients of a member that an earlier version has left (`test/data/promises`). They expect that version's answers,
 * and add keys of their own. A lease or a compaction would change those answers.
 */
export class OldDataClients implements Clients {
  login: GrpcCallOptions = {};
  readonly #recorded: { login: string[]; answers: Record<string, unknown> };
  /** The member in its latest verified run. */
  readonly #voters: Target<EtcdClient>[] = [];
  readonly #workload: Workload;
  readonly #checker: Checker;
  #runs = 0;

  /** Puts the data directory of that commit on the machine. */
  constructor(commit: string, { disk, dataDirectory }: PoweredMachine, dice: Dice) {
    this.#workload = new Workload({ voters: this.#voters }, dice, { workers: WORKERS });
    this.#checker = new Checker(this.#workload, dice, { isShared: true });
    const archive = testDataPath('promises', commit, 'data.tar.gz');
    execFileSync('tar', ['-xzf', archive, '-C', disk.mountPoint, 'killed', 'answers.json']);
    renameSync(join(disk.mountPoint, 'killed'), dataDirectory);
    this.#recorded = JSON.parse(readFileSync(join(disk.mountPoint, 'answers.json'), 'utf8'));
    disk.sync();
  }

  get acknowledged(): number {
    return this.#workload.acknowledgedWrites;
  }

  /** Writes to the member that was verified last. */
  async write(): Promise<void> {
    await this.#workload.start().progress(WRITES_BEFORE_FAILURE);
  }

  async stop(): Promise<void> {
    await this.#workload.stop();
    this.#voters.pop()?.client.close();
  }

  async verify(machines: readonly PoweredMachine[]): Promise<void> {
    for (const machine of machines) {
      for (const [question, expected] of Object.entries(this.#recorded.answers)) {
        const answer = JSON.parse(await this.#etcdctl(machine, `${question} -w json`));
        for (const name of VARYING) delete answer[name];
        assert.deepEqual(answer, expected, question);
      }
      const voter = await this.#connect(machine);
      this.#voters.push(voter);
      if (this.#runs === 1) await this.#checker.adopt(voter);
      await this.#checker.verify([voter]);
      this.#checker.settle();
    }
  }

  async #connect({ name, clientAddress }: PoweredMachine): Promise<Target<EtcdClient>> {
    const client = new EtcdClient(clientAddress);
    if (this.#recorded.login.length > 0) {
      const root = { name: 'root', password: 'secret' };
      const { token } = await client.call(Auth.methods.authenticate, root);
      this.login = { metadata: { token } };
    }
    return { life: `${name}#${++this.#runs}`, client, login: this.login };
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
