/** Finds members that disagree about a setting that should be equal. */
import type { Member } from '../membership/index.js';
import type { SharedSettings } from '../peer/index.js';
import type { KvorumServer } from '../server/index.js';
import { anyOf, type Found } from './catalog.js';
import { nameOf } from './quorum.js';
import { ASK_AGAIN_MS } from './releases.js';

export interface MemberSettings {
  readonly name: string;
  readonly settings: SharedSettings;
}

interface Answer {
  /** Undefined from an etcd or an earlier kvorum. */
  readonly settings: SharedSettings | undefined;
  /** The start of the connection during which the member answered. */
  readonly activeSinceMs: number;
  readonly askedMs: number;
}

/**
 * Asks each member when it connects. An answer counts until its member is removed or answers again:
 * that only one member saves the backup matters most while that member is down.
 */
export class Settings {
  readonly #server: KvorumServer;
  readonly #own: SharedSettings;
  readonly #answers = new Map<bigint, Answer>();

  constructor(server: KvorumServer, own: SharedSettings) {
    this.#server = server;
    this.#own = own;
  }

  get found(): Found {
    const { cluster, memberId } = this.#server;
    const members = cluster.members().flatMap((member) => {
      const settings = member.id === memberId ? this.#own : this.#answers.get(member.id)?.settings;
      return settings ? { name: nameOf(member), settings } : [];
    });
    return settingDifferences(members, Object.keys(this.#own));
  }

  async sample(): Promise<void> {
    const { cluster, memberId } = this.#server;
    for (const id of this.#answers.keys()) if (!cluster.member(id)) this.#answers.delete(id);
    // The next sample asks a silent member again.
    await Promise.allSettled(cluster.membersExcept(memberId).map((each) => this.#update(each)));
  }

  async #update({ id, peerUrls }: Member): Promise<void> {
    const { scope, peerStatistics, queries } = this.#server;
    const askedMs = scope.nowMs();
    const activeSinceMs = peerStatistics.get(id)?.activeSinceMs;
    const known = this.#answers.get(id);
    if (activeSinceMs === undefined) return;
    if (known?.activeSinceMs === activeSinceMs && askedMs - known.askedMs < ASK_AGAIN_MS) return;
    const settings = await queries.fact(peerUrls, 'settings');
    this.#answers.set(id, { settings, activeSinceMs, askedMs });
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
