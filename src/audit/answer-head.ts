import { ProtoReader } from '../proto/wire.js';
import type { Message } from '../transport/index.js';

const HEADER_FIELD = 1 * 8 + 2;
const SUCCEEDED_FIELD = 2 * 8;
const REVISION_FIELD = 3 * 8;

/** The facts about a write that the beginning of its response contains. */
export interface AnswerHead {
  readonly revision: number;
  /** For a transaction: whether its compares succeeded. */
  readonly succeeded: boolean;
}

export function readHead(answer: Message): AnswerHead {
  return decodeHead(Buffer.isBuffer(answer) ? answer : (answer.head ?? Buffer.alloc(0)));
}

function decodeHead(bytes: Buffer): AnswerHead {
  const reader = new ProtoReader(bytes);
  if (reader.tag() !== HEADER_FIELD) return { revision: 0, succeeded: false };
  const end = reader.uint32() + reader.position;
  let revision = 0;
  while (reader.position < end) {
    // All fields of a header are numbers.
    const tag = reader.tag();
    const value = reader.int64Number();
    if (tag === REVISION_FIELD) revision = value;
  }
  return { revision, succeeded: bytes[end] === SUCCEEDED_FIELD && bytes[end + 1] === 1 };
}
