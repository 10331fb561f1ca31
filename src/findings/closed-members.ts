import type { Member } from '../membership/index.js';
import type { ClusterQueries, PeerStatistics } from '../peer/index.js';
import type { KvorumServer } from '../server/index.js';
import { type Found, hasClosedData } from './catalog.js';

/** Several times the size of a report with all findings. */
const MAX_ANSWER_BYTES = 65_536;

interface Server {
  readonly memberId: bigint;
  readonly peerStatistics: ReadonlyMap<bigint, Pick<PeerStatistics, 'activeSinceMs'>>;
  readonly cluster: Pick<KvorumServer['cluster'], 'members'>;
  readonly queries: Pick<ClusterQueries, 'exchange'>;
}

/**
 * Finds the members that cannot open their data because their disk is full. Such a member keeps its peer port closed,
 * so that elections, starts and replacements treat it as stopped. So this asks the client URLs of each unreachable
 * member, with the peer certificate. Only the text of findings depends on the answer.
 */
export class ClosedMembers {
  readonly found: Found = {};
  readonly #server: Server;
  #ids: readonly bigint[] = [];

  constructor(server: Server) {
    this.#server = server;
  }

  has(id: bigint): boolean {
    return this.#ids.includes(id) && this.#isUnreachable(id);
  }

  async sample(): Promise<void> {
    const members = this.#server.cluster.members();
    const absent = members.filter(({ id }) => this.#isUnreachable(id));
    const answers = await Promise.all(absent.map((member) => this.#isClosed(member, members)));
    this.#ids = absent.filter((_, at) => answers[at]).map(({ id }) => id);
  }

  #isUnreachable(id: bigint): boolean {
    const { memberId, peerStatistics } = this.#server;
    return id !== memberId && peerStatistics.get(id)?.activeSinceMs === undefined;
  }

  async #isClosed({ id, clientUrls }: Member, members: readonly Member[]): Promise<boolean> {
    // A URL that several members advertise may lead to any of them.
    const shared = members.flatMap((other) => (other.id === id ? [] : other.clientUrls));
    const own = clientUrls.filter((url) => !shared.includes(url));
    const answers = await Promise.all(own.map((url) => this.#ask(url).catch(() => false)));
    return answers.includes(true);
  }

  /** Rejects if there is no answer, or if it is not a report. */
  async #ask(url: string): Promise<boolean> {
    const request = { method: 'GET', path: '/findings', maxAnswerBytes: MAX_ANSWER_BYTES } as const;
    const { body } = await this.#server.queries.exchange(url, request);
    return hasClosedData(JSON.parse(body.toString('utf8')));
  }
}
