/**
 * HTTP requests to other members: those that a member sends before it has any state, and those that are not
 * part of Raft.
 */

import type { Clock } from '../base/clock.js';
import { stringList } from '../base/go/json.js';
import type { NodeId } from '../raft/index.js';
import { PeerRequestError } from './errors.js';
import { headerText, parseId } from './headers.js';
import { integerField, objectFields, parseJson } from './json.js';
import { LINK_PATH, linkTestBody } from './link-test.js';
import { FACT_DECODERS, type FactName, type MemberFacts } from './member-facts.js';
import type { PeerNetwork, PeerRequests } from './network.js';
import { parsePeerUrl } from './peer-url.js';
import { encodeReplacementRequest, type ReplacementRequest } from './replacement-request.js';
import type { Answer } from './request-scope.js';
import { encodeResizeRequest, type ResizeRequest } from './resize-request.js';
import { ASK_BACK, decodeSpaceReport, type SpaceReport } from './space-report.js';
import { questionHeaders, type Standing, type StandingQuestion } from './standing.js';

/** A replacement takes a read and two changes of the membership, each with its own time limit. */
const REPLACEMENT_TIMEOUT_MS = 30_000;

/** A member in the list of another member. */
export interface ListedMember {
  readonly id: NodeId;
  /** Empty until the member has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** The cluster as one member sees it. */
export interface ListedCluster {
  readonly clusterId: bigint;
  readonly members: readonly ListedMember[];
}

/** The versions that a member reports. */
export interface MemberVersions {
  readonly server: string;
  /** `not_decided` until the cluster has agreed on a version. */
  readonly cluster: string;
  /** Undefined before 3.6. */
  readonly storage: string | undefined;
}

/** The hash of a member's data at a revision. */
export interface MemberHash {
  /** CRC-32C, unsigned. */
  readonly hash: number;
  /** -1: never compacted. */
  readonly compactRevision: number;
  /** The member's current revision. */
  readonly currentRevision: number;
}

/** A request to one member. */
export interface MemberRequest {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /**
   * Whether a connection may be reused for several such requests. Then a request may arrive twice, so use it
   * only for requests that can be repeated safely.
   */
  readonly reuseConnection?: boolean;
  /** See `ConnectorRequest`. */
  readonly isBulk?: boolean;
  /** Replaces the default timeout. */
  readonly timeoutMs?: number;
  /** The timeout limits only silence, for a large response that may cross a slow link. */
  readonly lastsWhileMoving?: boolean;
  /** Size limit of the response; default 4 MiB. */
  readonly maxAnswerBytes?: number;
}

export interface ClusterQueriesOptions {
  /** Timeout of a request. */
  readonly timeoutMs: number;
}

export interface ClusterQueriesDependencies {
  readonly clock: Clock;
  readonly network: Pick<PeerNetwork, 'createRequests' | 'addressOf'>;
}

/**
 * Sends requests to one member at a time. The caller chooses the member and decides what a missing response
 * means. All methods reject with PeerRequestError, PeerUrlError, or the system's error.
 */
export class ClusterQueries {
  readonly #timeoutMs: number;
  readonly #requests: PeerRequests;
  readonly #network: ClusterQueriesDependencies['network'];

  constructor(options: ClusterQueriesOptions, dependencies: ClusterQueriesDependencies) {
    this.#timeoutMs = options.timeoutMs;
    this.#requests = dependencies.network.createRequests(dependencies);
    this.#network = dependencies.network;
  }

  /** The members known to the one at `url`, and the id of their cluster. */
  async members(url: string): Promise<ListedCluster> {
    const answer = await this.#get(url, '/members');
    const clusterId = parseId(headerText(answer.headers, 'x-etcd-cluster-id'));
    if (clusterId === undefined) throw new PeerRequestError('failed to parse cluster ID');
    return { clusterId, members: parseMembers(answer.body.toString('utf8')) };
  }

  /** The versions of the member at `url`. */
  async version(url: string): Promise<MemberVersions> {
    const answer = await this.#get(url, '/version');
    const fields = objectFields(parseJson(answer.body.toString('utf8')));
    const server = fields.get('etcdserver');
    const cluster = fields.get('etcdcluster');
    const storage = fields.get('storage');
    if (typeof server !== 'string' || typeof cluster !== 'string') {
      throw new PeerRequestError('the response contains no versions');
    }
    return { server, cluster, storage: typeof storage === 'string' ? storage : undefined };
  }

