import type { Member } from '../membership/index.js';
import type { KvorumServer } from '../server/index.js';

/** Behind a proxy, a restart may not show as a new connection. */
const ASK_AGAIN_MS = 600_000;

type Server = Pick<KvorumServer, 'cluster' | 'memberId' | 'peerStatistics' | 'scope'>;

interface Answer<Value> {
  readonly value: Value;
  /** The start of the connection during which the member answered. */
  readonly activeSinceMs: number;
  readonly askedMs: number;
}

/**
 * The other members' answers to a question about something that only a restart changes. A member is
 * asked when it connects, since each request costs a TLS handshake.
 */
export class MemberAnswers<Value> {
  readonly #server: Server;
  readonly #ask: (peerUrls: readonly string[]) => Promise<Value>;
  readonly #answers = new Map<bigint, Answer<Value>>();

  constructor(server: Server, ask: (peerUrls: readonly string[]) => Promise<Value>) {
    this.#server = server;
    this.#ask = ask;
  }

  /** The member's last answer, even if it is down or has restarted since. */
  last(id: bigint): Value | undefined {
    return this.#answers.get(id)?.value;
  }

  /** Undefined unless the member has answered during its present connection. */
  current(id: bigint): Value | undefined {
    const answer = this.#answers.get(id);
    return answer?.activeSinceMs === this.#activeSinceMs(id) ? answer?.value : undefined;
  }

  async sample(): Promise<void> {
    const { cluster, memberId } = this.#server;
    for (const id of this.#answers.keys()) if (!cluster.member(id)) this.#answers.delete(id);
    // The next sample asks a silent member again.
    await Promise.allSettled(cluster.membersExcept(memberId).map((each) => this.#update(each)));
  }

  #activeSinceMs(id: bigint): number | undefined {
    return this.#server.peerStatistics.get(id)?.activeSinceMs;
  }

  async #update({ id, peerUrls }: Member): Promise<void> {
    const askedMs = this.#server.scope.nowMs();
    const activeSinceMs = this.#activeSinceMs(id);
    const known = this.#answers.get(id);
    if (activeSinceMs === undefined) return;
    if (known?.activeSinceMs === activeSinceMs && askedMs - known.askedMs < ASK_AGAIN_MS) return;
    this.#answers.set(id, { value: await this.#ask(peerUrls), activeSinceMs, askedMs });
  }
}
