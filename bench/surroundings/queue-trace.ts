/** Finds out what stood in the imitated disk's queue ahead of the WAL. All durations are those of the disk's model. */

/** Lines of text, with times in nanoseconds. */
export interface QueueTrace {
  /** From `slow-disk.c`: R or W, arrival, start and end of its service, offset, size, zeros at its end. */
  readonly transfers: string;
  /** From `file-extents.c`: time, first block, block after the last, path. */
  readonly extents: string;
}

export const KINDS = [
  'WAL',
  'zeros ahead',
  'LevelDB’s log',
  'new tables',
  'rewritten tables',
  'checkpoint',
  'bbolt',
  'other files',
  'journal and inodes',
  'reads',
] as const;
export type Kind = (typeof KINDS)[number];

export interface Transfer {
  readonly arrivalMs: number;
  /** It has the disk's bandwidth from here to `endMs`. */
  readonly startMs: number;
  readonly endMs: number;
  readonly bytes: ReadonlyMap<Kind, number>;
}

export interface QueueSummary {
  /** During a hundredth of the time, the queue was longer than this. */
  readonly queueP99Ms: number;
  readonly longestWalWaitMs: number;
  readonly bytes: ReadonlyMap<Kind, number>;
  /** How long the slowest hundredth of the WAL's writes waited behind each kind, in all. */
  readonly waitedMs: ReadonlyMap<Kind, number>;
}

const BLOCK_BYTES = 4096;
const NS_PER_MS = 1e6;
/** An extent is recorded by the first scan after its write, which a busy machine delays. */
const SCAN_LAG_MS = 60;
const SLOWEST_SHARE = 0.01;

function kindOf(path: string, mergedTables: ReadonlySet<number>): Kind {
  if (/\/wal\/[^/]+\.(wal|tmp)$/.test(path)) return 'WAL';
  if (/\/\d+\.log$/.test(path)) return 'LevelDB’s log';
  if (mergedTables.has(Number(/\/backend\/(\d+)\.ldb$/.exec(path)?.[1]))) return 'rewritten tables';
  if (path.endsWith('.ldb')) return 'new tables';
  if (path.includes('/index.checkpoint')) return 'checkpoint';
  return path.endsWith('/snap/db') ? 'bbolt' : 'other files';
}

/** The last line is empty, or still being written. */
function fieldsOf(text: string): string[][] {
  return text
    .split('\n')
    .slice(0, -1)
    .map((line) => line.split(' '));
}

function add(sums: Map<Kind, number>, kind: Kind, amount: number): void {
  sums.set(kind, (sums.get(kind) ?? 0) + amount);
}

/** `levelLog` is the text of the revisions' file `LOG`, which names the tables that merges have written. */
export function readTransfers(trace: QueueTrace, levelLog: string): Transfer[] {
  const merged = new Set(
    Array.from(levelLog.matchAll(/Generated table #(\d+)/g), ([, number]) => Number(number)),
  );
  const extents = fieldsOf(trace.extents).reverse();
  const owners = new Map<number, Kind>();
  const learnUntil = (timeMs: number): void => {
    while (Number(extents.at(-1)?.[0]) / NS_PER_MS <= timeMs) {
      const [, first, end, ...path] = extents.pop() ?? [];
      const kind = kindOf(path.join(' '), merged);
      for (let block = Number(first); block < Number(end); block++) owners.set(block, kind);
    }
  };
  return fieldsOf(trace.transfers).map(([operation, ...fields]) => {
    const [arrivalMs = 0, startMs = 0, endMs = 0] = fields.map((ns) => Number(ns) / NS_PER_MS);
    const [offset = 0, sizeBytes = 0, zeroBytes = 0] = fields.slice(3).map(Number);
    learnUntil(arrivalMs + SCAN_LAG_MS);
    const bytes = new Map<Kind, number>();
    for (let at = 0; at < sizeBytes; at += BLOCK_BYTES) {
      let kind = owners.get(Math.floor((offset + at) / BLOCK_BYTES)) ?? 'journal and inodes';
      if (operation === 'R') kind = 'reads';
      else if (kind === 'WAL' && at >= sizeBytes - zeroBytes) kind = 'zeros ahead';
      add(bytes, kind, Math.min(BLOCK_BYTES, sizeBytes - at));
    }
    return { arrivalMs, startMs, endMs, bytes };
  });
}

/** Samples each millisecond, since clients write at any time, while the WAL has only one write in a long queue. */
function queueP99Ms(transfers: readonly Transfer[]): number {
  const lengthsMs: number[] = [];
  let nowMs = transfers[0]?.arrivalMs ?? 0;
  let busyUntilMs = 0;
  for (const { arrivalMs, endMs } of transfers) {
    for (; nowMs < arrivalMs; nowMs++) lengthsMs.push(Math.max(0, busyUntilMs - nowMs));
    busyUntilMs = endMs;
  }
  return lengthsMs.sort((a, b) => b - a)[Math.floor(lengthsMs.length * SLOWEST_SHARE)] ?? 0;
}

export function summarizeQueue(transfers: readonly Transfer[]): QueueSummary {
  const bytes = new Map<Kind, number>();
  for (const transfer of transfers) {
    for (const [kind, sizeBytes] of transfer.bytes) add(bytes, kind, sizeBytes);
  }
  const walWrites = transfers
    .map((transfer, at) => ({ ...transfer, at, waitMs: transfer.startMs - transfer.arrivalMs }))
    .filter((transfer) => transfer.bytes.has('WAL'))
    .sort((a, b) => b.waitMs - a.waitMs);
  const waitedMs = new Map<Kind, number>();
  for (const write of walWrites.slice(0, Math.ceil(walWrites.length * SLOWEST_SHARE))) {
    for (let at = write.at - 1; at >= 0; at--) {
      const ahead = transfers[at];
      if (ahead === undefined || ahead.endMs <= write.arrivalMs) break;
      const leftMs = ahead.endMs - Math.max(ahead.startMs, write.arrivalMs);
      const allBytes = [...ahead.bytes.values()].reduce((sum, each) => sum + each, 0);
      for (const [kind, sizeBytes] of ahead.bytes)
        add(waitedMs, kind, (leftMs * sizeBytes) / allBytes);
    }
  }
  return {
    queueP99Ms: queueP99Ms(transfers),
    longestWalWaitMs: walWrites[0]?.waitMs ?? 0,
    bytes,
    waitedMs,
  };
}
