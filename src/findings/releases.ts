import { KVORUM_VERSION } from '../base/version.js';
import type { KvorumServer } from '../server/index.js';
import { anyOf, type Found } from './catalog.js';
import { MemberAnswers } from './member-answers.js';
import { nameOf } from './quorum.js';

const OWN_RELEASE = `kvorum ${KVORUM_VERSION}`;

interface Answer {
  readonly release: string;
  readonly uiUrls: readonly string[];
}

/** The release that each member runs, and where it serves the web UI. */
export class Releases {
  readonly #server: KvorumServer;
  readonly #ownUiUrls: readonly string[];
  readonly #answers: MemberAnswers<Answer>;

  constructor(server: KvorumServer, ownUiUrls: readonly string[]) {
    this.#server = server;
    this.#ownUiUrls = ownUiUrls;
    this.#answers = new MemberAnswers(server, (urls) => this.#ask(urls));
  }

  /** Empty unless the member is reachable and has answered. */
  of(id: bigint): string {
    return id === this.#server.memberId ? OWN_RELEASE : (this.#answers.current(id)?.release ?? '');
  }

  /** Empty unless the member is reachable and has answered. */
  uiUrlsOf(id: bigint): readonly string[] {
    return id === this.#server.memberId
      ? this.#ownUiUrls
      : (this.#answers.current(id)?.uiUrls ?? []);
  }

  get found(): Found {
    const known = this.#server.cluster.members().filter(({ id }) => this.of(id) !== '');
    const texts = known.map((member) => `${nameOf(member)} runs ${this.of(member.id)}`);
    const differ = known.some(({ id }) => this.of(id) !== OWN_RELEASE);
    return { mixed_versions: differ && anyOf(texts.sort()) };
  }

  sample(): Promise<void> {
    return this.#answers.sample();
  }

  async #ask(peerUrls: readonly string[]): Promise<Answer> {
    const release = await this.#askRelease(peerUrls);
    // Only this member's web UI needs them, for its link to the leader.
    const hasUi = this.#ownUiUrls.length > 0;
    const uiUrls = hasUi ? await this.#server.queries.fact(peerUrls, 'uiUrls') : [];
    return { release, uiUrls: uiUrls ?? [] };
  }

  async #askRelease(urls: readonly string[]): Promise<string> {
    const { queries } = this.#server;
    const version = await queries.fact(urls, 'version');
    if (version !== undefined) return `kvorum ${version}`;
    return `etcd ${(await Promise.any(urls.map((url) => queries.version(url)))).server}`;
  }
}
