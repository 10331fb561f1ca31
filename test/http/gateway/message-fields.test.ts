import assert from 'node:assert/strict';
import { it } from 'node:test';
import { MessageFields } from '../../../src/http/gateway/message-fields.js';
import { RangeResponse, TxnResponse } from '../../../src/proto/generated/etcdserverpb.js';
import { MessageType } from '../../../src/proto/json/message-type.js';
import { JsonPrinter } from '../../../src/proto/json/proto-to-json.js';
import type { MessageSource } from '../../../src/transport/index.js';

it('a list that is put together while it is read becomes JSON in pieces of whole records', () => {
  const sizes = [10, 100_000, 0, 300_000, 5, 5, 70_000];
  const message = RangeResponse.encode({
    header: { clusterId: 2n ** 64n - 1n },
    kvs: sizes.map((size, index) => ({ key: Buffer.from([index]), value: Buffer.alloc(size) })),
    count: sizes.length,
  });
  let position = 0;
  const source: MessageSource = {
    length: message.length,
    read(target, at, count) {
      position += message.copy(target, at, position, position + count);
    },
  };
  const type = MessageType.named('etcdserverpb.RangeResponse');
  const fields = new MessageFields(source, type);
  const printer = new JsonPrinter(type, Buffer.alloc(0));
  let text = '';
  let pieces = 0;
  while (!printer.isAtEnd) {
    printer.add(fields.next(), !fields.isAtEnd);
    text += printer.next();
    pieces++;
  }
  assert.equal(text, new JsonPrinter(type, message).next());
  assert.ok(pieces > 2 && pieces < sizes.length, `${pieces} pieces`);
});

it('the ranges of a transaction are read in pieces too, at any depth', () => {
  const rangeOf = (count: number, size: number) => ({
    responseRange: { kvs: Array(count).fill({ key: Buffer.from('k'), value: Buffer.alloc(size) }) },
  });
  const nested = { responseTxn: { responses: [rangeOf(3, 70_000), rangeOf(900, 1000)] } };
  const message = TxnResponse.encode({
    responses: [rangeOf(900, 1000), rangeOf(1, 5), nested, rangeOf(0, 0), nested],
  });
  const type = MessageType.named('etcdserverpb.TxnResponse');
  for (const partLength of [1, 100_000]) {
    let position = 0;
    const read = (target: Buffer, at: number, count: number): void => {
      position += message.copy(target, at, position, position + count);
    };
    const fields = new MessageFields({ length: message.length, read }, type);
    const printer = new JsonPrinter(type, Buffer.alloc(0));
    let text = '';
    while (!printer.isAtEnd) {
      if (printer.needsMore) {
        const piece = fields.next();
        assert.ok(piece.length < 140_000, `${piece.length} bytes`);
        printer.add(piece, !fields.isAtEnd);
      }
      text += printer.next(partLength);
    }
    assert.equal(text, new JsonPrinter(type, message).next());
  }
});
