/** Finds members that disagree about a setting that should be equal. */
import type { SharedSettings } from '../peer/index.js';
import type { KvorumServer } from '../server/index.js';
import { anyOf, type Found } from './catalog.js';
import { MemberAnswers } from './member-answers.js';
import { nameOf } from './quorum.js';

export interface MemberSettings {
  readonly name: string;
  readonly settings: SharedSettings;
}

/**
 * An answer counts until its member is removed or answers again:
 * that only one member saves the backup matters most while that member is down.
 */
export class Settings {
  readonly #server: KvorumServer;
  readonly #own: SharedSettings;
  /** An etcd reports no settings. */
  readonly #answers: MemberAnswers<SharedSettings | undefined>;

  constructor(server: KvorumServer, own: SharedSettings) {
    this.#server = server;
    this.#own = own;
    this.#answers = new MemberAnswers(server, (urls) => server.queries.fact(urls, 'settings'));
  }

  get found(): Found {
    const { cluster, memberId } = this.#server;
    const members = cluster.members().flatMap((member) => {
      const settings = member.id === memberId ? this.#own : this.#answers.last(member.id);
      return settings ? { name: nameOf(member), settings } : [];
    });
    return settingDifferences(members, Object.keys(this.#own));
  }

  sample(): Promise<void> {
    return this.#answers.sample();
  }
}

/** Compares these flags among the members for which they have a meaning. */
export function settingDifferences(
  members: readonly MemberSettings[],
  flags: readonly string[],
): Found {
  const differenceOf = (flag: string): string | false => {
    const namesByValue = new Map<string, string[]>();
    for (const { name, settings } of members.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      const value = settings[flag];
      if (value) namesByValue.set(value, [...(namesByValue.get(value) ?? []), name]);
    }
    const texts = [...namesByValue].map(([value, names]) => `${value} on ${names.join(', ')}`);
    return texts.length > 1 && `--${flag} is ${texts.join(' but ')}`;
  };
  const isOfBackup = (flag: string): boolean => flag.startsWith('backup-');
  return {
    backup_differs: anyOf(flags.filter(isOfBackup).map(differenceOf)),
    settings_differ: anyOf(flags.filter((flag) => !isOfBackup(flag)).map(differenceOf)),
  };
}
