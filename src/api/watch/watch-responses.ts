import { ProtoWriter } from '../../proto/wire.js';
import type { Message } from '../../transport/index.js';
import { RecordsMessage } from '../kv/records-message.js';
import type { ResponseHeaders } from '../response-header.js';

/** The fields of a WatchResponse; undefined fields are omitted. */
export interface WatchResponseFields {
  readonly watchId: bigint;
  /** The revision in the header; 0 omits it. */
  readonly revision: number;
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly compactRevision?: number;
  readonly cancelReason?: string;
  readonly fragment?: boolean;
  /** Encoded mvccpb.Event messages. */
  readonly events?: readonly Buffer[];
}

const writer = new ProtoWriter(65_536);
const NO_EVENTS: readonly Buffer[] = [];
const NOTHING = Buffer.alloc(0);
/** Field 11: events. It comes last. */
const TAG_EVENTS = 0x5a;

/** Encodes a WatchResponse; the events are already encoded. */
export function encodeWatchResponse(
  headers: ResponseHeaders,
  response: WatchResponseFields,
): Buffer {
  const { watchId, compactRevision, cancelReason, events = NO_EVENTS } = response;
  for (let index = events.length - 1; index >= 0; index--) {
    const event = events[index];
    if (event === undefined) continue;
    writer.bytes(event);
    writer.uint32(TAG_EVENTS);
  }
  if (response.fragment === true) writeTrue(0x38);
  if (cancelReason !== undefined && cancelReason !== '') {
    writer.string(cancelReason);
    writer.uint32(0x32);
  }
  if (compactRevision !== undefined && compactRevision !== 0) {
    writer.int64Number(compactRevision);
    writer.uint32(0x28);
  }
  if (response.canceled === true) writeTrue(0x20);
  if (response.created === true) writeTrue(0x18);
  if (watchId !== 0n) {
    writer.uint64(watchId);
    writer.uint32(0x10);
  }
  headers.write(writer, response.revision);
  return writer.finish();
}

/** Like {@link encodeWatchResponse}, but the events are copied only while the response is sent. */
export function longWatchResponse(
  headers: ResponseHeaders,
  { events = NO_EVENTS, ...others }: WatchResponseFields,
): Message {
  const start = encodeWatchResponse(headers, others);
  return new RecordsMessage(start, events.slice(), NOTHING, TAG_EVENTS);
}

function writeTrue(tag: number): void {
  writer.bool(true);
  writer.uint32(tag);
}

/** Some of the events of one revision. */
export interface EventPiece {
  readonly events: readonly Buffer[];
  readonly isLast: boolean;
}

/** Splits events into consecutive pieces below the size limit. A larger event gets a piece of its own. */
export function fragmentsOf(events: readonly Buffer[], limitBytes: number): EventPiece[] {
  const pieces: Buffer[][] = [];
  let piece: Buffer[] = [];
  let sizeBytes = 0;
  for (const event of events) {
    if (piece.length > 0 && sizeBytes + event.length >= limitBytes) {
      pieces.push(piece);
      piece = [];
      sizeBytes = 0;
    }
    piece.push(event);
    sizeBytes += event.length;
  }
  pieces.push(piece);
  return pieces.map((part, index) => ({ events: part, isLast: index === pieces.length - 1 }));
}
