/**
 * Reads a path that is a pipe, as from `<(command)`, `/dev/stdin` or `mkfifo`, or a terminal. Each gives its content
 * only once, and has no size and no positions.
 */
import {
  type BigIntStats,
  closeSync,
  createReadStream,
  openSync,
  readSync,
  statSync,
} from 'node:fs';

/** For a setting's file that has no limit of its own. */
export const MAX_PIPE_BYTES = 64 * 1024 * 1024;
/** More than the files that all settings together can name. */
const MAX_KEPT_PIPES = 64;

/** What pipes have given, because certificates are loaded again and passwords are read twice. */
const kept: { readonly path: string; readonly id: string; readonly content: Buffer }[] = [];

interface Pipe {
  /** The same for all its paths. */
  readonly id: string;
  /** Node.js and systemd give a child sockets in place of pipes, which Linux cannot open again. */
  readonly descriptor: number | undefined;
}

function statOf(path: string): BigIntStats | undefined {
  try {
    return statSync(path, { bigint: true });
  } catch {
    // The caller's own attempt to open it reports why.
    return undefined;
  }
}

function pipeAt(path: string): Pipe | undefined {
  const stats = statOf(path);
  if (stats === undefined) return undefined;
  const id = `${stats.dev} ${stats.ino} ${stats.birthtimeNs}`;
  if (stats.isFIFO() || stats.isCharacterDevice()) return { id, descriptor: undefined };
  const number = path === '/dev/stdin' ? '0' : /^\/(?:dev|proc\/self)\/fd\/(\d+)$/.exec(path)?.[1];
  return stats.isSocket() && number !== undefined ? { id, descriptor: Number(number) } : undefined;
}

export const isPipe = (path: string): boolean => pipeAt(path) !== undefined;

/** What the pipe at `path` has given before. A named pipe may have been removed since. */
export function keptContentOf(path: string): Buffer | undefined {
  if (kept.length === 0) return undefined;
  if (statOf(path) === undefined) return kept.findLast((pipe) => pipe.path === path)?.content;
  const id = pipeAt(path)?.id;
  return kept.findLast((pipe) => pipe.id === id)?.content;
}

function keep(path: string, { id }: Pipe, blocks: readonly Buffer[]): Buffer {
  const content = Buffer.concat(blocks);
  if (kept.push({ path, id, content }) > MAX_KEPT_PIPES) kept.shift();
  return content;
}

const tooLarge = (path: string, limitBytes: number): RangeError =>
  new RangeError(`${path} has more than ${limitBytes} bytes`);

/** The content of a pipe, of any size. Undefined if the path is not a pipe. */
export function blocksOfPipe(path: string): AsyncIterable<Buffer> | undefined {
  const pipe = pipeAt(path);
  if (pipe === undefined) return undefined;
  const { descriptor: fd } = pipe;
  return createReadStream(path, fd === undefined ? {} : { fd, autoClose: false });
}

/**
 * The content of a small pipe, the same at each call. Undefined if the path is not a pipe.
 * @throws RangeError if it has more than `limitBytes`
 */
export async function readPipe(path: string, limitBytes: number): Promise<Buffer | undefined> {
  const [known, pipe] = [keptContentOf(path), pipeAt(path)];
  if (known !== undefined || pipe === undefined) return known;
  const blocks: Buffer[] = [];
  let sizeBytes = 0;
  for await (const block of blocksOfPipe(path) ?? []) {
    sizeBytes += block.length;
    if (sizeBytes > limitBytes) throw tooLarge(path, limitBytes);
    blocks.push(block);
  }
  return keep(path, pipe, blocks);
}

/** Like {@link readPipe}; it blocks until the writer has finished. */
export function readPipeSync(path: string, limitBytes: number): Buffer | undefined {
  const [known, pipe] = [keptContentOf(path), pipeAt(path)];
  if (known !== undefined || pipe === undefined) return known;
  const descriptor = pipe.descriptor ?? openSync(path, 'r');
  try {
    const blocks: Buffer[] = [];
    const block = Buffer.allocUnsafe(64 * 1024);
    for (let sizeBytes = 0; sizeBytes <= limitBytes;) {
      const count = readSync(descriptor, block);
      if (count === 0) return keep(path, pipe, blocks);
      blocks.push(Buffer.copyBytesFrom(block, 0, count));
      sizeBytes += count;
    }
    throw tooLarge(path, limitBytes);
  } finally {
    if (pipe.descriptor === undefined) closeSync(descriptor);
  }
}
