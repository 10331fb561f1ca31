import { textOfBytes } from '../../../base/byte-text.js';
import type { TxnResponse } from '../../../proto/generated/etcdserverpb.js';
import { AlarmType } from '../../../proto/generated/etcdserverpb.js';
import { Event_EventType, type KeyValue } from '../../../proto/generated/mvccpb.js';
import type { WritePiece } from './pieces.js';
import type { Result } from './result.js';
import { formatLeaseId, hashRows, memberRows, statusRows } from './rows.js';

const NEWLINE = Buffer.from('\n');

/** `\x61\x62` for `ab`. */
function hexEscaped(bytes: Buffer): Buffer {
  const digits = '0123456789abcdef';
  const escaped = Buffer.alloc(4 * bytes.length, '\\x00');
  bytes.forEach((byte, at) => {
    escaped[4 * at + 2] = digits.charCodeAt(byte >> 4);
    escaped[4 * at + 3] = digits.charCodeAt(byte & 15);
  });
  return escaped;
}

/** Writes lines; keys and values are bytes and need not be text. */
class Lines {
  readonly verbatim: WritePiece;
  readonly #hex: boolean;

  constructor(hex: boolean, write: WritePiece) {
    this.#hex = hex;
    this.verbatim = write;
  }

  text(line: string): void {
    this.verbatim(`${line}\n`);
  }

  bytes(bytes: Buffer): void {
    this.verbatim(this.#hex ? hexEscaped(bytes) : bytes);
    this.verbatim(NEWLINE);
  }

  keyValue(pair: KeyValue): void {
    this.bytes(pair.key);
    this.bytes(pair.value);
  }
}

const paddedId = (id = 0n): string => id.toString(16).padStart(16, ' ');

/** `--write-out=simple`: output for people. */
export function writeSimple(result: Result, hex: boolean, output: WritePiece): void {
  write(result, new Lines(hex, output));
}

function write(result: Result, lines: Lines): void {
  switch (result.kind) {
    case 'plain':
      lines.verbatim(result.text);
      return;
    case 'get':
      for (const pair of result.response.kvs) {
        if (!result.valueOnly) lines.bytes(pair.key);
        lines.bytes(pair.value);
      }
      return;
    case 'put':
      lines.text('OK');
      if (result.response.prevKv !== undefined) lines.keyValue(result.response.prevKv);
      return;
    case 'del':
      lines.text(String(result.response.deleted));
      for (const pair of result.response.prevKvs) lines.keyValue(pair);
      return;
    case 'txn':
      writeTxn(result.response, lines);
      return;
    case 'watch':
      for (const event of result.response.events) {
        lines.text(event.type === Event_EventType.DELETE ? 'DELETE' : 'PUT');
        if (event.prevKv !== undefined) lines.keyValue(event.prevKv);
        if (event.kv !== undefined) lines.keyValue(event.kv);
      }
      return;
    case 'memberList':
      for (const row of memberRows(result.response).rows) lines.text(row.join(', '));
      return;
    case 'memberAdd': {
      const { member, header } = result.response;
      const role = member?.isLearner ? ' as learner ' : ' ';
      const cluster = paddedId(header?.clusterId);
      lines.text(`Member ${paddedId(member?.id)} added${role}to cluster ${cluster}`);
      return;
    }
    case 'memberChange': {
      const cluster = paddedId(result.response.header?.clusterId);
      lines.text(`Member ${paddedId(result.id)} ${result.change} cluster ${cluster}`);
      return;
    }
    case 'alarm':
      for (const { memberId, alarm } of result.response.alarms) {
        const name = Object.entries(AlarmType).find(([, value]) => value === alarm)?.[0] ?? alarm;
        lines.text(`memberID:${memberId} alarm:${name}`);
      }
      return;
    case 'endpointHealth':
      for (const { endpoint, took, error } of result.endpoints) {
        if (error !== '') continue; // the command has already reported it on stderr
        lines.text(`${endpoint} is healthy: successfully committed proposal: took = ${took}`);
      }
      return;
    case 'endpointStatus':
      for (const row of statusRows(result.endpoints).rows) lines.text(row.join(', '));
      return;
    case 'endpointHash':
      for (const row of hashRows(result.endpoints).rows) lines.text(row.join(', '));
      return;
    default:
      writeLease(result, lines);
      return;
  }
}

function writeTxn(response: TxnResponse, lines: Lines): void {
  lines.text(response.succeeded ? 'SUCCESS' : 'FAILURE');
  for (const operation of response.responses) {
    lines.text('');
    const { responseRange, responsePut, responseDeleteRange, responseTxn } = operation;
    if (responseRange !== undefined) {
      write({ kind: 'get', response: responseRange, valueOnly: false }, lines);
    } else if (responsePut !== undefined) {
      write({ kind: 'put', response: responsePut }, lines);
    } else if (responseDeleteRange !== undefined) {
      write({ kind: 'del', response: responseDeleteRange }, lines);
    } else if (responseTxn !== undefined) {
      writeTxn(responseTxn, lines);
    }
  }
}

type LeaseResult = Extract<Result, { kind: `lease${string}` }>;

function writeLease(result: LeaseResult, lines: Lines): void {
  switch (result.kind) {
    case 'leaseGrant': {
      const { id, ttl } = result.response;
      lines.text(`lease ${formatLeaseId(id)} granted with TTL(${ttl}s)`);
      return;
    }
    case 'leaseRevoke':
      lines.text(`lease ${formatLeaseId(result.id)} revoked`);
      return;
    case 'leaseKeepAlive': {
      const { id, ttl } = result.response;
      lines.text(`lease ${formatLeaseId(id)} keepalived with TTL(${ttl})`);
      return;
    }
    case 'leaseTimeToLive': {
      const { id, ttl, grantedTtl, keys } = result.response;
      if (grantedTtl === 0 && ttl === -1) {
        lines.text(`lease ${formatLeaseId(id)} already expired`);
        return;
      }
      const times = `granted with TTL(${grantedTtl}s), remaining(${ttl}s)`;
      lines.verbatim(`lease ${formatLeaseId(id)} ${times}`);
      if (result.withKeys) {
        lines.verbatim(', attached keys([');
        for (const [at, key] of keys.entries())
          lines.verbatim(`${at > 0 ? ' ' : ''}${textOfBytes(key)}`);
      }
      lines.text(result.withKeys ? '])' : '');
      return;
    }
    case 'leaseList':
      lines.text(`found ${result.response.leases.length} leases`);
      for (const { id } of result.response.leases) lines.text(formatLeaseId(id));
  }
}