  /** Whether a downgrade is in progress in the cluster of the member at `url`. */
  async isDowngradeEnabled(url: string): Promise<boolean> {
    return asBoolean(await this.#get(url, '/downgrade/enabled'));
  }

  /**
   * A fact about a member, from the first of its URLs that answers. Undefined if the member does not report it,
   * as an etcd. Rejects if no URL answers.
   */
  fact<Name extends FactName>(
    urls: readonly string[],
    name: Name,
    how: Pick<MemberRequest, 'reuseConnection'> = {},
  ): Promise<MemberFacts[Name] | undefined> {
    const ask = async (url: string): Promise<MemberFacts[Name] | undefined> => {
      const text = await this.#getIfKnown(url, '/kvorum/member', how);
      const json = objectFields(parseJson(text ?? '{}')).get(name);
      return json === undefined ? undefined : FACT_DECODERS[name](json);
    };
    return Promise.any(urls.map(ask)).catch((all: AggregateError) =>
      Promise.reject(all.errors[0] ?? all),
    );
  }

  /** Like {@link fact}. A leader then looks at all disks, and so does any member with `asksBack`. */
  async freeSpace(urls: readonly string[], asksBack = false): Promise<SpaceReport | undefined> {
    const path = `/kvorum/room${asksBack ? ASK_BACK : ''}`;
    const text = await Promise.any(urls.map((url) => this.#getIfKnown(url, path)));
    return text === undefined ? undefined : decodeSpaceReport(text);
  }

  /**
   * Resolves if a large message reaches the member and comes back. A refusal (4xx) by the member or a proxy also
   * resolves, but proves only the outbound direction.
   */
  async testLink(urls: readonly string[]): Promise<{ canStore: boolean }> {
    const body = linkTestBody();
    const ask = async (url: string): Promise<{ canStore: boolean }> => {
      const request = { method: 'POST', path: LINK_PATH, body, reuseConnection: true } as const;
      const answer = await this.exchange(url, request);
      const isRefused = answer.status >= 400 && answer.status < 500;
      return { canStore: isRefused || expectOk(answer).body[0] === 1 };
    };
    return await Promise.any(urls.map(ask));
  }

  /** Like {@link fact}, for one URL. */
  async hasHadLeader(url: string): Promise<boolean | undefined> {
    const text = await this.#getIfKnown(url, '/kvorum/has-had-leader');
    return text === undefined ? undefined : FACT_DECODERS.hasHadLeader(parseJson(text));
  }

  /** Like {@link fact}. This is the only fact that a member without data reports. */
  async standing(url: string, question: StandingQuestion = {}): Promise<Standing | undefined> {
    const text = await this.#getIfKnown(url, '/kvorum/standing', {
      headers: questionHeaders(question),
    });
    return text === undefined ? undefined : FACT_DECODERS.standing(parseJson(text));
  }

  async #getIfKnown(
    url: string,
    path: string,
    how: Pick<MemberRequest, 'headers' | 'reuseConnection'> = {},
  ): Promise<string | undefined> {
    const answer = await this.exchange(url, { method: 'GET', path, ...how });
    return answer.status === 404 ? undefined : expectOk(answer).body.toString('utf8');
  }

  /**
   * Asks the member at `url` to replace this member with a new learner. Returns all members.
   * @throws PeerRequestError (with the reason as body), PeerUrlError, or the system's error
   */
  async replaceMember(url: string, request: ReplacementRequest): Promise<ListedMember[]> {
    const answer = await this.exchange(url, {
      method: 'POST',
      path: '/kvorum/replace-member',
      timeoutMs: REPLACEMENT_TIMEOUT_MS,
      body: encodeReplacementRequest(request),
    });
    if (answer.status === 404) throw new PeerRequestError('it does not know --auto-replace', 404);
    return parseMembers(expectOk(answer).body.toString('utf8'));
  }

  /** @throws PeerRequestError (with the reason as body), PeerUrlError, or the system's error */
  async resize([url = '', ...others]: readonly string[], request: ResizeRequest): Promise<void> {
    try {
      const answer = await this.exchange(url, {
        method: 'POST',
        path: '/kvorum/resize',
        body: encodeResizeRequest(request),
        ...(request.removes && { timeoutMs: REPLACEMENT_TIMEOUT_MS }),
      });
      if (answer.status === 404) throw new PeerRequestError('it does not know --cluster-size', 404);
      expectOk(answer);
    } catch (error) {
      if (others.length === 0) throw error;
      await this.resize(others, request);
    }
  }

