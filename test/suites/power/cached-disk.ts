import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { Dice } from '../../support/dice.js';
import { type FileSystem, LoopDisk, runTool } from '../../support/loop-disk.js';
import { repositoryRoot } from '../../support/repository.js';

const IMAGE_MIB = 2048;
/** run.sh has opened the mount namespace that it left. */
const OUTER_NAMESPACE = `/proc/${process.pid}/fd/9`;

/** What a power failure has done to one disk. */
export interface Outage {
  readonly lostSectors: number;
  readonly wasInFlush: boolean;
}

/** The process of cached-disk.c. */
interface Device {
  send(command: string): void;
  readLine(): Promise<string>;
  waitForEnd(): Promise<void>;
}

/** A disk with a volatile write cache. A power failure takes all that the kernel holds, and a part of that cache. */
export class CachedDisk extends LoopDisk {
  readonly #dice: Dice;
  #device: Device | undefined;

  constructor(mountPoint: string, fileSystem: FileSystem, dice: Dice) {
    super(mountPoint, fileSystem, IMAGE_MIB);
    this.#dice = dice;
    mkdirSync(`${mountPoint}.device`);
  }

  /** Mounts it anew, which replays the journal, as a reboot does. No process may have a file open. */
  async powerOn(mountOptions: readonly string[] = []): Promise<void> {
    await this.#powerOff();
    const directory = `${this.mountPoint}.device`;
    const seed = String(this.#dice.below(2 ** 31));
    const program = compiledInto(dirname(this.mountPoint));
    const device = startDevice(program, [this.imagePath, directory, OUTER_NAMESPACE, seed]);
    await device.readLine();
    try {
      this.#mountThrough(join(directory, 'disk'), mountOptions);
    } finally {
      // The loop device is now its only user, so the program ends with the file system's mount.
      runTool('umount', '--lazy', directory);
    }
    this.#device = device;
  }

  /** Makes all files durable. */
  sync(): void {
    runTool('sync', '--file-system', this.mountPoint);
  }

  /** Until the next {@link powerOn}. */
  slowDown(flushMs: number): void {
    this.#device?.send(`slow ${1000 * flushMs}`);
  }

  /** The power fails in the running flush, or in the next one. All later I/O fails. */
  async cutPower(survivingPercent: number): Promise<Outage> {
    assert.ok(this.#device, `${this.mountPoint} is not mounted`);
    this.#device.send(`cut ${survivingPercent}`);
    const [lostSectors = 0, flushes] = (await this.#device.readLine()).split(' ').map(Number);
    return { lostSectors, wasInFlush: flushes === 1 };
  }

  async remove(): Promise<void> {
    await this.#powerOff();
    rmSync(this.imagePath);
  }

  #mountThrough(file: string, options: readonly string[]): void {
    // Direct I/O leaves no second cache in front of the disk's, and does not split a request into pages.
    const loop = runTool('losetup', '--direct-io=on', '--find', '--show', file);
    try {
      runTool('mount', '-o', ['defaults', ...options].join(), loop, this.mountPoint);
    } finally {
      // This takes effect when the file system is unmounted.
      runTool('losetup', '--detach', loop);
    }
  }

  async #powerOff(): Promise<void> {
    if (this.#device === undefined) return;
    const device = this.#device;
    this.#device = undefined;
    this.unmount();
    await device.waitForEnd();
  }
}

function startDevice(program: string, args: readonly string[]): Device {
  const child = spawn(program, args);
  const exited = once(child, 'exit');
  // libfuse may complain at an orderly end too, so this is shown only after a failure.
  const errors = text(child.stderr);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return {
    send: (command) => void child.stdin.write(`${command}\n`),
    readLine: async () =>
      (await lines.next()).value ?? assert.fail(`cached-disk has ended: ${await errors}`),
    waitForEnd: async () =>
      assert.equal((await exited)[0], 0, `cached-disk has failed: ${await errors}`),
  };
}

function compiledInto(directory: string): string {
  const program = join(directory, 'cached-disk');
  if (existsSync(program)) return program;
  const source = join(repositoryRoot, 'test', 'suites', 'power', 'cached-disk.c');
  const flags = runTool('pkg-config', '--cflags', '--libs', 'fuse3').split(/\s+/);
  runTool('cc', '-O2', '-o', program, source, ...flags);
  return program;
}
