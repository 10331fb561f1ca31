import { KV } from '../../../proto/generated/etcdserverpb.js';
import { HistoryResponse, type KeyVersion } from '../../../proto/generated/kvorumpb.js';
import type { KeyValue } from '../../../proto/generated/mvccpb.js';
import { CallError, type Connection } from '../connection.js';
import type { HistoryQuery } from '../inspect-queries.js';
import type { Session } from '../session.js';

const COMPACTED = 'etcdserver: mvcc: required revision has been compacted';

/**
 * Finds the versions of a key by reading it at the revision before each of them. With etcd there is no other
 * way. The history ends at the creation of the key, because etcd does not report whether the key existed
 * earlier.
 */
export async function readHistory(
  session: Session,
  connection: Connection,
  { key, limit, serializable }: HistoryQuery,
): Promise<HistoryResponse> {
  const whole = HistoryResponse.decode(Buffer.alloc(0));
  let revision = 0;
  let oldest: KeyValue | undefined;
  try {
    while (oldest?.version !== 1) {
      const request = { key, revision, serializable };
      const { header, kvs } = await connection.unary(
        KV.methods.range,
        request,
        session.commandTimeoutMs,
      );
      whole.header ??= header;
      const [pair] = kvs;
      if (pair === undefined) return whole;
      if (whole.versions.length === limit) return { ...whole, more: true };
      whole.versions.push(versionOf(pair));
      oldest = pair;
      revision = pair.modRevision - 1;
    }
    return { ...whole, complete: true };
  } catch (error) {
    const isCompacted = error instanceof CallError && error.details === COMPACTED;
    if (!isCompacted || oldest === undefined) throw error;
    return { ...whole, missingVersions: oldest.version - 1 };
  }
}

function versionOf({ modRevision, value, ...pair }: KeyValue): KeyVersion {
  return {
    revision: modRevision,
    deleted: false,
    createRevision: pair.createRevision,
    version: pair.version,
    lease: pair.lease,
    value,
    valueBytes: value.length,
    sizeBytes: 0,
    writtenAfterUnixMs: 0,
    writtenByUnixMs: 0,
  };
}
