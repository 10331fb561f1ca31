import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { errorText } from '../base/errors.js';
import { type Cluster, encodeMember, type Member } from '../membership/index.js';
import {
  ASK_BACK,
  type Call,
  callOf,
  decodePieceRequest,
  decodeReplacementRequest,
  decodeResizeRequest,
  decodeStateRequest,
  encodeFacts,
  encodeStanding,
  encodeStateOffer,
  LINK_PATH,
  linkTestAnswer,
  type MemberFacts,
  PeerRequestError,
  questionOf,
  type ReplacementRequest,
  type ResizeRequest,
  type SpaceReport,
  STATE_PATH,
  STATE_PIECE_PATH,
  type Standing,
  type StandingQuestion,
} from '../peer/index.js';
import type { PeerAnswer } from '../server/leases/index.js';
import {
  promotionRefusal,
  ReplacementRefusedError,
  ReplacementsDisabledError,
} from '../server/membership/index.js';
import type { StateDonor } from '../server/snapshots/state-donor.js';
import { refuseOtherMethods, sendText, versionText } from './answers.js';
import { withBody } from './peer-body.js';
import { hashAnswer, type OwnHash, parseHashRequest } from './peer-hashkv.js';
import { type PeerRoute, peerRouteOf } from './peer-routes.js';

/** Information that every member can provide. */
export interface PeerSource {
  readonly clusterId: bigint;
  readonly cluster: Pick<Cluster, 'members' | 'version' | 'storageVersion'>;
  /** The release that this member claims to run. The leader does not raise the cluster version above it. */
  readonly versionForPeers: string;
}

/** Requests of other members, other than for the list of members and versions. */
export interface PeerServices {
  /** Handles a request of the Raft transport; returns false if it is not one. */
  raft(request: IncomingMessage, response: ServerResponse): boolean;
  /** Promotes a learner to a voting member; only the leader can do it. */
  promote(id: bigint, token: string | undefined): Promise<readonly Member[]>;
  facts(): MemberFacts;
  freeSpace(asksBack: boolean): SpaceReport;
  /**
   * Called when another member tests its link to this one. Returns whether this member could store entries.
   */
  linkTested(): boolean;
  standing(question: StandingQuestion): Promise<Standing>;
  /** Gives a member without data a new identity. */
  replace(request: ReplacementRequest): Promise<readonly Member[]>;
  resize(request: ResizeRequest): Promise<void>;
  /** Sends the whole state. */
  readonly donor: Pick<StateDonor, 'offer' | 'piece'>;
  /** Begins to compare this member's keys with those of the others. */
  checkState(): void;
  /** The hash at a revision; 0 means the current one. */
  hashKv(revision: number): Promise<OwnHash>;
  /** Whether a downgrade of the cluster is in progress; a linearizable read. */
  isDowngradeEnabled(): Promise<boolean>;
  readonly leases: {
    keepAlive(body: Uint8Array): Promise<PeerAnswer>;
    keepAllAlive(body: Uint8Array): Promise<PeerAnswer>;
    timeToLive(body: Uint8Array): Promise<PeerAnswer>;
  };
}

type Answer = (request: IncomingMessage, response: ServerResponse, path: string) => void;

const PROMOTE_PREFIX = '/members/promote/';
const STANDING_PATH = '/kvorum/standing';
/** More than a cluster has members. Anybody can claim to be one. */
const MAX_CALLERS = 16;
const CLUSTER_ID_HEADER = 'X-Etcd-Cluster-ID';
const MAX_ID = 0xffff_ffff_ffff_ffffn;

