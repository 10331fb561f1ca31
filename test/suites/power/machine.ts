import { readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KV, Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../../src/proto/wire.js';
import { EtcdClient, type Method } from '../../support/etcd-client.js';
import type { GrpcCallOptions } from '../../support/grpc.js';
import { endingWithSuite, Machine, type Place } from '../../support/machine.js';
import { type Program, serverUnderTest } from '../../support/programs.js';
import type { CachedDisk } from './cached-disk.js';

/** A member with a disk of its own. Its logs are beside that disk, one for each run, so no failure takes them. */
export class PoweredMachine extends Machine {
  readonly disk: CachedDisk;
  #runs = 0;

  constructor(place: Place, disk: CachedDisk) {
    super(place);
    this.disk = disk;
  }

  get logPath(): string {
    return `${this.disk.mountPoint}-${this.#runs}.log`;
  }

  /** Starts kvorum, or else an etcd, whose log is not kept. Resolves when the member serves. */
  start(flags: readonly string[], etcd?: Program): Promise<void> {
    this.#runs++;
    writeFileSync(this.logPath, '');
    return this.run({
      program: endingWithSuite(etcd ?? serverUnderTest()),
      flags: etcd ? flags : [...flags, `--log-outputs=stderr,${this.logPath}`],
    });
  }

  /** On a new connection, which no earlier failure delays. */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: NoInfer<Init<Request>>,
    options: GrpcCallOptions = {},
  ): Promise<Response> {
    const client = new EtcdClient(this.clientAddress);
    return await client.call(method, request, options).finally(() => client.close());
  }

  async isLeader(): Promise<boolean> {
    const { leader, header } = await this.call(Maintenance.methods.status, {});
    return leader === header?.memberId;
  }

  /** Sends a value through Raft in a branch that is not taken. So it goes into the WAL, and changes no key. */
  async writeToWal(value: Buffer): Promise<void> {
    const failure = [{ requestPut: { key: Buffer.from('unused'), value } }];
    await this.call(KV.methods.txn, { failure });
  }

  hasInWal(value: Buffer): boolean {
    const directory = join(this.dataDirectory, 'member', 'wal');
    return readdirSync(directory).some((name) =>
      readFileSync(join(directory, name)).includes(value),
    );
  }

  /** The log of the latest run. */
  readLog(): string {
    return readFileSync(this.logPath, 'utf8');
  }

  hasLogged(text: string): boolean {
    return this.readLog().includes(text);
  }

  /** Whether the process has a file of its data directory open. */
  hasOpenData(): boolean {
    const descriptors = `/proc/${this.member.pid}/fd`;
    try {
      return readdirSync(descriptors).some((name) =>
        readlinkSync(join(descriptors, name)).startsWith(`${this.dataDirectory}/`),
      );
    } catch {
      // A descriptor was closed meanwhile, or the process has ended.
      return false;
    }
  }
}
