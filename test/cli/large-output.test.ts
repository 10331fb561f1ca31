/** No format builds its whole output, which for a large store is more than a string can hold. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BLOCK_BYTES, writeInBlocks } from '../../src/cli/etcdctl/output/pieces.js';
import { createPrinter } from '../../src/cli/etcdctl/output/printer.js';
import type { Result } from '../../src/cli/etcdctl/output/result.js';
import {
  DeleteRangeResponse,
  RangeResponse,
  TxnResponse,
  WatchResponse,
} from '../../src/proto/generated/etcdserverpb.js';

const kvs = Array.from({ length: 1000 }, (_, at) => ({
  key: Buffer.from(`/${at}`),
  value: Buffer.alloc(1000, 'v'),
}));
const range = { header: { revision: 7 }, kvs, more: true, count: 2000 };
const get: Result = {
  kind: 'get',
  response: RangeResponse.decode(RangeResponse.encode(range)),
  valueOnly: false,
};
const RESULTS: readonly Result[] = [
  get,
  {
    kind: 'del',
    response: DeleteRangeResponse.decode(DeleteRangeResponse.encode({ prevKvs: kvs })),
  },
  {
    kind: 'txn',
    response: TxnResponse.decode(TxnResponse.encode({ responses: [{ responseRange: range }] })),
  },
  {
    kind: 'watch',
    response: WatchResponse.decode(WatchResponse.encode({ events: kvs.map((kv) => ({ kv })) })),
  },
];

function blocksOf(produce: Parameters<typeof writeInBlocks>[1]): Buffer[] {
  const blocks: Buffer[] = [];
  writeInBlocks((block) => blocks.push(Buffer.from(block)), produce);
  return blocks;
}

test('every format writes many keys in blocks', async () => {
  const cases = [
    ...['simple', 'json', 'fields'].flatMap((format) =>
      RESULTS.map((result) => [format, result] as const),
    ),
    ...['yaml', 'protobuf'].map((format) => [format, get] as const),
  ];
  for (const [format, result] of cases) {
    const print = await createPrinter(format, false);
    const sizes = blocksOf((write) => print(result, write)).map(({ length }) => length);
    assert.ok(sizes.length >= 15, `${result.kind} -w ${format}`);
    assert.ok(Math.max(...sizes) < 2 * BLOCK_BYTES, `${result.kind} -w ${format}`);
  }
});

test('the blocks of protobuf are the encoded response', async () => {
  const print = await createPrinter('protobuf', false);
  assert.ok(
    Buffer.concat(blocksOf((write) => print(get, write))).equals(RangeResponse.encode(range)),
  );
});

test('text and bytes keep their order, and a short output is one write', () => {
  const large = Buffer.alloc(BLOCK_BYTES, 'x');
  const texts = (...pieces: (string | Buffer)[]) =>
    blocksOf((write) => {
      for (const piece of pieces) write(piece);
    }).map(String);
  assert.deepEqual(texts('a', Buffer.from('b'), 'é'), ['abé']);
  assert.deepEqual(texts('a', large, 'b'), ['a', String(large), 'b']);
  assert.deepEqual(texts(''), []);
});
