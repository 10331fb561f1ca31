/**
 * Strict decoders for the entries and hard states in the WAL. A record's checksum does not cover its type, so
 * the fields must show what a record is. Unknown fields are refused, and the fields that every version writes
 * must be present.
 */
import { type ProtoReader, WireError } from '../proto/wire.js';
import {
  type ConfState,
  EMPTY_BYTES,
  type Entry,
  EntryType,
  type HardState,
} from '../raft/types.js';

/** Creates a configuration of voters and learners that is not joint. */
export function simpleConfState(
  voters: readonly bigint[],
  learners: readonly bigint[] = [],
): ConfState {
  return { voters, learners, votersOutgoing: [], learnersNext: [], autoLeave: false };
}

const TAG_1_VARINT = 0x08;
const TAG_2_VARINT = 0x10;
const TAG_3_VARINT = 0x18;
const TAG_4_BYTES = 0x22;

/** Throws WireError if the bytes are not an entry. The entry's data is a view of the reader's bytes. */
export function decodeEntry(reader: ProtoReader): Entry {
  let type = 0;
  let term = 0;
  let index = 0;
  let data = EMPTY_BYTES;
  while (!reader.isAtEnd) {
    const tag = reader.tag();
    if (tag === TAG_1_VARINT) type = reader.exactNumber();
    else if (tag === TAG_2_VARINT) term = reader.exactNumber();
    else if (tag === TAG_3_VARINT) index = reader.exactNumber();
    else if (tag === TAG_4_BYTES) data = reader.bytes();
    else throw new WireError(`an entry has no field tag ${tag}`);
  }
  if (term === 0 || index === 0) throw new WireError('an entry needs a term and an index');
  if (type > EntryType.confChangeV2) throw new WireError(`unknown entry type ${type}`);
  if (type === EntryType.confChange && data.length === 0) throw new WireError('empty conf change');
  return { type: type as EntryType, term, index, data };
}

/** Throws WireError if the bytes are not a hard state. */
export function decodeHardState(reader: ProtoReader): HardState {
  let term = -1;
  let vote = 0n;
  let commit = -1;
  let hasVote = false;
  while (!reader.isAtEnd) {
    const tag = reader.tag();
    if (tag === TAG_1_VARINT) term = reader.exactNumber();
    else if (tag === TAG_2_VARINT) {
      vote = reader.uint64();
      hasVote = true;
    } else if (tag === TAG_3_VARINT) commit = reader.exactNumber();
    else throw new WireError(`a hard state has no field tag ${tag}`);
  }
  if (term < 0 || commit < 0 || !hasVote) throw new WireError('incomplete hard state');
  if (term === 0 && vote !== 0n) throw new WireError('a vote in term 0');
  return { term, vote, commit };
}
