// Not OpenTelemetry's SDK: it is large, and we send one kind of message.
import {
  encodeWith,
  type ProtoWriter,
  WIRE_BYTES,
  WIRE_FIXED64,
  WIRE_VARINT,
} from '../proto/wire.js';
import type { Attributes, Span } from './span.js';

/** The collector's method for receiving spans (OpenTelemetry Protocol 1.x over gRPC). */
export const EXPORT_PATH = '/opentelemetry.proto.collector.trace.v1.TraceService/Export';

/** `SpanKind` and `StatusCode` of the protocol. */
const KINDS = { internal: 1, server: 2 } as const;
const STATUS_ERROR = 2;

/** Encodes an `ExportTraceServiceRequest` with spans of one process; `resource` describes the process. */
export function encodeSpans(resource: Attributes, scope: string, spans: readonly Span[]): Buffer {
  return encodeWith((writer) => {
    nested(writer, 1, () => {
      nested(writer, 2, () => {
        for (let index = spans.length - 1; index >= 0; index--) {
          nested(writer, 2, () => writeSpan(writer, spans[index] as Span));
        }
        nested(writer, 1, () => text(writer, 1, scope));
      });
      nested(writer, 1, () => writeAttributes(writer, 1, resource));
    });
  }, undefined);
}

function writeSpan(writer: ProtoWriter, span: Span): void {
  const { failure } = span;
  if (failure !== undefined) {
    nested(writer, 15, () => {
      integer(writer, 3, STATUS_ERROR);
      text(writer, 2, failure);
    });
  }
  writeAttributes(writer, 9, span.attributes);
  nanoseconds(writer, 8, span.startUnixMs + span.durationMs);
  nanoseconds(writer, 7, span.startUnixMs);
  integer(writer, 6, KINDS[span.kind]);
  text(writer, 5, span.name);
  if (span.parentSpanId !== undefined) bytes(writer, 4, span.parentSpanId);
  bytes(writer, 2, span.spanId);
  bytes(writer, 1, span.traceId);
}

function writeAttributes(writer: ProtoWriter, field: number, attributes: Attributes): void {
  for (const [name, value] of Object.entries(attributes).reverse()) {
    nested(writer, field, () => {
      nested(writer, 2, () => {
        if (typeof value === 'string') text(writer, 1, value);
        else if (typeof value === 'boolean') integer(writer, 2, Number(value));
        else integer(writer, 3, value);
      });
      text(writer, 1, name);
    });
  }
}

// The writer works from the end of a message to its start: first the content, then length and tag.

function nested(writer: ProtoWriter, field: number, write: () => void): void {
  const sizeBefore = writer.sizeBytes;
  write();
  writer.length(sizeBefore);
  writer.uint32(field * 8 + WIRE_BYTES);
}

function text(writer: ProtoWriter, field: number, value: string): void {
  writer.string(value);
  writer.uint32(field * 8 + WIRE_BYTES);
}

function bytes(writer: ProtoWriter, field: number, value: Uint8Array): void {
  writer.bytes(value);
  writer.uint32(field * 8 + WIRE_BYTES);
}

function integer(writer: ProtoWriter, field: number, value: number | bigint): void {
  if (typeof value === 'bigint') writer.uint64(value);
  else writer.int64Number(value);
  writer.uint32(field * 8 + WIRE_VARINT);
}

function nanoseconds(writer: ProtoWriter, field: number, unixMs: number): void {
  const wholeMs = Math.floor(unixMs);
  const value = Buffer.alloc(8);
  value.writeBigUInt64LE(
    BigInt(wholeMs) * 1_000_000n + BigInt(Math.round((unixMs - wholeMs) * 1e6)),
  );
  writer.raw(value);
  writer.uint32(field * 8 + WIRE_FIXED64);
}
