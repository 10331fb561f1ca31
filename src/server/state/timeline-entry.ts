/**
 * A timeline's record in the Raft log. The leader publishes its name and URLs once more, with the
 * record as JSON in a field that etcd skips. A configuration change would do
 * too, but Raft takes only one of them at a time, so it would hold up an operator's `member add`.
 */
import { parseTimeline, type Timeline } from '../../base/timeline.js';
import { varintSize, writeVarint } from '../../base/varint.js';
import { RequestKind, requestAfterHeader } from '../../proto/internal-request.js';
import { ProtoReader, WIRE_BYTES } from '../../proto/wire.js';
import { type Entry, EntryType } from '../../raft/index.js';

const TIMELINE_TAG = 7000 * 8 + WIRE_BYTES;

/** Adds the record to an encoded `ClusterMemberAttrSetRequest`. */
export function withTimeline(request: Uint8Array, timeline: Timeline): Buffer {
  const json = Buffer.from(JSON.stringify(timeline));
  const head = Buffer.alloc(varintSize(TIMELINE_TAG) + varintSize(json.length));
  writeVarint(head, writeVarint(head, 0, TIMELINE_TAG), json.length);
  return Buffer.concat([request, head, json]);
}

/** The record in an encoded `ClusterMemberAttrSetRequest`, if it has one that can be read. */
export function timelineOfRequest(request: Uint8Array): Timeline | undefined {
  const reader = new ProtoReader(request);
  try {
    for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
      if (tag === TIMELINE_TAG) return parseTimeline(JSON.parse(reader.bytes().toString()));
      reader.skip(tag);
    }
  } catch {
    // An etcd skips the field whatever it contains, and all members must do the same.
  }
  return undefined;
}

export function timelineOfEntry({ type, data }: Entry): Timeline | undefined {
  const request = type === EntryType.normal ? requestAfterHeader(data) : undefined;
  return request?.kind === RequestKind.clusterMemberAttrSet
    ? timelineOfRequest(request.body)
    : undefined;
}
