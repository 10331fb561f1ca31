import { knob } from '../../base/knob.js';
import { requestHeaders } from '../../base/request-headers.js';
import type { ClientIdentity } from '../handler.js';
import type { MethodTable } from './grpc/method-table.js';
import { parseRequestHead, type RequestHead } from './grpc/request-head.js';
import { HpackDecoder, HpackError } from './hpack/decoder.js';
import { type HeaderField, HeaderKind, LAST_PSEUDO_KIND } from './hpack/header-field.js';
import { ConnectionError, DEFAULT_HEADER_TABLE_BYTES, ErrorCode } from './protocol.js';

/** A header block that was decoded before. */
interface KnownBlock {
  readonly bytes: Buffer;
  readonly tableVersion: number;
  readonly head: RequestHead;
}

/** Clients usually call only a few methods, each with its own header block. */
const MAX_KNOWN_BLOCKS = knob('header-blocks.MAX_KNOWN_BLOCKS', 8, [1, 2]);
const MAX_KNOWN_BLOCK_BYTES = knob('header-blocks.MAX_KNOWN_BLOCK_BYTES', 512, [8]);

/**
 * Converts the header blocks of one connection to request heads.
 *
 * Clients repeat header blocks byte for byte, so blocks that were decoded before are cached. The meaning of a
 * block depends only on its bytes and the dynamic table. So a block is cached only if decoding it did not
 * change the table (no literal with indexing, no size update), together with the table's version. It is used
 * only while the table has the same version. Every change of the table creates a new version, so the table
 * still has exactly the same entries, and skipping the decoder has no side effects.
 */
export class HeaderBlocks {
  readonly #decoder = new HpackDecoder(DEFAULT_HEADER_TABLE_BYTES);
  readonly #methods: MethodTable;
  readonly #client: ClientIdentity | undefined;
  readonly #maxListBytes: number;
  readonly #known: KnownBlock[] = [];
  #lastHit = 0;
  #nextVictim = 0;

  constructor(
    options: { readonly maxHeaderListBytes: number },
    dependencies: { readonly methods: MethodTable; readonly client: ClientIdentity | undefined },
  ) {
    this.#methods = dependencies.methods;
    this.#client = dependencies.client;
    this.#maxListBytes = options.maxHeaderListBytes;
  }

  /**
   * The head of a request with the complete header block `bytes[start, end)`; undefined if the list is too
   * large. Throws {@link ConnectionError} if it cannot be decoded.
   */
  head(bytes: Buffer, start: number, end: number): RequestHead | undefined {
    const known = this.#find(bytes, start, end);
    if (known !== undefined) return known;
    const versionBefore = this.#decoder.tableVersion;
    const fields: HeaderField[] = [];
    if (!this.#decode(bytes, start, end, fields)) return undefined;
    const head = parseRequestHead(fields, this.#methods, this.#client);
    if (requestHeaders.hasSubscribers) {
      // Do not cache the block in this case, so that repeated requests are published too.
      requestHeaders.publish(fields);
      return head;
    }
    if (
      this.#decoder.tableVersion === versionBefore &&
      end - start <= MAX_KNOWN_BLOCK_BYTES.value
    ) {
      this.#remember({
        bytes: Buffer.from(bytes.subarray(start, end)),
        tableVersion: versionBefore,
        head,
      });
    }
    return head;
  }

  /** Decodes the trailers of a request; returns false if they are malformed (RFC 9113 §8.1). */
  trailers(bytes: Buffer, start: number, end: number): boolean {
    const fields: HeaderField[] = [];
    if (!this.#decode(bytes, start, end, fields)) return false;
    return fields.every(mayBeTrailer);
  }

  #decode(bytes: Buffer, start: number, end: number, fields: HeaderField[]): boolean {
    try {
      const listBytes = this.#decoder.decode(bytes, start, end, fields, this.#maxListBytes);
      return listBytes <= this.#maxListBytes;
    } catch (error) {
      if (!(error instanceof HpackError)) throw error;
      throw new ConnectionError(ErrorCode.compressionError, error.message);
    }
  }

  #find(bytes: Buffer, start: number, end: number): RequestHead | undefined {
    const count = this.#known.length;
    const version = this.#decoder.tableVersion;
    for (let tried = 0; tried < count; tried++) {
      let at = this.#lastHit + tried;
      if (at >= count) at -= count;
      const known = this.#known[at] as KnownBlock;
      if (known.tableVersion === version && isEqual(known.bytes, bytes, start, end)) {
        this.#lastHit = at;
        return known.head;
      }
    }
    return undefined;
  }

  #remember(block: KnownBlock): void {
    const version = block.tableVersion;
    // Blocks for an older version of the table can never match again, so replace one of them.
    let at = this.#known.findIndex((known) => known.tableVersion !== version);
    if (at < 0 && this.#known.length < MAX_KNOWN_BLOCKS.value) at = this.#known.length;
    if (at < 0) {
      at = this.#nextVictim;
      this.#nextVictim = (at + 1) % MAX_KNOWN_BLOCKS.value;
    }
    this.#known[at] = block;
    this.#lastHit = at;
  }
}

/** Trailers must not contain pseudo-headers (§8.1) or connection-specific fields (§8.2.2). */
function mayBeTrailer({ kind, value, isValid }: HeaderField): boolean {
  if (!isValid || kind === HeaderKind.connectionSpecific) return false;
  if (kind === HeaderKind.te) return value === 'trailers';
  return kind === HeaderKind.other || kind > LAST_PSEUDO_KIND;
}

/** For some fifty bytes, a plain loop is faster than a native call. */
function isEqual(known: Buffer, bytes: Buffer, start: number, end: number): boolean {
  const length = known.length;
  if (end - start !== length) return false;
  for (let at = 0; at < length; at++) if (known[at] !== bytes[start + at]) return false;
  return true;
}
