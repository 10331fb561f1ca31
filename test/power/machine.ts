import { readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { type Program, serverUnderTest } from '../support/programs.js';
import { type FileSystem, LoopDisk } from './loop-disk.js';

/** A member with a disk of its own. Its logs are beside that disk, one for each run, so no failure takes them. */
export class Machine {
  readonly name: string;
  readonly disk: LoopDisk;
  readonly dataDirectory: string;
  readonly clientAddress: string;
  readonly #ports: { readonly clientPort: number; readonly peerPort: number };
  #member: Member | undefined;
  #runs = 0;

  static async create(directory: string, name: string, fileSystem: FileSystem): Promise<Machine> {
    const [clientPort = 0, peerPort = 0] = await freePorts(2);
    return new Machine(name, new LoopDisk(join(directory, name), fileSystem), clientPort, peerPort);
  }

  private constructor(name: string, disk: LoopDisk, clientPort: number, peerPort: number) {
    this.name = name;
    this.disk = disk;
    this.dataDirectory = join(disk.mountPoint, 'data');
    this.clientAddress = `127.0.0.1:${clientPort}`;
    this.#ports = { clientPort, peerPort };
  }

  get peerUrl(): string {
    return `http://127.0.0.1:${this.#ports.peerPort}`;
  }

  get isRunning(): boolean {
    return this.#member?.isRunning === true;
  }

  get logPath(): string {
    return `${this.disk.mountPoint}-${this.#runs}.log`;
  }

  /** Starts kvorum, or else an etcd, whose log is not kept. Resolves when the member serves. */
  start(flags: readonly string[], etcd?: Program): Promise<void> {
    const { command, leadingArguments, label } = etcd ?? serverUnderTest();
    this.#runs++;
    writeFileSync(this.logPath, '');
    this.#member = new Member({
      ...this.#ports,
      name: this.name,
      dataDirectory: this.dataDirectory,
      flags: etcd ? flags : [...flags, `--log-outputs=stderr,${this.logPath}`],
      // A member that outlives the suite would keep its disk mounted.
      program: {
        command: 'setpriv',
        leadingArguments: ['--pdeathsig=KILL', command, ...leadingArguments],
        label,
      },
    });
    return this.#member.start();
  }

  async kill(): Promise<void> {
    await this.#member?.kill();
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
    const descriptors = `/proc/${this.#member?.pid}/fd`;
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
