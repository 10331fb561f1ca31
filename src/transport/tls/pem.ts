/** One block of a PEM file. */
export interface PemBlock {
  readonly label: string;
  /** Headers (RFC 1421) are found in old encrypted keys. */
  readonly headers: readonly string[];
  readonly der: Buffer;
}

const BEGIN = '-----BEGIN ';
const END = '-----END ';
const DASHES = '-----';

/**
 * The blocks of a PEM file, as Go finds them: the first and the last line of a block are not
 * indented and may end in blanks; between them, blanks and the length of lines do not matter. Other
 * text and damaged blocks are skipped, so a block that is commented out does not count.
 */
export function pemBlocks(file: Buffer): PemBlock[] {
  // This drops the byte order mark of Windows' editors, with which Go would overlook the first block.
  const lines = new TextDecoder().decode(file).split('\n');
  const blocks: PemBlock[] = [];
  let first = -1;
  for (const [index, line] of lines.entries()) {
    if (line.startsWith(BEGIN)) first = index;
    else if (line.startsWith(END) && first >= 0) {
      const label = labelOf(lines[first] ?? '', BEGIN);
      const isPair = label !== undefined && label === labelOf(line, END);
      const block = isPair ? blockOf(label, lines.slice(first + 1, index)) : undefined;
      if (block !== undefined) blocks.push(block);
      first = -1;
    }
  }
  return blocks;
}

function labelOf(line: string, start: string): string | undefined {
  const end = line.lastIndexOf(DASHES);
  const isWhole = end >= start.length && /^[ \t]*\r?$/.test(line.slice(end + DASHES.length));
  return isWhole ? line.slice(start.length, end) : undefined;
}

function blockOf(label: string, lines: readonly string[]): PemBlock | undefined {
  const bodyAt = lines.findIndex((line) => !line.includes(':'));
  if (bodyAt < 0) return undefined;
  const body = lines.slice(bodyAt).join('');
  const base64 = body.replace(/[ \t\r]/g, '');
  // Node's decoder would skip what it does not know.
  if (base64.length % 4 !== 0 || /[^A-Za-z0-9+/]/.test(base64.replace(/==?$/, ''))) {
    return undefined;
  }
  return { label, headers: lines.slice(0, bodyAt), der: Buffer.from(base64, 'base64') };
}

/** The text of a block. Its lines have the usual length, and none is empty, or OpenSSL would ignore the block. */
export function pemText(label: string, der: Buffer): string {
  const lines = der.toString('base64').match(/.{1,64}/g) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ''].join('\n');
}
