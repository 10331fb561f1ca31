import { isUtf8 } from 'node:buffer';
import { diffLines } from 'diff';
import { bytesOfText } from '../../base/byte-text.js';
import { visibleJson } from '../../base/invisible.js';
import { isCompressed, layOutJson, toDocument, uncompressed } from '../../kubernetes/index.js';
import type { KeyVersion } from '../../proto/generated/kvorumpb.js';
import { needsQuotes, quoteVisibly } from './output/columns.js';
import { formatBytes } from './output/rows.js';

interface Detail {
  /** Number of unchanged lines that are shown before and after a change. */
  readonly contextLines: number;
  /** Comparing two long texts without common lines takes time proportional to the square of their length. */
  readonly limit: { readonly timeout: number } | { readonly maxEditLength: number };
}
const FULL: Detail = { contextLines: 3, limit: { timeout: 2000 } };
const SHORT: Detail = { contextLines: 1, limit: { maxEditLength: 500 } };
/** A preview shows up to sixty keys. */
const MAX_SHORT_LINES = 12;
const MAX_SHORT_VALUE_LINES = 4;
const MAX_SHORT_COLUMNS = 100;
const CONTROL_CHARACTERS = /[^\P{Cc}\t\r\n]/u;

/** The first bytes of a Kubernetes object in protobuf. */
const KUBERNETES_OBJECT = Buffer.from('k8s\0');
/** The first bytes of one in CBOR. */
const CBOR_OBJECT = Buffer.from('d9d9f7', 'hex');
/** Any object in JSON and any Secret has one of these; JSON may escape letters. */
const SIGNS_OF_OBJECT = ['"kind"', 'Secret', 'apiVersion', '\\u00'];
const NAMES_OF_SECRETS = { showsSecrets: false, showsManagedFields: false };

/**
 * A value as lines of text: formatted JSON, Kubernetes objects as YAML, and other text line by line; undefined
 * if it is not text. Secrets are masked; `key` tells those that cannot be read.
 */
function textOf(value: Buffer, key?: Buffer, previous?: Buffer): string | undefined {
  const isEncoded =
    isCompressed(value) ||
    [KUBERNETES_OBJECT, CBOR_OBJECT].some((start) => value.indexOf(start) === 0);
  if (
    isEncoded ||
    key?.includes('/secrets/') ||
    SIGNS_OF_OBJECT.some((sign) => value.includes(sign))
  ) {
    const options = { ...NAMES_OF_SECRETS, key: key?.toString('latin1'), previous };
    const { is, text, isMasked } = toDocument(value, options);
    if (isMasked || is === 'object') return text;
    if (isEncoded) return undefined;
  }
  if (!isUtf8(value)) return undefined;
  const text = value.toString();
  const json = layOutJson(text);
  if (json !== undefined) return visibleJson(json);
  return CONTROL_CHARACTERS.test(text) ? undefined : visibleLines(text);
}

const FINAL_BREAK = '(ends with a line break)';

/** Quotes the lines of which a part cannot be seen. Tabs before other text are indentation. */
function visibleLines(text: string): string {
  const lines = text.split('\n').map((line) => {
    const isPlain = line !== FINAL_BREAK && !needsQuotes(line.replaceAll('\t', ' '));
    return isPlain ? line : quoteVisibly(bytesOfText(line));
  });
  return lines.join('\n') + (text.endsWith('\n') ? FINAL_BREAK : '');
}

export function showValue(value: Buffer, key?: Buffer): string {
  return textOf(value, key) ?? quoteVisibly(value);
}

/** The difference between a version and the previous one: removed lines with `-`, new ones with `+`. */
export function differenceOf(
  before: KeyVersion | undefined,
  version: KeyVersion,
  key?: Buffer,
): string {
  if (version.deleted) return '';
  // The previous version is no longer available, so there is nothing to show.
  const isFirst = before === undefined || before.deleted;
  if (isFirst && version.version !== 1) return '(the previous version is compacted)';
  const sizes = [before?.valueBytes ?? 0, version.valueBytes] as const;
  return differenceLines(isFirst ? undefined : before.value, version.value, FULL, sizes, key).join(
    '\n',
  );
}

