import { FlagValueError, parseGoBoolean } from '../base/go/text.js';
import type { Notice } from './errors.js';
import { invalidConfig } from './errors.js';
import { FLAG_NAMES, FLAG_TABLE, type FlagName, type FlagValues, isFlagName } from './flags.js';
import { findLegacyFlag, LEGACY_VALUES, type LegacyFlag } from './legacy-flags.js';

function defaults(): FlagValues {
  const entries = FLAG_NAMES.map((name) => [name, FLAG_TABLE[name].defaultValue]);
  return Object.fromEntries(entries) as FlagValues;
}

/** Collects the values of all flags, and which of them were given. */
export class FlagSet {
  /** Current values; complete after {@link applyLegacyValues}. */
  readonly values: FlagValues = defaults();
  /** Flags that were given, including names of older releases. */
  readonly given = new Set<string>();
  /** The last text of each flag that was given as text. */
  readonly texts = new Map<string, string>();

  /** Whether a flag is boolean and needs no value; undefined if the flag is unknown. */
  lookup(name: string): { isBoolean: boolean } | undefined {
    if (isFlagName(name)) return FLAG_TABLE[name];
    const legacy = findLegacyFlag(name);
    if (legacy === undefined) return undefined;
    if (legacy.kind === 'renamed') return FLAG_TABLE[legacy.target];
    return legacy.kind === 'removed' ? legacy.flag : { isBoolean: true };
  }

  /**
   * Parses `text` as the value of the flag `name`.
   * @throws FlagValueError
   */
  set(name: string, text: string): void {
    if (isFlagName(name)) this.#assign(name, text);
    else checkLegacy(name, text);
    this.texts.set(name, text);
    this.given.add(name);
  }

  /** Sets a value that was read from a file. */
  setValue<Name extends FlagName>(name: Name, value: FlagValues[Name]): void {
    this.values[name] = value;
    this.given.add(name);
  }

  /**
   * Copies values given under old names to the current flags, unless those were given too. Returns the
   * warnings for the log.
   * @throws StartError if a removed way to start was requested, unless the member has started before
   */
  applyLegacyValues(hasData = false): Notice[] {
    const notices: Notice[] = [];
    for (const [name, value] of LEGACY_VALUES) {
      if (this.values[name] !== value) continue;
      this.values[name] = FLAG_TABLE[name].defaultValue;
      const fields = { flag: name, value, use: this.values[name] };
      notices.push({ level: 'warn', message: 'value of an older release is replaced', fields });
    }
    for (const [name, text] of this.texts) {
      const legacy = findLegacyFlag(name);
      if (legacy === undefined || legacy.kind === 'ignored') continue;
      const required = legacy.kind === 'removed' ? legacy.requiredValue : undefined;
      if (required !== undefined && text !== required && !hasData) {
        throw invalidConfig(`--${name} is no longer supported`);
      }
      if (name === 'debug' && parseGoBoolean(text) === true) this.values['log-level'] = 'debug';
      notices.push(deprecation(name, legacy));
      if (legacy.kind === 'renamed' && !this.given.has(legacy.target)) {
        this.#assign(legacy.target, text);
        this.given.add(legacy.target);
      } else if (legacy.kind === 'gate') {
        const gates = this.values['feature-gates'];
        const value = parseGoBoolean(text) === true;
        this.values['feature-gates'] = { [legacy.gate]: value, ...gates };
        this.given.add('feature-gates');
      }
    }
    return notices;
  }

  #assign<Name extends FlagName>(name: Name, text: string): void {
    this.values[name] = FLAG_TABLE[name].parse(text, this.values[name]);
  }
}

function checkLegacy(name: string, text: string): void {
  const legacy = findLegacyFlag(name);
  if (legacy?.kind === 'renamed') parseOnly(legacy.target, text);
  if (legacy?.kind === 'gate' && parseGoBoolean(text) === undefined) {
    throw new FlagValueError('parse error');
  }
  if (legacy?.kind === 'removed') legacy.flag.parse(text, legacy.flag.defaultValue as never);
}

function parseOnly<Name extends FlagName>(name: Name, text: string): void {
  FLAG_TABLE[name].parse(text, FLAG_TABLE[name].defaultValue);
}

function deprecation(name: string, legacy: LegacyFlag): Notice {
  const fields: Record<string, unknown> = { flag: name };
  if (legacy.kind === 'renamed') fields.use = legacy.target;
  if (legacy.kind === 'gate') fields.use = `feature-gates=${legacy.gate}`;
  const message =
    legacy.kind === 'removed' ? 'flag belongs to a removed feature' : 'flag name is deprecated';
  return { level: 'warn', message, fields };
}