/** Handles requests of other members. `PEER_ROUTES` says who may make each. */
export function createPeerHandler(server: PeerSource, services: PeerServices): RequestListener {
  const clusterId = server.clusterId.toString(16);
  const { leases } = services;
  const raft: Answer = (request, response) => {
    if (!services.raft(request, response)) answerNotFound(request, response);
  };
  const answers: Record<PeerRoute, Answer> = {
    '/raft': raft,
    '/raft/probing': raft,
    '/raft/snapshot': raft,
    '/raft/snapshot/files': raft,
    '/raft/stream/': raft,
    '/version': (request, response) => answerVersion(server, request, response),
    '/members': (request, response) => answerMembers(server, clusterId, request, response),
    '/members/hashkv': hashAnswerer(services, clusterId),
    '/downgrade/enabled': downgradeAnswerer(services, clusterId),
    '/kvorum/member': kvorumAnswerer(() => encodeFacts(services.facts())),
    '/kvorum/has-had-leader': kvorumAnswerer(() => String(services.facts().hasHadLeader)),
    '/kvorum/room': kvorumAnswerer(({ url = '' }) =>
      JSON.stringify(services.freeSpace(url.endsWith(ASK_BACK))),
    ),
    [LINK_PATH]: postAnswerer(async (body) => linkTestAnswer(body, services.linkTested())),
    [STANDING_PATH]: standingAnswerer(services),
    '/kvorum/replace-member': replaceAnswerer(services),
    '/kvorum/resize': postAnswerer((body) =>
      services.resize(decodeResizeRequest(body)).then(() => Buffer.alloc(0)),
    ),
    [STATE_PATH]: postAnswerer((body) =>
      services.donor.offer(decodeStateRequest(body)).then(encodeStateOffer),
    ),
    [STATE_PIECE_PATH]: postAnswerer((body) => services.donor.piece(decodePieceRequest(body))),
    '/kvorum/check-state': postAnswerer((body) => checkState(services, body)),
    '/leases': leaseAnswerer((body) => leases.keepAlive(body)),
    '/leases/internal': leaseAnswerer((body) => leases.timeToLive(body)),
    '/kvorum/leases': leaseAnswerer(
      (body) => leases.keepAllAlive(body),
      'application/octet-stream',
    ),
    [PROMOTE_PREFIX]: promoteAnswerer(services, clusterId),
  };
  return (request, response) => {
    const path = (request.url ?? '/').replace(/[?#].*$/, '');
    const route = peerRouteOf(path);
    if (route === undefined) answerNotFound(request, response);
    else answers[route](request, response, path);
  };
}

function answerNotFound(request: IncomingMessage, response: ServerResponse): void {
  request.resume();
  sendText(response, 404, '404 page not found\n');
}

/** Answers other members while this one has no data and decides how to begin. */
export class BlankPeerHandler {
  readonly #serve: (handler: RequestListener) => void;
  readonly #calls = new Map<bigint, Call>();
  #standing: Standing | undefined;
  #isListening = false;

  /** `serve` is called at the first report. A member with data reports only at a new address. */
  constructor(serve: (handler: RequestListener) => void) {
    this.#serve = serve;
  }

  /** The last request of each member that has contacted this one since the first report. */
  get calls(): readonly Call[] {
    return [...this.#calls.values()];
  }

  report(standing: Standing): void {
    this.#standing = standing;
    this.listen();
  }

  /** Notes who calls. Until the first report, this member counts as silent to them. */
  listen(): void {
    if (this.#isListening) return;
    this.#isListening = true;
    this.#serve((request, response) => {
      // The next request may be for the member itself.
      response.setHeader('Connection', 'close');
      this.#note(callOf(request.headers));
      const standing = this.#standing;
      if (request.url === STANDING_PATH && standing !== undefined) {
        kvorumAnswerer(() => encodeStanding(standing))(request, response, STANDING_PATH);
        return;
      }
      request.resume();
      sendText(response, 503, 'this member has no data yet\n');
    });
  }

  #note(call: Call | undefined): void {
    if (call === undefined || call.peerUrls.length === 0) return;
    this.#calls.set(call.from, call);
    const [oldest = 0n] = this.#calls.keys();
    if (this.#calls.size > MAX_CALLERS) this.#calls.delete(oldest);
  }
}

function standingAnswerer(services: PeerServices): Answer {
  return (request, response) => {
    request.resume();
    if (refuseOtherMethods(request, response)) return;
    services.standing(questionOf(request.headers)).then(
      (standing) => sendText(response, 200, encodeStanding(standing)),
      (error: unknown) => sendText(response, 500, `${errorText(error)}\n`),
    );
  };
}

function replaceAnswerer(services: PeerServices): Answer {
  return (request, response) => {
    if (request.method !== 'POST') request.resume();
    if (refuseOtherMethods(request, response, 'POST')) return;
    withBody(request, response, (body) => {
      const replacement = decodeReplacementRequest(body);
      if (replacement === undefined) {
        sendText(response, 400, 'error unmarshalling request\n');
        return;
      }
      services.replace(replacement).then(
        (members) => sendJson(response, membersText(members)),
        (error: unknown) => sendText(response, replacementStatus(error), `${errorText(error)}\n`),
      );
    });
  };
}

/** Answers a POST with bytes. A PeerRequestError carries the status of a refusal. */
function postAnswerer(answer: (body: Buffer) => Promise<Buffer>): Answer {
  return (request, response) => {
    if (request.method !== 'POST') request.resume();
    if (refuseOtherMethods(request, response, 'POST')) return;
    withBody(request, response, async (body) => {
      try {
        sendBody(response, 200, 'application/octet-stream', await answer(body));
      } catch (error) {
        const status = error instanceof PeerRequestError ? error.status : undefined;
        sendText(response, status ?? replacementStatus(error), `${errorText(error)}\n`);
      }
    });
  };
}

async function checkState(services: PeerServices, body: Buffer): Promise<Buffer> {
  const revision = parseHashRequest(body) ?? 0;
  if (revision <= 0) throw new PeerRequestError('invalid revision', 400);
  services.checkState();
  return Buffer.alloc(0);
}

function replacementStatus(error: unknown): number {
  if (error instanceof ReplacementsDisabledError) return 403;
  return error instanceof ReplacementRefusedError ? 412 : 500;
}

/** Answers what only members of kvorum ask. */
function kvorumAnswerer(answer: (request: IncomingMessage) => string): Answer {
  return (request, response) => {
    request.resume();
    if (!refuseOtherMethods(request, response)) sendText(response, 200, answer(request));
  };
}

function answerVersion(
  server: PeerSource,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  request.resume();
  if (refuseOtherMethods(request, response)) return;
  sendJson(response, versionText(server.cluster, server.versionForPeers));
}

function answerMembers(
  server: PeerSource,
  clusterId: string,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  request.resume();
  if (refuseOtherMethods(request, response)) return;
  response.setHeader(CLUSTER_ID_HEADER, clusterId);
  sendJson(response, membersText(server.cluster.members()));
}

function promoteAnswerer(services: PeerServices, clusterId: string): Answer {
  return (request, response, path) => {
    request.resume();
    if (refuseOtherMethods(request, response, 'POST')) return;
    response.setHeader(CLUSTER_ID_HEADER, clusterId);
    const text = decoded(path.slice(PROMOTE_PREFIX.length));
    const id = parseDecimalId(text);
    if (id === undefined) {
      sendText(response, 404, `member ${text} not found in cluster\n`);
      return;
    }
    services.promote(id, request.headers.authorization).then(
      (members) => sendJson(response, membersText(members)),
      (error: unknown) => {
        const refusal = promotionRefusal(error);
        if (refusal === undefined) {
          sendJson(response, JSON.stringify({ message: 'Internal Server Error' }), 500);
        } else sendText(response, refusal.status, `${refusal.text}\n`);
      },
    );
  };
}

function hashAnswerer(services: PeerServices, clusterId: string): Answer {
  return (request, response) => {
    if (request.method !== 'GET') request.resume();
    if (refuseOtherMethods(request, response)) return;
    const wanted = request.headers['x-etcd-cluster-id'];
    if (wanted !== undefined && wanted !== '' && wanted !== clusterId) {
      request.resume();
      sendText(response, 412, 'cluster ID mismatch\n');
      return;
    }
    withBody(request, response, (body) => {
      const revision = parseHashRequest(body);
      if (revision === undefined) {
        sendText(response, 400, 'error unmarshalling request\n');
        return;
      }
      services.hashKv(revision).then(
        (own) => {
          response.setHeader(CLUSTER_ID_HEADER, clusterId);
          sendJson(response, hashAnswer(own));
        },
        (error: unknown) => sendText(response, 400, `${errorText(error)}\n`),
      );
    });
  };
}

function downgradeAnswerer(services: PeerServices, clusterId: string): Answer {
  return (request, response) => {
    request.resume();
    if (refuseOtherMethods(request, response)) return;
    response.setHeader(CLUSTER_ID_HEADER, clusterId);
    services.isDowngradeEnabled().then(
      (isEnabled) => {
        sendBody(response, 200, 'text/plain', String(isEnabled));
      },
      (error: unknown) => {
        sendText(response, 500, `failed linearized read: ${errorText(error)}\n`);
      },
    );
  };
}

function leaseAnswerer(
  answer: (body: Uint8Array) => Promise<PeerAnswer>,
  contentType = 'application/protobuf',
): Answer {
  return (request, response) => {
    if (request.method !== 'POST') {
      request.resume();
      // Unlike similar responses, this one has no `Allow` header.
      sendText(response, 405, 'Method Not Allowed\n');
      return;
    }
    withBody(request, response, (body) => {
      answer(body).then(
        (answered) => {
          if ('text' in answered) {
            sendText(response, answered.status, `${answered.text}\n`);
            return;
          }
          sendBody(response, 200, contentType, answered.body);
        },
        (error: unknown) => sendText(response, 500, `${errorText(error)}\n`),
      );
    });
  };
}

function sendJson(response: ServerResponse, text: string, status = 200): void {
  sendBody(response, status, 'application/json', text);
}

function sendBody(
  response: ServerResponse,
  status: number,
  contentType: string,
  body: string | Buffer,
): void {
  response.writeHead(status, {
    'Content-Type': contentType,
    'Content-Length': Buffer.byteLength(body),
  });
  response.end(body);
}

const membersText = (members: readonly Member[]): string =>
  `[${members.map(encodeMember).join(',')}]\n`;

function parseDecimalId(text: string): bigint | undefined {
  if (!/^\d{1,40}$/.test(text)) return undefined;
  const id = BigInt(text);
  return id <= MAX_ID ? id : undefined;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
