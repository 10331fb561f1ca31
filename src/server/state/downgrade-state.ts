/** Whether the cluster is being downgraded, and to which version. */
export interface DowngradeInfo {
  readonly enabled: boolean;
  /** `3.6.0`; empty if no downgrade is in progress. */
  readonly targetVersion: string;
}

const NONE: DowngradeInfo = { enabled: false, targetVersion: '' };

/** The store of the downgrade: the `cluster` bucket. */
export interface DowngradeRecords {
  /** Writes the key `downgrade`. */
  putDowngrade(value: Buffer): void;
}

/** The key in the `cluster` bucket. */
export const DOWNGRADE_KEY = Buffer.from('downgrade');

/** The cluster's downgrade. This is replicated state: it changes only when log entries are applied. */
export class DowngradeState {
  readonly #records: DowngradeRecords;
  #info: DowngradeInfo = NONE;

  constructor(records: DowngradeRecords) {
    this.#records = records;
  }

  get info(): DowngradeInfo {
    return this.#info;
  }

  /** Restores the persisted state; undefined if there is none. Throws SyntaxError. */
  restore(value: Uint8Array | undefined): void {
    this.#info = value === undefined ? NONE : decodeDowngradeInfo(value);
  }

  /** Applies a DowngradeInfoSet request from the log. */
  set(enabled: boolean, targetVersion: string): void {
    this.#info = enabled ? { enabled, targetVersion } : NONE;
    this.#records.putDowngrade(encodeDowngradeInfo(this.#info));
  }
}

/** JSON in Go's format. Versions contain no characters that need escaping. */
function encodeDowngradeInfo({ enabled, targetVersion }: DowngradeInfo): Buffer {
  return Buffer.from(JSON.stringify({ 'target-version': targetVersion, enabled }));
}

function decodeDowngradeInfo(value: Uint8Array): DowngradeInfo {
  const parsed: unknown = JSON.parse(Buffer.from(value).toString('utf8'));
  if (typeof parsed !== 'object' || parsed === null) throw new SyntaxError('no downgrade info');
  const fields = new Map<string, unknown>(Object.entries(parsed));
  const target = fields.get('target-version');
  return {
    enabled: fields.get('enabled') === true,
    targetVersion: typeof target === 'string' ? target : '',
  };
}
