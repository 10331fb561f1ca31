import { once } from 'node:events';
import { constants, fstat } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { promisify } from 'node:util';
import type pino from 'pino';
import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { LogRotation } from '../config/index.js';
import { RotatingFile } from './rotating-file.js';

/** Open the file without blocking: a pipe without a reader is an error, not a reason to wait. */
export const OPENING =
  constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK;
const LOOK_INTERVAL_MS = 1000;

export interface LogFileOptions {
  readonly path: string;
  readonly rotation: LogRotation | undefined;
  readonly permissions: number;
}

export interface LogFileDependencies {
  /** Writes to `path`. Its types lack the descriptor. */
  readonly stream: ReturnType<typeof pino.destination> & { readonly fd?: number };
  readonly clock: Pick<Clock, 'setInterval' | 'unixMs'>;
  readonly onFailure: (reason: string) => void;
}

/**
 * Keeps a log in the file that has its name, after our own rotation and after that of another program.
 * It needs no signal, which would be hard to send into a pod.
 */
export class LogFile {
  readonly #options: LogFileOptions;
  readonly #dependencies: LogFileDependencies;
  readonly #rotating: RotatingFile | undefined;
  readonly #stopLooking: () => void;
  #opened: Promise<unknown> = Promise.resolve();
  #looking: Promise<void> | undefined;
  #seenSizeBytes = 0;

  constructor(options: LogFileOptions, dependencies: LogFileDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    const { path, rotation } = options;
    const { stream, clock, onFailure } = dependencies;
    const lines = { write: (line: string) => stream.write(line), reopen: () => this.#reopen() };
    this.#rotating =
      rotation &&
      new RotatingFile(
        { ...rotation, path },
        { stream: lines, unixMs: () => clock.unixMs(), onFailure },
      );
    stream.on('error', ({ syscall }: NodeJS.ErrnoException) => {
      // Each failed attempt leaves a listener that closes the old descriptor. By the second time, that may be another file's.
      if (syscall === 'open') stream.removeAllListeners('ready');
    });
    this.#stopLooking = clock.setInterval(() => {
      this.#looking ??= this.#look()
        .catch((error: unknown) => onFailure(errorText(error)))
        .finally(() => {
          this.#looking = undefined;
        });
    }, LOOK_INTERVAL_MS);
  }

  write(line: string): void {
    (this.#rotating ?? this.#dependencies.stream).write(line);
  }

  /** Await it before the stream ends: one that is reopening its file would never write its buffered lines. */
  async stop(): Promise<void> {
    this.#stopLooking();
    await this.#looking;
    await this.#rotating?.flushed();
    await this.#opened;
  }

  /** Resolves when no old file is being compressed or removed. */
  async settled(): Promise<void> {
    await this.#rotating?.settled();
  }

  #reopen(): void {
    const { stream } = this.#dependencies;
    this.#opened = once(stream, 'ready').catch(() => {});
    stream.reopen();
  }

  async #look(): Promise<void> {
    const { path, permissions } = this.#options;
    await this.#opened;
    const [own, named] = await Promise.all([
      promisify(fstat)(this.#dependencies.stream.fd ?? -1, { bigint: true }).catch(() => undefined),
      stat(path, { bigint: true }).catch(() => undefined),
    ]);
    // The stream is just changing its file.
    if (own === undefined) return;
    const isReplaced = named?.ino !== own.ino;
    const sizeBytes = Number(named?.size ?? 0);
    if (isReplaced || sizeBytes < this.#seenSizeBytes) this.#rotating?.shrankTo(sizeBytes);
    this.#seenSizeBytes = sizeBytes;
    if (!isReplaced) return;
    // While this fails, the lines go on to the old file.
    await (await open(path, OPENING, permissions)).close();
    this.#reopen();
  }
}
