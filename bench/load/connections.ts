import { LoadConnection } from './connection.js';
import type { JobBase } from './jobs.js';

export type Endpoint = Pick<JobBase, 'port' | 'tls' | 'token'>;

/** The connections of a job: `failed` rejects when one of them, or what they carry, breaks. */
export class Connections {
  readonly failed: Promise<never>;
  private readonly job: Endpoint;
  private readonly all: LoadConnection[] = [];
  private reject: (error: Error) => void = () => {};

  constructor(job: Endpoint) {
    this.job = job;
    this.failed = new Promise((_, reject) => {
      this.reject = reject;
    });
    this.failed.catch(() => {});
  }

  async open(count: number, port = this.job.port): Promise<LoadConnection[]> {
    const opened: LoadConnection[] = [];
    for (let index = 0; index < count; index++) opened.push(await this.openOne(port));
    return opened;
  }

  async openOne(port = this.job.port): Promise<LoadConnection> {
    const connection = await LoadConnection.open(port, this.job.tls, this.job.token);
    connection.onFailure = this.fail;
    this.all.push(connection);
    return connection;
  }

  readonly fail = (error: Error): void => this.reject(error);

  /** Runs `work` until it ends or something fails, and closes all connections. */
  async within<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await Promise.race([work(), this.failed]);
    } finally {
      this.close();
    }
  }

  close(): void {
    for (const connection of this.all) connection.close();
  }
}
