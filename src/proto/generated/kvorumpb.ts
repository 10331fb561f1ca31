// Generated from proto/ by scripts/generate-proto.mjs. Do not edit.
import { newResponseHeader, readResponseHeaderInto, type ResponseHeader, writeResponseHeader } from './etcdserverpb.js';
import { EMPTY_BYTES, ProtoReader, encodeWith, type Init, type ProtoWriter } from '../wire.js';

export const UsageRequest_Order = {
  BYTES: 0,
  WRITES: 1,
  KEYS: 2,
  OLD_VERSIONS: 3,
} as const;
export type UsageRequest_Order = (typeof UsageRequest_Order)[keyof typeof UsageRequest_Order];

export interface UsageRequest {
  prefix: Buffer;
  delimiter: Buffer;
  limit: number;
  order: UsageRequest_Order;
  descend: boolean;
  serializable: boolean;
}

export function newUsageRequest(): UsageRequest {
  return { prefix: EMPTY_BYTES, delimiter: EMPTY_BYTES, limit: 0, order: 0, descend: false, serializable: false };
}

export function readUsageRequestInto(reader: ProtoReader, message: UsageRequest): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.prefix = reader.bytes();
        break;
      }
      case 18: {
        message.delimiter = reader.bytes();
        break;
      }
      case 24: {
        message.limit = reader.int64Number();
        break;
      }
      case 32: {
        message.order = reader.int32() as UsageRequest_Order;
        break;
      }
      case 40: {
        message.descend = reader.bool();
        break;
      }
      case 48: {
        message.serializable = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeUsageRequest(writer: ProtoWriter, message: Init<UsageRequest>): void {
  if (message.serializable) {
    writer.bool(message.serializable);
    writer.uint32(48);
  }
  if (message.descend) {
    writer.bool(message.descend);
    writer.uint32(40);
  }
  if (message.order !== undefined && message.order !== 0) {
    writer.int32(message.order);
    writer.uint32(32);
  }
  if (message.limit !== undefined && message.limit !== 0) {
    writer.int64Number(message.limit);
    writer.uint32(24);
  }
  if (message.delimiter !== undefined && message.delimiter.length > 0) {
    writer.bytes(message.delimiter);
    writer.uint32(18);
  }
  if (message.prefix !== undefined && message.prefix.length > 0) {
    writer.bytes(message.prefix);
    writer.uint32(10);
  }
}

export const UsageRequest = {
  encode: (message: Init<UsageRequest>): Buffer => encodeWith(writeUsageRequest, message),
  decode(bytes: Uint8Array): UsageRequest {
    const message = newUsageRequest();
    readUsageRequestInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface UsageResponse {
  header: ResponseHeader | undefined;
  prefix: Buffer;
  folders: FolderUsage[];
  total: FolderUsage | undefined;
  rest: FolderUsage | undefined;
  restFolders: number;
  writesWindowMs: number;
  compactRevision: number;
  restricted: boolean;
}

export function newUsageResponse(): UsageResponse {
  return { header: undefined, prefix: EMPTY_BYTES, folders: [], total: undefined, rest: undefined, restFolders: 0, writesWindowMs: 0, compactRevision: 0, restricted: false };
}

export function readUsageResponseInto(reader: ProtoReader, message: UsageResponse): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = message.header ?? newResponseHeader();
        message.header = nested;
        readResponseHeaderInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 18: {
        message.prefix = reader.bytes();
        break;
      }
      case 26: {
        const outerEnd = reader.enter();
        const element = newFolderUsage();
        readFolderUsageInto(reader, element);
        message.folders.push(element);
        reader.leave(outerEnd);
        break;
      }
      case 34: {
        const outerEnd = reader.enter();
        const nested = message.total ?? newFolderUsage();
        message.total = nested;
        readFolderUsageInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 42: {
        const outerEnd = reader.enter();
        const nested = message.rest ?? newFolderUsage();
        message.rest = nested;
        readFolderUsageInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 48: {
        message.restFolders = reader.int64Number();
        break;
      }
      case 56: {
        message.writesWindowMs = reader.int64Number();
        break;
      }
      case 64: {
        message.compactRevision = reader.int64Number();
        break;
      }
      case 72: {
        message.restricted = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeUsageResponse(writer: ProtoWriter, message: Init<UsageResponse>): void {
  if (message.restricted) {
    writer.bool(message.restricted);
    writer.uint32(72);
  }
  if (message.compactRevision !== undefined && message.compactRevision !== 0) {
    writer.int64Number(message.compactRevision);
    writer.uint32(64);
  }
  if (message.writesWindowMs !== undefined && message.writesWindowMs !== 0) {
    writer.int64Number(message.writesWindowMs);
    writer.uint32(56);
  }
  if (message.restFolders !== undefined && message.restFolders !== 0) {
    writer.int64Number(message.restFolders);
    writer.uint32(48);
  }
  if (message.rest !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeFolderUsage(writer, message.rest);
    writer.length(sizeBefore);
    writer.uint32(42);
  }
  if (message.total !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeFolderUsage(writer, message.total);
    writer.length(sizeBefore);
    writer.uint32(34);
  }
  const foldersList = message.folders ?? [];
  for (let i = foldersList.length - 1; i >= 0; i--) {
    const element = foldersList[i];
    if (element === undefined) continue;
    const sizeBefore = writer.sizeBytes;
    writeFolderUsage(writer, element);
    writer.length(sizeBefore);
    writer.uint32(26);
  }
  if (message.prefix !== undefined && message.prefix.length > 0) {
    writer.bytes(message.prefix);
    writer.uint32(18);
  }
  if (message.header !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeResponseHeader(writer, message.header);
    writer.length(sizeBefore);
    writer.uint32(10);
  }
}

export const UsageResponse = {
  encode: (message: Init<UsageResponse>): Buffer => encodeWith(writeUsageResponse, message),
  decode(bytes: Uint8Array): UsageResponse {
    const message = newUsageResponse();
    readUsageResponseInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface FolderUsage {
  name: Buffer;
  isKey: boolean;
  keys: number;
  liveBytes: number;
  oldVersions: number;
  oldBytes: number;
  writes: number;
  newestRevision: number;
}

export function newFolderUsage(): FolderUsage {
  return { name: EMPTY_BYTES, isKey: false, keys: 0, liveBytes: 0, oldVersions: 0, oldBytes: 0, writes: 0, newestRevision: 0 };
}

export function readFolderUsageInto(reader: ProtoReader, message: FolderUsage): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.name = reader.bytes();
        break;
      }
      case 16: {
        message.isKey = reader.bool();
        break;
      }
      case 24: {
        message.keys = reader.int64Number();
        break;
      }
      case 32: {
        message.liveBytes = reader.int64Number();
        break;
      }
      case 40: {
        message.oldVersions = reader.int64Number();
        break;
      }
      case 48: {
        message.oldBytes = reader.int64Number();
        break;
      }
      case 56: {
        message.writes = reader.int64Number();
        break;
      }
      case 64: {
        message.newestRevision = reader.int64Number();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeFolderUsage(writer: ProtoWriter, message: Init<FolderUsage>): void {
  if (message.newestRevision !== undefined && message.newestRevision !== 0) {
    writer.int64Number(message.newestRevision);
    writer.uint32(64);
  }
  if (message.writes !== undefined && message.writes !== 0) {
    writer.int64Number(message.writes);
    writer.uint32(56);
  }
  if (message.oldBytes !== undefined && message.oldBytes !== 0) {
    writer.int64Number(message.oldBytes);
    writer.uint32(48);
  }
  if (message.oldVersions !== undefined && message.oldVersions !== 0) {
    writer.int64Number(message.oldVersions);
    writer.uint32(40);
  }
  if (message.liveBytes !== undefined && message.liveBytes !== 0) {
    writer.int64Number(message.liveBytes);
    writer.uint32(32);
  }
  if (message.keys !== undefined && message.keys !== 0) {
    writer.int64Number(message.keys);
    writer.uint32(24);
  }
  if (message.isKey) {
    writer.bool(message.isKey);
    writer.uint32(16);
  }
  if (message.name !== undefined && message.name.length > 0) {
    writer.bytes(message.name);
    writer.uint32(10);
  }
}

export const FolderUsage = {
  encode: (message: Init<FolderUsage>): Buffer => encodeWith(writeFolderUsage, message),
  decode(bytes: Uint8Array): FolderUsage {
    const message = newFolderUsage();
    readFolderUsageInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface HistoryRequest {
  key: Buffer;
  limit: number;
  beforeRevision: number;
  keysOnly: boolean;
  serializable: boolean;
}

export function newHistoryRequest(): HistoryRequest {
  return { key: EMPTY_BYTES, limit: 0, beforeRevision: 0, keysOnly: false, serializable: false };
}

export function readHistoryRequestInto(reader: ProtoReader, message: HistoryRequest): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.key = reader.bytes();
        break;
      }
      case 16: {
        message.limit = reader.int64Number();
        break;
      }
      case 24: {
        message.beforeRevision = reader.int64Number();
        break;
      }
      case 32: {
        message.keysOnly = reader.bool();
        break;
      }
      case 40: {
        message.serializable = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeHistoryRequest(writer: ProtoWriter, message: Init<HistoryRequest>): void {
  if (message.serializable) {
    writer.bool(message.serializable);
    writer.uint32(40);
  }
  if (message.keysOnly) {
    writer.bool(message.keysOnly);
    writer.uint32(32);
  }
  if (message.beforeRevision !== undefined && message.beforeRevision !== 0) {
    writer.int64Number(message.beforeRevision);
    writer.uint32(24);
  }
  if (message.limit !== undefined && message.limit !== 0) {
    writer.int64Number(message.limit);
    writer.uint32(16);
  }
  if (message.key !== undefined && message.key.length > 0) {
    writer.bytes(message.key);
    writer.uint32(10);
  }
}

export const HistoryRequest = {
  encode: (message: Init<HistoryRequest>): Buffer => encodeWith(writeHistoryRequest, message),
  decode(bytes: Uint8Array): HistoryRequest {
    const message = newHistoryRequest();
    readHistoryRequestInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface HistoryResponse {
  header: ResponseHeader | undefined;
  versions: KeyVersion[];
  more: boolean;
  compactRevision: number;
  complete: boolean;
  missingVersions: number;
  auditLog: string;
}

export function newHistoryResponse(): HistoryResponse {
  return { header: undefined, versions: [], more: false, compactRevision: 0, complete: false, missingVersions: 0, auditLog: '' };
}

export function readHistoryResponseInto(reader: ProtoReader, message: HistoryResponse): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = message.header ?? newResponseHeader();
        message.header = nested;
        readResponseHeaderInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 18: {
        const outerEnd = reader.enter();
        const element = newKeyVersion();
        readKeyVersionInto(reader, element);
        message.versions.push(element);
        reader.leave(outerEnd);
        break;
      }
      case 24: {
        message.more = reader.bool();
        break;
      }
      case 32: {
        message.compactRevision = reader.int64Number();
        break;
      }
      case 40: {
        message.complete = reader.bool();
        break;
      }
      case 48: {
        message.missingVersions = reader.int64Number();
        break;
      }
      case 58: {
        message.auditLog = reader.string();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeHistoryResponse(writer: ProtoWriter, message: Init<HistoryResponse>): void {
  if (message.auditLog !== undefined && message.auditLog !== '') {
    writer.string(message.auditLog);
    writer.uint32(58);
  }
  if (message.missingVersions !== undefined && message.missingVersions !== 0) {
    writer.int64Number(message.missingVersions);
    writer.uint32(48);
  }
  if (message.complete) {
    writer.bool(message.complete);
    writer.uint32(40);
  }
  if (message.compactRevision !== undefined && message.compactRevision !== 0) {
    writer.int64Number(message.compactRevision);
    writer.uint32(32);
  }
  if (message.more) {
    writer.bool(message.more);
    writer.uint32(24);
  }
  const versionsList = message.versions ?? [];
  for (let i = versionsList.length - 1; i >= 0; i--) {
    const element = versionsList[i];
    if (element === undefined) continue;
    const sizeBefore = writer.sizeBytes;
    writeKeyVersion(writer, element);
    writer.length(sizeBefore);
    writer.uint32(18);
  }
  if (message.header !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeResponseHeader(writer, message.header);
    writer.length(sizeBefore);
    writer.uint32(10);
  }
}

export const HistoryResponse = {
  encode: (message: Init<HistoryResponse>): Buffer => encodeWith(writeHistoryResponse, message),
  decode(bytes: Uint8Array): HistoryResponse {
    const message = newHistoryResponse();
    readHistoryResponseInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface KeyVersion {
  revision: number;
  deleted: boolean;
  createRevision: number;
  version: number;
  lease: bigint;
  value: Buffer;
  valueBytes: number;
  sizeBytes: number;
  writtenAfterUnixMs: number;
  writtenByUnixMs: number;
}

export function newKeyVersion(): KeyVersion {
  return { revision: 0, deleted: false, createRevision: 0, version: 0, lease: 0n, value: EMPTY_BYTES, valueBytes: 0, sizeBytes: 0, writtenAfterUnixMs: 0, writtenByUnixMs: 0 };
}

export function readKeyVersionInto(reader: ProtoReader, message: KeyVersion): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 8: {
        message.revision = reader.int64Number();
        break;
      }
      case 16: {
        message.deleted = reader.bool();
        break;
      }
      case 24: {
        message.createRevision = reader.int64Number();
        break;
      }
      case 32: {
        message.version = reader.int64Number();
        break;
      }
      case 40: {
        message.lease = reader.int64();
        break;
      }
      case 50: {
        message.value = reader.bytes();
        break;
      }
      case 56: {
        message.valueBytes = reader.int64Number();
        break;
      }
      case 64: {
        message.sizeBytes = reader.int64Number();
        break;
      }
      case 72: {
        message.writtenAfterUnixMs = reader.int64Number();
        break;
      }
      case 80: {
        message.writtenByUnixMs = reader.int64Number();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeKeyVersion(writer: ProtoWriter, message: Init<KeyVersion>): void {
  if (message.writtenByUnixMs !== undefined && message.writtenByUnixMs !== 0) {
    writer.int64Number(message.writtenByUnixMs);
    writer.uint32(80);
  }
  if (message.writtenAfterUnixMs !== undefined && message.writtenAfterUnixMs !== 0) {
    writer.int64Number(message.writtenAfterUnixMs);
    writer.uint32(72);
  }
  if (message.sizeBytes !== undefined && message.sizeBytes !== 0) {
    writer.int64Number(message.sizeBytes);
    writer.uint32(64);
  }
  if (message.valueBytes !== undefined && message.valueBytes !== 0) {
    writer.int64Number(message.valueBytes);
    writer.uint32(56);
  }
  if (message.value !== undefined && message.value.length > 0) {
    writer.bytes(message.value);
    writer.uint32(50);
  }
  if (message.lease !== undefined && message.lease !== 0n) {
    writer.uint64(message.lease);
    writer.uint32(40);
  }
  if (message.version !== undefined && message.version !== 0) {
    writer.int64Number(message.version);
    writer.uint32(32);
  }
  if (message.createRevision !== undefined && message.createRevision !== 0) {
    writer.int64Number(message.createRevision);
    writer.uint32(24);
  }
  if (message.deleted) {
    writer.bool(message.deleted);
    writer.uint32(16);
  }
  if (message.revision !== undefined && message.revision !== 0) {
    writer.int64Number(message.revision);
    writer.uint32(8);
  }
}

export const KeyVersion = {
  encode: (message: Init<KeyVersion>): Buffer => encodeWith(writeKeyVersion, message),
  decode(bytes: Uint8Array): KeyVersion {
    const message = newKeyVersion();
    readKeyVersionInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface RevisionsRequest {
  key: Buffer;
  rangeEnd: Buffer;
  limit: number;
  afterRevision: number;
  beforeRevision: number;
  serializable: boolean;
}

export function newRevisionsRequest(): RevisionsRequest {
  return { key: EMPTY_BYTES, rangeEnd: EMPTY_BYTES, limit: 0, afterRevision: 0, beforeRevision: 0, serializable: false };
}

export function readRevisionsRequestInto(reader: ProtoReader, message: RevisionsRequest): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.key = reader.bytes();
        break;
      }
      case 18: {
        message.rangeEnd = reader.bytes();
        break;
      }
      case 24: {
        message.limit = reader.int64Number();
        break;
      }
      case 32: {
        message.afterRevision = reader.int64Number();
        break;
      }
      case 40: {
        message.beforeRevision = reader.int64Number();
        break;
      }
      case 48: {
        message.serializable = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeRevisionsRequest(writer: ProtoWriter, message: Init<RevisionsRequest>): void {
  if (message.serializable) {
    writer.bool(message.serializable);
    writer.uint32(48);
  }
  if (message.beforeRevision !== undefined && message.beforeRevision !== 0) {
    writer.int64Number(message.beforeRevision);
    writer.uint32(40);
  }
  if (message.afterRevision !== undefined && message.afterRevision !== 0) {
    writer.int64Number(message.afterRevision);
    writer.uint32(32);
  }
  if (message.limit !== undefined && message.limit !== 0) {
    writer.int64Number(message.limit);
    writer.uint32(24);
  }
  if (message.rangeEnd !== undefined && message.rangeEnd.length > 0) {
    writer.bytes(message.rangeEnd);
    writer.uint32(18);
  }
  if (message.key !== undefined && message.key.length > 0) {
    writer.bytes(message.key);
    writer.uint32(10);
  }
}

export const RevisionsRequest = {
  encode: (message: Init<RevisionsRequest>): Buffer => encodeWith(writeRevisionsRequest, message),
  decode(bytes: Uint8Array): RevisionsRequest {
    const message = newRevisionsRequest();
    readRevisionsRequestInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface RevisionsResponse {
  header: ResponseHeader | undefined;
  revisions: RevisionSummary[];
  more: boolean;
  compactRevision: number;
  repeatsKey: boolean;
}

export function newRevisionsResponse(): RevisionsResponse {
  return { header: undefined, revisions: [], more: false, compactRevision: 0, repeatsKey: false };
}

export function readRevisionsResponseInto(reader: ProtoReader, message: RevisionsResponse): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = message.header ?? newResponseHeader();
        message.header = nested;
        readResponseHeaderInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 18: {
        const outerEnd = reader.enter();
        const element = newRevisionSummary();
        readRevisionSummaryInto(reader, element);
        message.revisions.push(element);
        reader.leave(outerEnd);
        break;
      }
      case 24: {
        message.more = reader.bool();
        break;
      }
      case 32: {
        message.compactRevision = reader.int64Number();
        break;
      }
      case 40: {
        message.repeatsKey = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeRevisionsResponse(writer: ProtoWriter, message: Init<RevisionsResponse>): void {
  if (message.repeatsKey) {
    writer.bool(message.repeatsKey);
    writer.uint32(40);
  }
  if (message.compactRevision !== undefined && message.compactRevision !== 0) {
    writer.int64Number(message.compactRevision);
    writer.uint32(32);
  }
  if (message.more) {
    writer.bool(message.more);
    writer.uint32(24);
  }
  const revisionsList = message.revisions ?? [];
  for (let i = revisionsList.length - 1; i >= 0; i--) {
    const element = revisionsList[i];
    if (element === undefined) continue;
    const sizeBefore = writer.sizeBytes;
    writeRevisionSummary(writer, element);
    writer.length(sizeBefore);
    writer.uint32(18);
  }
  if (message.header !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeResponseHeader(writer, message.header);
    writer.length(sizeBefore);
    writer.uint32(10);
  }
}

export const RevisionsResponse = {
  encode: (message: Init<RevisionsResponse>): Buffer => encodeWith(writeRevisionsResponse, message),
  decode(bytes: Uint8Array): RevisionsResponse {
    const message = newRevisionsResponse();
    readRevisionsResponseInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface RevisionSummary {
  revision: number;
  puts: number;
  deletions: number;
  firstKey: Buffer;
  writtenAfterUnixMs: number;
  writtenByUnixMs: number;
}

export function newRevisionSummary(): RevisionSummary {
  return { revision: 0, puts: 0, deletions: 0, firstKey: EMPTY_BYTES, writtenAfterUnixMs: 0, writtenByUnixMs: 0 };
}

export function readRevisionSummaryInto(reader: ProtoReader, message: RevisionSummary): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 8: {
        message.revision = reader.int64Number();
        break;
      }
      case 16: {
        message.puts = reader.int64Number();
        break;
      }
      case 24: {
        message.deletions = reader.int64Number();
        break;
      }
      case 34: {
        message.firstKey = reader.bytes();
        break;
      }
      case 40: {
        message.writtenAfterUnixMs = reader.int64Number();
        break;
      }
      case 48: {
        message.writtenByUnixMs = reader.int64Number();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeRevisionSummary(writer: ProtoWriter, message: Init<RevisionSummary>): void {
  if (message.writtenByUnixMs !== undefined && message.writtenByUnixMs !== 0) {
    writer.int64Number(message.writtenByUnixMs);
    writer.uint32(48);
  }
  if (message.writtenAfterUnixMs !== undefined && message.writtenAfterUnixMs !== 0) {
    writer.int64Number(message.writtenAfterUnixMs);
    writer.uint32(40);
  }
  if (message.firstKey !== undefined && message.firstKey.length > 0) {
    writer.bytes(message.firstKey);
    writer.uint32(34);
  }
  if (message.deletions !== undefined && message.deletions !== 0) {
    writer.int64Number(message.deletions);
    writer.uint32(24);
  }
  if (message.puts !== undefined && message.puts !== 0) {
    writer.int64Number(message.puts);
    writer.uint32(16);
  }
  if (message.revision !== undefined && message.revision !== 0) {
    writer.int64Number(message.revision);
    writer.uint32(8);
  }
}

export const RevisionSummary = {
  encode: (message: Init<RevisionSummary>): Buffer => encodeWith(writeRevisionSummary, message),
  decode(bytes: Uint8Array): RevisionSummary {
    const message = newRevisionSummary();
    readRevisionSummaryInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface RevisionAtRequest {
  unixMs: number;
}

export function newRevisionAtRequest(): RevisionAtRequest {
  return { unixMs: 0 };
}

export function readRevisionAtRequestInto(reader: ProtoReader, message: RevisionAtRequest): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 8: {
        message.unixMs = reader.int64Number();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeRevisionAtRequest(writer: ProtoWriter, message: Init<RevisionAtRequest>): void {
  if (message.unixMs !== undefined && message.unixMs !== 0) {
    writer.int64Number(message.unixMs);
    writer.uint32(8);
  }
}

export const RevisionAtRequest = {
  encode: (message: Init<RevisionAtRequest>): Buffer => encodeWith(writeRevisionAtRequest, message),
  decode(bytes: Uint8Array): RevisionAtRequest {
    const message = newRevisionAtRequest();
    readRevisionAtRequestInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface RevisionAtResponse {
  header: ResponseHeader | undefined;
  revision: number;
  unixMs: number;
  nextRevision: number;
  nextUnixMs: number;
}

export function newRevisionAtResponse(): RevisionAtResponse {
  return { header: undefined, revision: 0, unixMs: 0, nextRevision: 0, nextUnixMs: 0 };
}

export function readRevisionAtResponseInto(reader: ProtoReader, message: RevisionAtResponse): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = message.header ?? newResponseHeader();
        message.header = nested;
        readResponseHeaderInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 16: {
        message.revision = reader.int64Number();
        break;
      }
      case 24: {
        message.unixMs = reader.int64Number();
        break;
      }
      case 32: {
        message.nextRevision = reader.int64Number();
        break;
      }
      case 40: {
        message.nextUnixMs = reader.int64Number();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeRevisionAtResponse(writer: ProtoWriter, message: Init<RevisionAtResponse>): void {
  if (message.nextUnixMs !== undefined && message.nextUnixMs !== 0) {
    writer.int64Number(message.nextUnixMs);
    writer.uint32(40);
  }
  if (message.nextRevision !== undefined && message.nextRevision !== 0) {
    writer.int64Number(message.nextRevision);
    writer.uint32(32);
  }
  if (message.unixMs !== undefined && message.unixMs !== 0) {
    writer.int64Number(message.unixMs);
    writer.uint32(24);
  }
  if (message.revision !== undefined && message.revision !== 0) {
    writer.int64Number(message.revision);
    writer.uint32(16);
  }
  if (message.header !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeResponseHeader(writer, message.header);
    writer.length(sizeBefore);
    writer.uint32(10);
  }
}

export const RevisionAtResponse = {
  encode: (message: Init<RevisionAtResponse>): Buffer => encodeWith(writeRevisionAtResponse, message),
  decode(bytes: Uint8Array): RevisionAtResponse {
    const message = newRevisionAtResponse();
    readRevisionAtResponseInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface BrowseRequest {
  prefix: Buffer;
  delimiter: Buffer;
  limit: number;
  from: Buffer;
  descend: boolean;
  serializable: boolean;
}

export function newBrowseRequest(): BrowseRequest {
  return { prefix: EMPTY_BYTES, delimiter: EMPTY_BYTES, limit: 0, from: EMPTY_BYTES, descend: false, serializable: false };
}

export function readBrowseRequestInto(reader: ProtoReader, message: BrowseRequest): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.prefix = reader.bytes();
        break;
      }
      case 18: {
        message.delimiter = reader.bytes();
        break;
      }
      case 24: {
        message.limit = reader.int64Number();
        break;
      }
      case 34: {
        message.from = reader.bytes();
        break;
      }
      case 40: {
        message.descend = reader.bool();
        break;
      }
      case 48: {
        message.serializable = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeBrowseRequest(writer: ProtoWriter, message: Init<BrowseRequest>): void {
  if (message.serializable) {
    writer.bool(message.serializable);
    writer.uint32(48);
  }
  if (message.descend) {
    writer.bool(message.descend);
    writer.uint32(40);
  }
  if (message.from !== undefined && message.from.length > 0) {
    writer.bytes(message.from);
    writer.uint32(34);
  }
  if (message.limit !== undefined && message.limit !== 0) {
    writer.int64Number(message.limit);
    writer.uint32(24);
  }
  if (message.delimiter !== undefined && message.delimiter.length > 0) {
    writer.bytes(message.delimiter);
    writer.uint32(18);
  }
  if (message.prefix !== undefined && message.prefix.length > 0) {
    writer.bytes(message.prefix);
    writer.uint32(10);
  }
}

export const BrowseRequest = {
  encode: (message: Init<BrowseRequest>): Buffer => encodeWith(writeBrowseRequest, message),
  decode(bytes: Uint8Array): BrowseRequest {
    const message = newBrowseRequest();
    readBrowseRequestInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface BrowseResponse {
  header: ResponseHeader | undefined;
  prefix: Buffer;
  entries: BrowseEntry[];
  next: Buffer;
  keys: number;
  restricted: boolean;
}

export function newBrowseResponse(): BrowseResponse {
  return { header: undefined, prefix: EMPTY_BYTES, entries: [], next: EMPTY_BYTES, keys: 0, restricted: false };
}

export function readBrowseResponseInto(reader: ProtoReader, message: BrowseResponse): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = message.header ?? newResponseHeader();
        message.header = nested;
        readResponseHeaderInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 18: {
        message.prefix = reader.bytes();
        break;
      }
      case 26: {
        const outerEnd = reader.enter();
        const element = newBrowseEntry();
        readBrowseEntryInto(reader, element);
        message.entries.push(element);
        reader.leave(outerEnd);
        break;
      }
      case 34: {
        message.next = reader.bytes();
        break;
      }
      case 40: {
        message.keys = reader.int64Number();
        break;
      }
      case 48: {
        message.restricted = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeBrowseResponse(writer: ProtoWriter, message: Init<BrowseResponse>): void {
  if (message.restricted) {
    writer.bool(message.restricted);
    writer.uint32(48);
  }
  if (message.keys !== undefined && message.keys !== 0) {
    writer.int64Number(message.keys);
    writer.uint32(40);
  }
  if (message.next !== undefined && message.next.length > 0) {
    writer.bytes(message.next);
    writer.uint32(34);
  }
  const entriesList = message.entries ?? [];
  for (let i = entriesList.length - 1; i >= 0; i--) {
    const element = entriesList[i];
    if (element === undefined) continue;
    const sizeBefore = writer.sizeBytes;
    writeBrowseEntry(writer, element);
    writer.length(sizeBefore);
    writer.uint32(26);
  }
  if (message.prefix !== undefined && message.prefix.length > 0) {
    writer.bytes(message.prefix);
    writer.uint32(18);
  }
  if (message.header !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeResponseHeader(writer, message.header);
    writer.length(sizeBefore);
    writer.uint32(10);
  }
}

export const BrowseResponse = {
  encode: (message: Init<BrowseResponse>): Buffer => encodeWith(writeBrowseResponse, message),
  decode(bytes: Uint8Array): BrowseResponse {
    const message = newBrowseResponse();
    readBrowseResponseInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface BrowseEntry {
  folder: Buffer;
  keys: number;
  key: KeySummary | undefined;
}

export function newBrowseEntry(): BrowseEntry {
  return { folder: EMPTY_BYTES, keys: 0, key: undefined };
}

export function readBrowseEntryInto(reader: ProtoReader, message: BrowseEntry): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.folder = reader.bytes();
        break;
      }
      case 16: {
        message.keys = reader.int64Number();
        break;
      }
      case 26: {
        const outerEnd = reader.enter();
        const nested = message.key ?? newKeySummary();
        message.key = nested;
        readKeySummaryInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeBrowseEntry(writer: ProtoWriter, message: Init<BrowseEntry>): void {
  if (message.key !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeKeySummary(writer, message.key);
    writer.length(sizeBefore);
    writer.uint32(26);
  }
  if (message.keys !== undefined && message.keys !== 0) {
    writer.int64Number(message.keys);
    writer.uint32(16);
  }
  if (message.folder !== undefined && message.folder.length > 0) {
    writer.bytes(message.folder);
    writer.uint32(10);
  }
}

export const BrowseEntry = {
  encode: (message: Init<BrowseEntry>): Buffer => encodeWith(writeBrowseEntry, message),
  decode(bytes: Uint8Array): BrowseEntry {
    const message = newBrowseEntry();
    readBrowseEntryInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface KeySummary {
  key: Buffer;
  createRevision: number;
  modRevision: number;
  version: number;
  lease: bigint;
  sizeBytes: number;
  valueBytes: number;
}

export function newKeySummary(): KeySummary {
  return { key: EMPTY_BYTES, createRevision: 0, modRevision: 0, version: 0, lease: 0n, sizeBytes: 0, valueBytes: 0 };
}

export function readKeySummaryInto(reader: ProtoReader, message: KeySummary): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.key = reader.bytes();
        break;
      }
      case 16: {
        message.createRevision = reader.int64Number();
        break;
      }
      case 24: {
        message.modRevision = reader.int64Number();
        break;
      }
      case 32: {
        message.version = reader.int64Number();
        break;
      }
      case 40: {
        message.lease = reader.int64();
        break;
      }
      case 48: {
        message.sizeBytes = reader.int64Number();
        break;
      }
      case 56: {
        message.valueBytes = reader.int64Number();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeKeySummary(writer: ProtoWriter, message: Init<KeySummary>): void {
  if (message.valueBytes !== undefined && message.valueBytes !== 0) {
    writer.int64Number(message.valueBytes);
    writer.uint32(56);
  }
  if (message.sizeBytes !== undefined && message.sizeBytes !== 0) {
    writer.int64Number(message.sizeBytes);
    writer.uint32(48);
  }
  if (message.lease !== undefined && message.lease !== 0n) {
    writer.uint64(message.lease);
    writer.uint32(40);
  }
  if (message.version !== undefined && message.version !== 0) {
    writer.int64Number(message.version);
    writer.uint32(32);
  }
  if (message.modRevision !== undefined && message.modRevision !== 0) {
    writer.int64Number(message.modRevision);
    writer.uint32(24);
  }
  if (message.createRevision !== undefined && message.createRevision !== 0) {
    writer.int64Number(message.createRevision);
    writer.uint32(16);
  }
  if (message.key !== undefined && message.key.length > 0) {
    writer.bytes(message.key);
    writer.uint32(10);
  }
}

export const KeySummary = {
  encode: (message: Init<KeySummary>): Buffer => encodeWith(writeKeySummary, message),
  decode(bytes: Uint8Array): KeySummary {
    const message = newKeySummary();
    readKeySummaryInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface SearchRequest {
  prefix: Buffer;
  text: Buffer;
  ignoreCase: boolean;
  limit: number;
  from: Buffer;
  serializable: boolean;
}

export function newSearchRequest(): SearchRequest {
  return { prefix: EMPTY_BYTES, text: EMPTY_BYTES, ignoreCase: false, limit: 0, from: EMPTY_BYTES, serializable: false };
}

export function readSearchRequestInto(reader: ProtoReader, message: SearchRequest): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.prefix = reader.bytes();
        break;
      }
      case 18: {
        message.text = reader.bytes();
        break;
      }
      case 24: {
        message.ignoreCase = reader.bool();
        break;
      }
      case 32: {
        message.limit = reader.int64Number();
        break;
      }
      case 42: {
        message.from = reader.bytes();
        break;
      }
      case 48: {
        message.serializable = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeSearchRequest(writer: ProtoWriter, message: Init<SearchRequest>): void {
  if (message.serializable) {
    writer.bool(message.serializable);
    writer.uint32(48);
  }
  if (message.from !== undefined && message.from.length > 0) {
    writer.bytes(message.from);
    writer.uint32(42);
  }
  if (message.limit !== undefined && message.limit !== 0) {
    writer.int64Number(message.limit);
    writer.uint32(32);
  }
  if (message.ignoreCase) {
    writer.bool(message.ignoreCase);
    writer.uint32(24);
  }
  if (message.text !== undefined && message.text.length > 0) {
    writer.bytes(message.text);
    writer.uint32(18);
  }
  if (message.prefix !== undefined && message.prefix.length > 0) {
    writer.bytes(message.prefix);
    writer.uint32(10);
  }
}

export const SearchRequest = {
  encode: (message: Init<SearchRequest>): Buffer => encodeWith(writeSearchRequest, message),
  decode(bytes: Uint8Array): SearchRequest {
    const message = newSearchRequest();
    readSearchRequestInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface SearchResponse {
  header: ResponseHeader | undefined;
  keys: KeySummary[];
  next: Buffer;
  examined: number;
  restricted: boolean;
}

export function newSearchResponse(): SearchResponse {
  return { header: undefined, keys: [], next: EMPTY_BYTES, examined: 0, restricted: false };
}

export function readSearchResponseInto(reader: ProtoReader, message: SearchResponse): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        const outerEnd = reader.enter();
        const nested = message.header ?? newResponseHeader();
        message.header = nested;
        readResponseHeaderInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 18: {
        const outerEnd = reader.enter();
        const element = newKeySummary();
        readKeySummaryInto(reader, element);
        message.keys.push(element);
        reader.leave(outerEnd);
        break;
      }
      case 26: {
        message.next = reader.bytes();
        break;
      }
      case 32: {
        message.examined = reader.int64Number();
        break;
      }
      case 40: {
        message.restricted = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeSearchResponse(writer: ProtoWriter, message: Init<SearchResponse>): void {
  if (message.restricted) {
    writer.bool(message.restricted);
    writer.uint32(40);
  }
  if (message.examined !== undefined && message.examined !== 0) {
    writer.int64Number(message.examined);
    writer.uint32(32);
  }
  if (message.next !== undefined && message.next.length > 0) {
    writer.bytes(message.next);
    writer.uint32(26);
  }
  const keysList = message.keys ?? [];
  for (let i = keysList.length - 1; i >= 0; i--) {
    const element = keysList[i];
    if (element === undefined) continue;
    const sizeBefore = writer.sizeBytes;
    writeKeySummary(writer, element);
    writer.length(sizeBefore);
    writer.uint32(18);
  }
  if (message.header !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeResponseHeader(writer, message.header);
    writer.length(sizeBefore);
    writer.uint32(10);
  }
}

export const SearchResponse = {
  encode: (message: Init<SearchResponse>): Buffer => encodeWith(writeSearchResponse, message),
  decode(bytes: Uint8Array): SearchResponse {
    const message = newSearchResponse();
    readSearchResponseInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface FindingsRequest {
}

export function newFindingsRequest(): FindingsRequest {
  return {  };
}

export function readFindingsRequestInto(reader: ProtoReader, _message: FindingsRequest): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    reader.skip(tag);
  }
}

export function writeFindingsRequest(_writer: ProtoWriter, _message: Init<FindingsRequest>): void {}

export const FindingsRequest = {
  encode: (message: Init<FindingsRequest>): Buffer => encodeWith(writeFindingsRequest, message),
  decode(bytes: Uint8Array): FindingsRequest {
    const message = newFindingsRequest();
    readFindingsRequestInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface Finding {
  name: string;
  severity: string;
  summary: string;
  detail: string;
  advice: string;
}

export function newFinding(): Finding {
  return { name: '', severity: '', summary: '', detail: '', advice: '' };
}

export function readFindingInto(reader: ProtoReader, message: Finding): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.name = reader.string();
        break;
      }
      case 18: {
        message.severity = reader.string();
        break;
      }
      case 26: {
        message.summary = reader.string();
        break;
      }
      case 34: {
        message.detail = reader.string();
        break;
      }
      case 42: {
        message.advice = reader.string();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeFinding(writer: ProtoWriter, message: Init<Finding>): void {
  if (message.advice !== undefined && message.advice !== '') {
    writer.string(message.advice);
    writer.uint32(42);
  }
  if (message.detail !== undefined && message.detail !== '') {
    writer.string(message.detail);
    writer.uint32(34);
  }
  if (message.summary !== undefined && message.summary !== '') {
    writer.string(message.summary);
    writer.uint32(26);
  }
  if (message.severity !== undefined && message.severity !== '') {
    writer.string(message.severity);
    writer.uint32(18);
  }
  if (message.name !== undefined && message.name !== '') {
    writer.string(message.name);
    writer.uint32(10);
  }
}

export const Finding = {
  encode: (message: Init<Finding>): Buffer => encodeWith(writeFinding, message),
  decode(bytes: Uint8Array): Finding {
    const message = newFinding();
    readFindingInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface SeenMember {
  id: bigint;
  reached: boolean;
  release: string;
  name: string;
}

export function newSeenMember(): SeenMember {
  return { id: 0n, reached: false, release: '', name: '' };
}

export function readSeenMemberInto(reader: ProtoReader, message: SeenMember): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 8: {
        message.id = reader.uint64();
        break;
      }
      case 16: {
        message.reached = reader.bool();
        break;
      }
      case 26: {
        message.release = reader.string();
        break;
      }
      case 34: {
        message.name = reader.string();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeSeenMember(writer: ProtoWriter, message: Init<SeenMember>): void {
  if (message.name !== undefined && message.name !== '') {
    writer.string(message.name);
    writer.uint32(34);
  }
  if (message.release !== undefined && message.release !== '') {
    writer.string(message.release);
    writer.uint32(26);
  }
  if (message.reached) {
    writer.bool(message.reached);
    writer.uint32(16);
  }
  if (message.id !== undefined && message.id !== 0n) {
    writer.uint64(message.id);
    writer.uint32(8);
  }
}

export const SeenMember = {
  encode: (message: Init<SeenMember>): Buffer => encodeWith(writeSeenMember, message),
  decode(bytes: Uint8Array): SeenMember {
    const message = newSeenMember();
    readSeenMemberInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface ListedMember {
  id: string;
  name: string;
  clientUrls: string[];
  isLearner: boolean;
  hasOtherHistory: boolean;
}

export function newListedMember(): ListedMember {
  return { id: '', name: '', clientUrls: [], isLearner: false, hasOtherHistory: false };
}

export function readListedMemberInto(reader: ProtoReader, message: ListedMember): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.id = reader.string();
        break;
      }
      case 18: {
        message.name = reader.string();
        break;
      }
      case 26: {
        message.clientUrls.push(reader.string());
        break;
      }
      case 32: {
        message.isLearner = reader.bool();
        break;
      }
      case 40: {
        message.hasOtherHistory = reader.bool();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeListedMember(writer: ProtoWriter, message: Init<ListedMember>): void {
  if (message.hasOtherHistory) {
    writer.bool(message.hasOtherHistory);
    writer.uint32(40);
  }
  if (message.isLearner) {
    writer.bool(message.isLearner);
    writer.uint32(32);
  }
  const clientUrlsList = message.clientUrls ?? [];
  for (let i = clientUrlsList.length - 1; i >= 0; i--) {
    const element = clientUrlsList[i];
    if (element === undefined) continue;
    writer.string(element);
    writer.uint32(26);
  }
  if (message.name !== undefined && message.name !== '') {
    writer.string(message.name);
    writer.uint32(18);
  }
  if (message.id !== undefined && message.id !== '') {
    writer.string(message.id);
    writer.uint32(10);
  }
}

export const ListedMember = {
  encode: (message: Init<ListedMember>): Buffer => encodeWith(writeListedMember, message),
  decode(bytes: Uint8Array): ListedMember {
    const message = newListedMember();
    readListedMemberInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface LogEnd {
  term: number;
  index: number;
  occasion: string;
}

export function newLogEnd(): LogEnd {
  return { term: 0, index: 0, occasion: '' };
}

export function readLogEndInto(reader: ProtoReader, message: LogEnd): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 8: {
        message.term = reader.uint64Number();
        break;
      }
      case 16: {
        message.index = reader.uint64Number();
        break;
      }
      case 26: {
        message.occasion = reader.string();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeLogEnd(writer: ProtoWriter, message: Init<LogEnd>): void {
  if (message.occasion !== undefined && message.occasion !== '') {
    writer.string(message.occasion);
    writer.uint32(26);
  }
  if (message.index !== undefined && message.index !== 0) {
    writer.int64Number(message.index);
    writer.uint32(16);
  }
  if (message.term !== undefined && message.term !== 0) {
    writer.int64Number(message.term);
    writer.uint32(8);
  }
}

export const LogEnd = {
  encode: (message: Init<LogEnd>): Buffer => encodeWith(writeLogEnd, message),
  decode(bytes: Uint8Array): LogEnd {
    const message = newLogEnd();
    readLogEndInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface Position {
  clusterId: string;
  memberId: string;
  leaderId: string;
  members: ListedMember[];
  logEnd: LogEnd | undefined;
}

export function newPosition(): Position {
  return { clusterId: '', memberId: '', leaderId: '', members: [], logEnd: undefined };
}

export function readPositionInto(reader: ProtoReader, message: Position): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.clusterId = reader.string();
        break;
      }
      case 18: {
        message.memberId = reader.string();
        break;
      }
      case 26: {
        message.leaderId = reader.string();
        break;
      }
      case 34: {
        const outerEnd = reader.enter();
        const element = newListedMember();
        readListedMemberInto(reader, element);
        message.members.push(element);
        reader.leave(outerEnd);
        break;
      }
      case 42: {
        const outerEnd = reader.enter();
        const nested = message.logEnd ?? newLogEnd();
        message.logEnd = nested;
        readLogEndInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writePosition(writer: ProtoWriter, message: Init<Position>): void {
  if (message.logEnd !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writeLogEnd(writer, message.logEnd);
    writer.length(sizeBefore);
    writer.uint32(42);
  }
  const membersList = message.members ?? [];
  for (let i = membersList.length - 1; i >= 0; i--) {
    const element = membersList[i];
    if (element === undefined) continue;
    const sizeBefore = writer.sizeBytes;
    writeListedMember(writer, element);
    writer.length(sizeBefore);
    writer.uint32(34);
  }
  if (message.leaderId !== undefined && message.leaderId !== '') {
    writer.string(message.leaderId);
    writer.uint32(26);
  }
  if (message.memberId !== undefined && message.memberId !== '') {
    writer.string(message.memberId);
    writer.uint32(18);
  }
  if (message.clusterId !== undefined && message.clusterId !== '') {
    writer.string(message.clusterId);
    writer.uint32(10);
  }
}

export const Position = {
  encode: (message: Init<Position>): Buffer => encodeWith(writePosition, message),
  decode(bytes: Uint8Array): Position {
    const message = newPosition();
    readPositionInto(new ProtoReader(bytes), message);
    return message;
  },
};

export interface FindingsResponse {
  verdict: string;
  findings: Finding[];
  members: SeenMember[];
  restricted: boolean;
  position: Position | undefined;
  notices: Finding[];
  backup: string;
}

export function newFindingsResponse(): FindingsResponse {
  return { verdict: '', findings: [], members: [], restricted: false, position: undefined, notices: [], backup: '' };
}

export function readFindingsResponseInto(reader: ProtoReader, message: FindingsResponse): void {
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    switch (tag) {
      case 10: {
        message.verdict = reader.string();
        break;
      }
      case 18: {
        const outerEnd = reader.enter();
        const element = newFinding();
        readFindingInto(reader, element);
        message.findings.push(element);
        reader.leave(outerEnd);
        break;
      }
      case 26: {
        const outerEnd = reader.enter();
        const element = newSeenMember();
        readSeenMemberInto(reader, element);
        message.members.push(element);
        reader.leave(outerEnd);
        break;
      }
      case 32: {
        message.restricted = reader.bool();
        break;
      }
      case 42: {
        const outerEnd = reader.enter();
        const nested = message.position ?? newPosition();
        message.position = nested;
        readPositionInto(reader, nested);
        reader.leave(outerEnd);
        break;
      }
      case 50: {
        const outerEnd = reader.enter();
        const element = newFinding();
        readFindingInto(reader, element);
        message.notices.push(element);
        reader.leave(outerEnd);
        break;
      }
      case 58: {
        message.backup = reader.string();
        break;
      }
      default:
        reader.skip(tag);
    }
  }
}

export function writeFindingsResponse(writer: ProtoWriter, message: Init<FindingsResponse>): void {
  if (message.backup !== undefined && message.backup !== '') {
    writer.string(message.backup);
    writer.uint32(58);
  }
  const noticesList = message.notices ?? [];
  for (let i = noticesList.length - 1; i >= 0; i--) {
    const element = noticesList[i];
    if (element === undefined) continue;
    const sizeBefore = writer.sizeBytes;
    writeFinding(writer, element);
    writer.length(sizeBefore);
    writer.uint32(50);
  }
  if (message.position !== undefined) {
    const sizeBefore = writer.sizeBytes;
    writePosition(writer, message.position);
    writer.length(sizeBefore);
    writer.uint32(42);
  }
  if (message.restricted) {
    writer.bool(message.restricted);
    writer.uint32(32);
  }
  const membersList = message.members ?? [];
  for (let i = membersList.length - 1; i >= 0; i--) {
    const element = membersList[i];
    if (element === undefined) continue;
    const sizeBefore = writer.sizeBytes;
    writeSeenMember(writer, element);
    writer.length(sizeBefore);
    writer.uint32(26);
  }
  const findingsList = message.findings ?? [];
  for (let i = findingsList.length - 1; i >= 0; i--) {
    const element = findingsList[i];
    if (element === undefined) continue;
    const sizeBefore = writer.sizeBytes;
    writeFinding(writer, element);
    writer.length(sizeBefore);
    writer.uint32(18);
  }
  if (message.verdict !== undefined && message.verdict !== '') {
    writer.string(message.verdict);
    writer.uint32(10);
  }
}

export const FindingsResponse = {
  encode: (message: Init<FindingsResponse>): Buffer => encodeWith(writeFindingsResponse, message),
  decode(bytes: Uint8Array): FindingsResponse {
    const message = newFindingsResponse();
    readFindingsResponseInto(new ProtoReader(bytes), message);
    return message;
  },
};

export const Inspect = {
  name: 'kvorumpb.Inspect',
  methods: {
    usage: {
      name: 'Usage',
      path: '/kvorumpb.Inspect/Usage',
      request: UsageRequest,
      response: UsageResponse,
      clientStream: false,
      serverStream: false,
    },
    history: {
      name: 'History',
      path: '/kvorumpb.Inspect/History',
      request: HistoryRequest,
      response: HistoryResponse,
      clientStream: false,
      serverStream: false,
    },
    revisions: {
      name: 'Revisions',
      path: '/kvorumpb.Inspect/Revisions',
      request: RevisionsRequest,
      response: RevisionsResponse,
      clientStream: false,
      serverStream: false,
    },
    revisionAt: {
      name: 'RevisionAt',
      path: '/kvorumpb.Inspect/RevisionAt',
      request: RevisionAtRequest,
      response: RevisionAtResponse,
      clientStream: false,
      serverStream: false,
    },
    browse: {
      name: 'Browse',
      path: '/kvorumpb.Inspect/Browse',
      request: BrowseRequest,
      response: BrowseResponse,
      clientStream: false,
      serverStream: false,
    },
    search: {
      name: 'Search',
      path: '/kvorumpb.Inspect/Search',
      request: SearchRequest,
      response: SearchResponse,
      clientStream: false,
      serverStream: false,
    },
    findings: {
      name: 'Findings',
      path: '/kvorumpb.Inspect/Findings',
      request: FindingsRequest,
      response: FindingsResponse,
      clientStream: false,
      serverStream: false,
    },
  },
} as const;
