import { isUtf8 } from 'node:buffer';
import { diffLines } from 'diff';
import { visibleJson } from '../../base/invisible.js';
import { layOutJson, toDocument } from '../../kubernetes/index.js';
import type { KeyVersion } from '../../proto/generated/kvorumpb.js';
import { bytesOfText } from './byte-text.js';
import { needsQuotes, quoteVisibly } from './output/columns.js';
import { formatBytes } from './output/rows.js';

/** Number of unchanged lines that are shown before and after a change. */
const CONTEXT_LINES = 3;
/**
 * Time limit: comparing two long texts without common lines takes time proportional to the square of their
 * length.
 */
const MAX_COMPARE_MS = 2000;
const CONTROL_CHARACTERS = /[^\P{Cc}\t\r\n]/u;

/** The first bytes of a Kubernetes object in protobuf. */
const KUBERNETES_OBJECT = Buffer.from('k8s\0');
/** Identifies a Secret that an API server has stored as JSON. */
const SECRET = '"Secret"';
const NAMES_OF_SECRETS = { showsSecrets: false, showsManagedFields: false };

/**
 * A value as lines of text: formatted JSON, Kubernetes objects as YAML, and other text line by line; undefined
 * if it is not text. The data of Secrets is masked.
 */
function textOf(value: Buffer): string | undefined {
  const isProtobuf = value.indexOf(KUBERNETES_OBJECT) === 0;
  if (isProtobuf || value.includes(SECRET)) {
    const { is, text, isMasked } = toDocument(value, NAMES_OF_SECRETS);
    if (isMasked) return text;
    if (isProtobuf) return is === 'object' ? text : undefined;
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

export function showValue(value: Buffer): string {
  return textOf(value) ?? quoteVisibly(value);
}

/** The difference between a version and the previous one: removed lines with `-`, new ones with `+`. */
export function differenceOf(before: KeyVersion | undefined, version: KeyVersion): string {
  if (version.deleted) return '';
  // The previous version is no longer available, so there is nothing to show.
  const isFirst = before === undefined || before.deleted;
  if (isFirst && version.version !== 1) return '(the previous version is compacted)';
  const newer = textOf(version.value);
  const older = isFirst ? '' : textOf(before.value);
  if (newer === undefined || older === undefined) {
    const sizes = [before?.valueBytes ?? 0, version.valueBytes].map(formatBytes);
    return isFirst ? `(not text, ${sizes[1]})` : `(not text, ${sizes.join(' before, ')} now)`;
  }
  if (newer === older) {
    const isSame = before?.value.equals(version.value) ?? true;
    return isSame ? '(unchanged)' : '(only hidden parts differ)';
  }
  const parts = diffLines(withEnd(older), withEnd(newer), { timeout: MAX_COMPARE_MS });
  if (parts === undefined) return '(too many differences to show all)';
  return parts
    .flatMap(({ value, added, removed }, index) => {
      const lines = value.slice(0, -1).split('\n');
      if (added || removed) return lines.map((line) => `${added ? '+' : '-'} ${line}`);
      return contextLines(lines, index === 0, index === parts.length - 1).map(
        (line) => `  ${line}`,
      );
    })
    .join('\n');
}

const withEnd = (text: string): string => (text === '' || text.endsWith('\n') ? text : `${text}\n`);

/** Of a group of unchanged lines, those next to a change: after the previous one, and before the next one. */
function contextLines(
  lines: readonly string[],
  isFirst: boolean,
  isLast: boolean,
): readonly string[] {
  const before = isFirst ? 0 : CONTEXT_LINES;
  const after = isLast ? 0 : CONTEXT_LINES;
  if (lines.length <= before + after) return lines;
  const gap = isFirst || isLast ? [] : ['…'];
  return [...lines.slice(0, before), ...gap, ...lines.slice(lines.length - after)];
}
