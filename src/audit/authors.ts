import { BASE64, keyText } from './changes.js';

/** Who has sent a write. */
export interface Author {
  readonly client: string;
  readonly certificate?: string;
  readonly user?: string;
}

/** A version of a key. */
export interface SoughtVersion {
  readonly revision: number;
  readonly deleted: boolean;
  readonly lease?: bigint;
}

interface Change {
  readonly put?: unknown;
  readonly delete?: unknown;
  readonly rangeEnd?: unknown;
  readonly conditional?: unknown;
}

/** Only in lines about keys: the answers to some other requests have no revision, and are logged with 0. */
const REVISION = /"revision":(\d+),"changes":/;

/**
 * Finds the authors of a key's versions in lines of audit logs, given in any order.
 *
 * A request that changes nothing is logged with the revision of the last write, so a line must also name the key. That
 * leaves the deletion of a key that was just deleted, whose line looks like the real one: the earliest of them counts.
 * The end of a lease has no such line at all, so the deletion of a key with a lease gets no author.
 */
export class AuthorSearch {
  readonly #key: Buffer;
  readonly #keyText: string;
  readonly #versions: ReadonlyMap<number, SoughtVersion>;
  readonly #found = new Map<number, { readonly time: string; readonly author: Author }>();

  /** `versions`: the newest first. */
  constructor(key: Buffer, versions: readonly SoughtVersion[]) {
    this.#key = key;
    this.#keyText = keyText(key);
    const sought = versions.filter(({ deleted }, at) => !deleted || !versions[at + 1]?.lease);
    this.#versions = new Map(sought.map((version) => [version.revision, version]));
  }

  /** The authors found so far, by revision. */
  get authors(): Map<number, Author> {
    return new Map(Array.from(this.#found, ([revision, { author }]) => [revision, author]));
  }

  /** Looks at a line, and returns its revision if it is about keys. Damaged lines are skipped. */
  take(line: string): number | undefined {
    // Nearly all lines are about other revisions, and need not be parsed.
    const digits = REVISION.exec(line)?.[1];
    if (digits === undefined) return undefined;
    const version = this.#versions.get(Number(digits));
    if (version !== undefined) this.#examine(parseLine(line), version);
    return Number(digits);
  }

  #examine(line: Record<string, unknown>, { revision, deleted }: SoughtVersion): void {
    const { changes, client, certificate, user } = line;
    if (line.revision !== revision || !Array.isArray(changes)) return;
    const isCause = (change: Change | null): boolean => {
      if (change === null || change.conditional === true) return false;
      return deleted ? this.#isDeletedBy(change) : change.put === this.#keyText;
    };
    if (!changes.some(isCause)) return;
    const time = String(line.ts);
    const known = this.#found.get(revision);
    // A put has two lines only if a restored store has used its revision again.
    if (known !== undefined && (deleted ? known.time <= time : known.time > time)) return;
    const author = {
      client: String(client ?? ''),
      ...(typeof certificate === 'string' && { certificate }),
      ...(typeof user === 'string' && { user }),
    };
    this.#found.set(revision, { time, author });
  }

  #isDeletedBy({ delete: start, rangeEnd }: Change): boolean {
    if (typeof start !== 'string') return false;
    if (typeof rangeEnd !== 'string') return start === this.#keyText;
    const isBeforeEnd = rangeEnd === '\0' || this.#key.compare(keyOf(rangeEnd)) < 0;
    return isBeforeEnd && this.#key.compare(keyOf(start)) >= 0;
  }
}

function parseLine(line: string): Record<string, unknown> {
  try {
    return { ...JSON.parse(line) };
  } catch {
    return {};
  }
}

/** The reverse of {@link keyText}. */
function keyOf(text: string): Buffer {
  return text.startsWith(BASE64)
    ? Buffer.from(text.slice(BASE64.length), 'base64')
    : Buffer.from(text);
}
