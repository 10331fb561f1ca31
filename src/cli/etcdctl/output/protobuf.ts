import {
  AlarmResponse,
  DeleteRangeResponse,
  MemberAddResponse,
  MemberListResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  TxnResponse,
  WatchResponse,
} from '../../../proto/generated/etcdserverpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import type { WritePiece } from './pieces.js';
import type { Result } from './result.js';

/** `--write-out=protobuf`: the encoded response. Responses about leases show only their header. */
export function writeProtobuf(result: Result, write: WritePiece): void {
  if (result.kind !== 'get') {
    write(encode(result));
    return;
  }
  // `get --stream` may have more than one message can hold. The fields, one after the other, are the same bytes.
  const { header, kvs, more, count } = result.response;
  write(RangeResponse.encode({ header }));
  for (const pair of kvs) write(RangeResponse.encode({ kvs: [pair] }));
  write(RangeResponse.encode({ more, count }));
}

function encode(result: Exclude<Result, { kind: 'get' }>): Uint8Array {
  switch (result.kind) {
    case 'plain':
      return result.encoded;
    case 'put':
      return PutResponse.encode(result.response);
    case 'del':
      return DeleteRangeResponse.encode(result.response);
    case 'txn':
      return TxnResponse.encode(result.response);
    case 'watch': {
      const { header, events, compactRevision, canceled, created } = result.response;
      return WatchResponse.encode({ header, events, compactRevision, canceled, created });
    }
    case 'memberList':
      return MemberListResponse.encode(result.response);
    case 'memberChange':
      return MemberListResponse.encode(result.response);
    case 'memberAdd':
      return MemberAddResponse.encode(result.response);
    case 'alarm':
      return AlarmResponse.encode(result.response);
    case 'leaseGrant':
    case 'leaseKeepAlive':
    case 'leaseTimeToLive':
    case 'leaseList':
      return ResponseHeader.encode(result.response.header ?? {});
    case 'leaseRevoke':
      throw new CommandError(EXIT.badFeature, 'marshal unsupported for the answer to a revocation');
    default:
      throw new CommandError(EXIT.badFeature, 'protobuf not supported as output format');
  }
}
