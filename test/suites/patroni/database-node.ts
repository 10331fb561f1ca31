import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import type { CertificateFiles } from '../../support/certificates.js';
import type { Cleanup } from '../../support/cleanup.js';

const PROGRAMS = '/usr/lib/postgresql';
const HOST = '127.0.0.1';

/** How Patroni reaches the members that it keeps its state in. */
export interface StateStore {
  readonly hosts: readonly string[];
  readonly caFile: string;
  /** The certificate whose common name is Patroni's user. */
  readonly client: CertificateFiles;
}

/** The directory with the programs of the newest PostgreSQL here; undefined if there is none. */
export function postgresDirectory(): string | undefined {
  if (!existsSync(PROGRAMS)) return undefined;
  const version = readdirSync(PROGRAMS)
    .sort((a, b) => Number(a) - Number(b))
    .at(-1);
  return version === undefined ? undefined : join(PROGRAMS, version, 'bin');
}

/** PostgreSQL refuses to run as root: then it is `postgres`, whom Debian's package brings along. */
function databaseUser(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const idOf = (flag: string): number =>
    Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }));
  return { uid: idOf('-u'), gid: idOf('-g') };
}

export interface DatabaseNodeOptions {
  readonly name: string;
  /** An empty directory that the node may have. */
  readonly directory: string;
  readonly ports: { readonly database: number; readonly status: number };
  readonly store: StateStore;
}

/** A PostgreSQL server and the Patroni that looks after it. */
export class DatabaseNode {
  readonly name: string;
  readonly #options: DatabaseNodeOptions;
  readonly #user = databaseUser();
  readonly #configFile: string;
  readonly #output: string[] = [];
  #patroni: ChildProcess | undefined;

  constructor(options: DatabaseNodeOptions, cleanup: Cleanup) {
    this.name = options.name;
    this.#options = options;
    this.#configFile = join(options.directory, 'patroni.yml');
    mkdirSync(options.directory, { recursive: true, mode: 0o700 });
    const copy = (file: string, name: string): string => {
      const own = join(options.directory, name);
      copyFileSync(file, own);
      return own;
    };
    const { hosts, caFile, client } = options.store;
    const etcd3 = {
      hosts,
      protocol: 'https',
      cacert: copy(caFile, 'ca.crt'),
      cert: copy(client.certFile, 'client.crt'),
      key: copy(client.keyFile, 'client.key'),
    };
    writeFileSync(this.#configFile, stringify({ ...configuration(options), etcd3 }));
    this.#handOver(
      options.directory,
      ...readdirSync(options.directory).map((name) => join(options.directory, name)),
    );
    cleanup.after(() => this.kill());
  }

  #handOver(...paths: string[]): void {
    if (this.#user === undefined) return;
    for (const path of paths) chownSync(path, this.#user.uid, this.#user.gid);
  }

  start(): void {
    const patroni = spawn('patroni', [this.#configFile], {
      ...this.#user,
      cwd: this.#options.directory,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#patroni = patroni;
    for (const stream of [patroni.stdout, patroni.stderr]) {
      stream.on('data', (text: Buffer) => {
        this.#output.push(text.toString());
        if (this.#output.length > 100) this.#output.shift();
      });
    }
  }

  /** The last that Patroni and the database said. */
  get output(): string {
    return this.#output.join('');
  }

  /** Ends both at once, as a loss of power does. */
  async kill(): Promise<void> {
    const patroni = this.#patroni;
    if (patroni !== undefined && patroni.exitCode === null && patroni.signalCode === null) {
      patroni.kill('SIGKILL');
      await once(patroni, 'exit');
    }
    const pidFile = join(this.#options.directory, 'data', 'postmaster.pid');
    if (!existsSync(pidFile)) return;
    const pid = Number(readFileSync(pidFile, 'utf8').split('\n')[0]);
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It had ended already, and left the file behind.
    }
  }

  /** Whether the database is what Patroni is asked for: the primary, or a replica that follows it. */
  async is(role: 'primary' | 'replica'): Promise<boolean> {
    try {
      const response = await fetch(`http://${HOST}:${this.#options.ports.status}/${role}`);
      await response.text();
      return response.ok;
    } catch {
      return false;
    }
  }

  /** Carries out a statement and gives what `psql` prints of the rows. Throws if it fails. */
  query(statement: string): string {
    const port = String(this.#options.ports.database);
    const flags = ['--no-psqlrc', '--tuples-only', '--no-align', '--host', HOST, '--port', port];
    const environment = { ...process.env, PGCONNECT_TIMEOUT: '3' };
    return execFileSync('psql', [...flags, '--username=postgres', '--command', statement], {
      encoding: 'utf8',
      env: environment,
      stdio: ['ignore', 'pipe', 'pipe'],
      timeout: 10_000,
    }).trim();
  }
}

function configuration({ name, directory, ports }: DatabaseNodeOptions): object {
  const database = `${HOST}:${ports.database}`;
  const status = `${HOST}:${ports.status}`;
  return {
    scope: 'kvorum',
    name,
    restapi: { listen: status, connect_address: status },
    bootstrap: {
      // The shortest times that Patroni takes.
      dcs: { ttl: 20, loop_wait: 2, retry_timeout: 5, postgresql: { use_slots: true } },
      initdb: [{ encoding: 'UTF8' }, { locale: 'C' }],
    },
    postgresql: {
      listen: database,
      connect_address: database,
      data_dir: join(directory, 'data'),
      bin_dir: postgresDirectory(),
      pgpass: join(directory, 'pgpass'),
      authentication: {
        superuser: { username: 'postgres', password: 'postgres' },
        replication: { username: 'replicator', password: 'replicator' },
      },
      parameters: { unix_socket_directories: directory },
      pg_hba: ['host all all 127.0.0.1/32 trust', 'host replication all 127.0.0.1/32 trust'],
    },
  };
}
