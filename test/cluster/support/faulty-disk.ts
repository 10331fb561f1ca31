import { execFileSync } from 'node:child_process';
import { closeSync, constants, existsSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Member } from '../../support/member.js';
import type { Program } from '../../support/programs.js';

const WRITER_STAYS_MS = 500;

/**
 * A slow or hanging disk for one member, without privileges.
 *
 * For a server that Node runs, it is that: what makes the log durable takes longer, or does not come back
 * from the system, and all else goes on (see the preload). The member keeps its heartbeats while its log
 * lags, which is what makes slow disks worse than dead ones. A native program cannot be reached so; it is
 * stopped and continued in turns, or stopped, which models a member whose every step stalls, heartbeats
 * included.
 */
export class FaultyDisk {
  private readonly delayFile: string;
  private readonly hangFifo: string;
  private stutter: NodeJS.Timeout | undefined;

  /** Files in `directory`, which belongs to one member, switch the disk. */
  constructor(directory: string) {
    this.delayFile = join(directory, 'disk-delay-ms');
    this.hangFifo = join(directory, 'disk-hangs');
  }

  /** Environment variables with which the member must be started. */
  environmentFor(program: Program): Record<string, string> {
    if (!isNode(program)) return {};
    const preload = fileURLToPath(new URL('./disk-preload.js', import.meta.url));
    return {
      NODE_OPTIONS: `--import=${pathToFileURL(preload).href}`,
      KVORUM_TEST_DISK_DELAY_FILE: this.delayFile,
      KVORUM_TEST_DISK_HANG_FIFO: this.hangFifo,
    };
  }

  /** From now on each write to the log of the running member takes `delayMs` longer. */
  slowDown(member: Member, delayMs: number): void {
    if (isNode(member.program)) writeFileSync(this.delayFile, String(delayMs));
    else {
      let isStopped = false;
      this.stutter = setInterval(() => {
        isStopped = !isStopped;
        member.signal(isStopped ? 'SIGSTOP' : 'SIGCONT');
      }, delayMs);
    }
  }

  /** From now on no write to the log of the running member comes back. */
  hang(member: Member): void {
    if (isNode(member.program)) execFileSync('mkfifo', [this.hangFifo]);
    else member.signal('SIGSTOP');
  }

  /** From now on no write to the store of a member that Node runs comes back. */
  hangStore(): void {
    writeFileSync(`${this.hangFifo}-store`, '');
  }

  /** The disk is as fast as it was, and what hung goes on. */
  recover(member: Member): void {
    rmSync(this.delayFile, { force: true });
    rmSync(`${this.hangFifo}-store`, { force: true });
    if (existsSync(this.hangFifo)) {
      // Who waits for a writer goes on when there is one. It stays a while for those who are just coming.
      const writer = openSync(this.hangFifo, constants.O_RDWR);
      rmSync(this.hangFifo);
      setTimeout(() => closeSync(writer), WRITER_STAYS_MS);
    }
    clearInterval(this.stutter);
    member.signal('SIGCONT');
  }
}

function isNode({ command }: Program): boolean {
  return command === process.execPath;
}
