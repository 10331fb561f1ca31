import { KVORUM_VERSION } from '../base/version.js';
import type { Member } from '../membership/index.js';
import type { KvorumServer } from '../server/index.js';
import { anyOf, type Found } from './catalog.js';
import { nameOf } from './quorum.js';

const OWN_RELEASE = `kvorum ${KVORUM_VERSION}`;
/** Behind a proxy, a restart may not show as a new connection. */
export const ASK_AGAIN_MS = 600_000;

interface Answer {
  readonly release: string;
  readonly uiUrls: readonly string[];
  /** The start of the connection during which the member answered. */
  readonly activeSinceMs: number;
  readonly askedMs: number;
}

/**
 * The release that each member runs, and where it serves the web UI. A member is asked when it
 * connects, since each request costs a TLS handshake.
 */
export class Releases {
  readonly #server: KvorumServer;
  readonly #ownUiUrls: readonly string[];
  readonly #answers = new Map<bigint, Answer>();

  constructor(server: KvorumServer, ownUiUrls: readonly string[]) {
    this.#server = server;
    this.#ownUiUrls = ownUiUrls;
  }

  /** Empty unless the member is reachable and has answered. */
  of(id: bigint): string {
    return id === this.#server.memberId ? OWN_RELEASE : (this.#answerOf(id)?.release ?? '');
  }

  /** Empty unless the member is reachable and has answered. */
  uiUrlsOf(id: bigint): readonly string[] {
    return id === this.#server.memberId ? this.#ownUiUrls : (this.#answerOf(id)?.uiUrls ?? []);
  }

  get found(): Found {
    const known = this.#server.cluster.members().filter(({ id }) => this.of(id) !== '');
    const texts = known.map((member) => `${nameOf(member)} runs ${this.of(member.id)}`);
    const differ = known.some(({ id }) => this.of(id) !== OWN_RELEASE);
    return { mixed_versions: differ && anyOf(texts.sort()) };
  }

  async sample(): Promise<void> {
    const { cluster, memberId } = this.#server;
    for (const id of this.#answers.keys()) if (!this.#answerOf(id)) this.#answers.delete(id);
    // The next sample asks a silent member again.
    await Promise.allSettled(cluster.membersExcept(memberId).map((each) => this.#update(each)));
  }

  #answerOf(id: bigint): Answer | undefined {
    const answer = this.#answers.get(id);
    return answer?.activeSinceMs === this.#activeSinceMs(id) ? answer : undefined;
  }

  #activeSinceMs(id: bigint): number | undefined {
    return this.#server.peerStatistics.get(id)?.activeSinceMs;
  }

  async #update({ id, peerUrls }: Member): Promise<void> {
    const askedMs = this.#server.scope.nowMs();
    const activeSinceMs = this.#activeSinceMs(id);
    const known = this.#answerOf(id);
    if (activeSinceMs === undefined || (known && askedMs - known.askedMs < ASK_AGAIN_MS)) return;
    const release = await this.#ask(peerUrls);
    // Only this member's web UI needs them, for its link to the leader.
    const hasUi = this.#ownUiUrls.length > 0;
    const uiUrls = hasUi ? await this.#server.queries.fact(peerUrls, 'uiUrls') : [];
    this.#answers.set(id, { release, uiUrls: uiUrls ?? [], activeSinceMs, askedMs });
  }

  async #ask(urls: readonly string[]): Promise<string> {
    const { queries } = this.#server;
    const version = await queries.fact(urls, 'version');
    if (version !== undefined) return `kvorum ${version}`;
    if ((await queries.fact(urls, 'hasHadLeader')) !== undefined) return 'kvorum 0.1.0 or 0.2.0';
    return `etcd ${(await Promise.any(urls.map((url) => queries.version(url)))).server}`;
  }
}