  /**
   * The hash of the data of the member at `url` at a revision; 0 means its newest one.
   * @throws PeerRequestError (with status and body if it refused), PeerUrlError, or the system's error
   */
  async hashKv(
    url: string,
    clusterId: bigint,
    revision: number,
    timeoutMs = this.#timeoutMs,
  ): Promise<MemberHash> {
    const headers = {
      'Content-Type': 'application/json',
      'X-Etcd-Cluster-ID': clusterId.toString(16),
    };
    const body = Buffer.from(JSON.stringify(revision === 0 ? {} : { revision }));
    const request = { method: 'GET', path: '/members/hashkv', headers, body, timeoutMs } as const;
    const answer = expectOk(await this.exchange(url, request));
    const fields = objectFields(parseJson(answer.body.toString('utf8')));
    const header = objectFields(fields.get('header') ?? {});
    // Go omits zero values.
    return {
      hash: integerField(fields, 'hash'),
      compactRevision: integerField(fields, 'compact_revision'),
      currentRevision: integerField(header, 'revision'),
    };
  }

  /** Asks the member at `url` to compare its keys at a revision with those of the others. */
  async askToCheck(url: string, revision: number): Promise<void> {
    const body = Buffer.from(JSON.stringify({ revision }));
    expectOk(await this.exchange(url, { method: 'POST', path: '/kvorum/check-state', body }));
  }

  /**
   * Sends any request to the member at `url` and returns the response, whatever its status. Used for requests
   * that are forwarded to the leader: `/leases`, `/leases/internal`, `/kvorum/leases`,
   * `/members/promote/<id>` and `/members/hashkv`.
   * @throws PeerRequestError if there is no response, PeerUrlError, or the system's error
   */
  async exchange(url: string, request: MemberRequest): Promise<Answer> {
    const { method, path, headers = {}, body, reuseConnection = false, isBulk = false } = request;
    const timeoutMs = request.timeoutMs ?? this.#timeoutMs;
    const length = body === undefined ? {} : { 'Content-Length': String(body.length) };
    return await this.#requests.exchange(
      {
        url: parsePeerUrl(url),
        method,
        path,
        headers: { ...headers, ...length },
        reuseConnection,
        isBulk,
      },
      {
        connectMs: timeoutMs,
        idleMs: timeoutMs,
        totalMs: request.lastsWhileMoving ? undefined : timeoutMs,
      },
      body,
      request.maxAnswerBytes,
    );
  }

  /** Resolves a host name. Rejects with the system's error. */
  addressOf(host: string): Promise<string> {
    return this.#network.addressOf(host);
  }

  /** Aborts all requests. */
  close(): void {
    this.#requests.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #get(url: string, path: string): Promise<Answer> {
    return expectOk(await this.exchange(url, { method: 'GET', path }));
  }
}

function expectOk(answer: Answer): Answer {
  if (answer.status === 200) return answer;
  const body = answer.body.toString('utf8').trimEnd();
  const cause = answer.status === 401 ? ": it refuses this member's certificate" : '';
  throw new PeerRequestError(
    `unexpected http status ${answer.status}${cause}`,
    answer.status,
    body,
  );
}

function asBoolean({ body }: Answer): boolean {
  const text = body.toString('utf8').trim();
  if (text !== 'true' && text !== 'false') throw new PeerRequestError('neither true nor false');
  return text === 'true';
}

/**
 * Parses the list of members in the responses of `/members` and `/members/promote/<id>`.
 * @throws PeerRequestError if it is invalid
 */
export function parseMembers(text: string): ListedMember[] {
  // Quote the ids, which are the only numbers, to keep all 64 bits. Quotes within JSON strings are escaped,
  // so nothing else can match.
  const parsed = parseJson(text.replace(/"id"\s*:\s*(\d+)/g, '"id":"$1"'));
  if (!Array.isArray(parsed)) throw new PeerRequestError('the response is not a list of members');
  return parsed.map((element: unknown) => {
    const fields = objectFields(element);
    const id = fields.get('id');
    const name = fields.get('name');
    if (typeof id !== 'string' || !/^\d{1,20}$/.test(id)) {
      throw new PeerRequestError('a member without an id');
    }
    return {
      id: BigInt(id),
      name: typeof name === 'string' ? name : '',
      peerUrls: stringList(fields.get('peerURLs')),
      clientUrls: stringList(fields.get('clientURLs')),
      isLearner: fields.get('isLearner') === true,
    };
  });
}