/** The first lines of the difference, cut to the width of a terminal. A missing value is a key that does not exist. */
export function shortDifference(
  older: Buffer | undefined,
  newer: Buffer | undefined,
  key?: Buffer,
): string[] {
  const lines = differenceLines(older, newer, SHORT, [older?.length ?? 0, newer?.length ?? 0], key);
  const count =
    older === undefined || newer === undefined ? MAX_SHORT_VALUE_LINES : MAX_SHORT_LINES;
  const shown = lines.slice(0, count).map((line, at) => {
    const partner = lines[line.startsWith('-') ? at + 1 : at - 1] ?? '';
    return cutLine(line, /^(?:-\+|\+-)$/.test(line.charAt(0) + partner.charAt(0)) ? partner : '');
  });
  return lines.length > count ? [...shown, `(${lines.length - count} more lines)`] : shown;
}

/** Keeps the part of a long line where it begins to differ from `other`. Both begin with a sign and a space. */
function cutLine(line: string, other: string): string {
  let common = 2;
  while (common < line.length && line[common] === other[common]) common++;
  const start = common < MAX_SHORT_COLUMNS * 0.8 ? 2 : common - MAX_SHORT_COLUMNS / 5;
  const end = start + MAX_SHORT_COLUMNS;
  // A cut may split a surrogate pair.
  const part = line.slice(start, end).replace(/\p{Surrogate}/gu, '');
  return `${line.slice(0, 2)}${start > 2 ? '…' : ''}${part}${end < line.length ? '…' : ''}`;
}

function differenceLines(
  before: Buffer | undefined,
  after: Buffer | undefined,
  { contextLines, limit }: Detail,
  sizesBytes: readonly [number, number],
  key: Buffer | undefined,
): string[] {
  const older = before === undefined ? '' : textOf(before, key);
  const newer = after === undefined ? '' : textOf(after, key, before);
  const hasBoth = before !== undefined && after !== undefined;
  if (newer === undefined || older === undefined) {
    const sizes = sizesBytes.map(formatBytes);
    return [
      hasBoth ? `(not text, ${sizes.join(', then ')})` : `(not text, ${sizes[after ? 1 : 0]})`,
    ];
  }
  if (newer === older) {
    if (!hasBoth) return ['(empty)'];
    if (before.equals(after)) return ['(unchanged)'];
    const isSame = Buffer.compare(uncompressed(before), uncompressed(after)) === 0;
    return [isSame ? '(only the compression differs)' : '(only hidden parts differ)'];
  }
  const parts = hasBoth
    ? diffLines(withEnd(older), withEnd(newer), limit)
    : [{ value: withEnd(older + newer), added: older === '', removed: newer === '' }];
  if (parts === undefined) return ['(too many differences to show all)'];
  return parts.flatMap(({ value, added, removed }, index) => {
    const lines = value.slice(0, -1).split('\n');
    if (added || removed) return lines.map((line) => `${added ? '+' : '-'} ${line}`);
    const first = index === 0 ? 0 : contextLines;
    const last = index === parts.length - 1 ? 0 : contextLines;
    return endsOf(lines, first, last).map((line) => `  ${line}`);
  });
}

const withEnd = (text: string): string => (text === '' || text.endsWith('\n') ? text : `${text}\n`);

/** So many of the first and the last lines. */
function endsOf(lines: readonly string[], first: number, last: number): readonly string[] {
  if (lines.length <= first + last) return lines;
  const gap = first > 0 && last > 0 ? ['…'] : [];
  return [...lines.slice(0, first), ...gap, ...lines.slice(lines.length - last)];
}
