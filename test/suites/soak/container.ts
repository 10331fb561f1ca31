import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { endingWithSuite } from '../../support/machine.js';
import type { Program } from '../../support/programs.js';

const ROOT = '/sys/fs/cgroup';

/** A memory cgroup without swap, of v1 or v2. */
export class Container {
  readonly #path: string;
  readonly #eventsFile: string;

  constructor(name: string, limitBytes: number) {
    const v1 = /:memory:(.*)/.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
    // In v2, a group with processes cannot pass a controller on, so ours cannot be the parent.
    const parent = v1 === undefined ? ROOT : join(ROOT, 'memory', v1);
    this.#path = join(parent, `kvorum-soak-${process.pid}-${name}`);
    this.#eventsFile = v1 === undefined ? 'memory.events' : 'memory.oom_control';
    const [limitFile, swapFile, noSwap] =
      v1 === undefined
        ? ['memory.max', 'memory.swap.max', 0]
        : ['memory.limit_in_bytes', 'memory.memsw.limit_in_bytes', limitBytes];
    mkdirSync(this.#path);
    if (!existsSync(join(this.#path, limitFile))) {
      this.remove();
      throw new Error(`${parent}/cgroup.subtree_control must have "memory"`);
    }
    writeFileSync(join(this.#path, limitFile), String(limitBytes));
    // A kernel that does not account for swap lacks this file.
    if (existsSync(join(this.#path, swapFile))) {
      writeFileSync(join(this.#path, swapFile), String(noSwap));
    }
  }

  /** The program, started inside. It ends with this process. */
  around({ command, leadingArguments, label }: Program): Program {
    const enter = ['-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', this.#path];
    return endingWithSuite({
      command: 'sh',
      leadingArguments: [...enter, command, ...leadingArguments],
      label,
    });
  }

  countKillsForMemory(): number {
    const events = readFileSync(join(this.#path, this.#eventsFile), 'utf8');
    return Number(/^oom_kill (\d+)/m.exec(events)?.[1]);
  }

  /** No process may be inside. */
  remove(): void {
    rmdirSync(this.#path);
  }
}
