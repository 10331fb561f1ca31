import { errorText } from '../base/errors.js';
import { knob } from '../base/knob.js';
import { formatNodeId, type Message, MessageType, type NodeId } from '../raft/index.js';
import type { PeerContext } from './context.js';
import { introduction } from './headers.js';
import { encodeMessage } from './message-encoder.js';
import type { PeerStatus } from './peer-status.js';
import type { UrlPicker } from './peer-url.js';
import { checkPostAnswer, isRemovedResponse } from './post.js';
import type { RequestScope } from './request-scope.js';

/** Number of concurrent POST requests to one member. */
const CONCURRENT_POSTS = knob('pipeline.CONCURRENT_POSTS', 4, [2]);
/** 32 kbit/s. A slower request counts as lost: one connection can die while its member is heard on others. */
const SLOWEST_BYTES_PER_MS = 4;
/** Smaller appends are repeated: a copy costs little, and overtakes one whose connection hangs. */
const LARGE_APPEND_BYTES = knob('pipeline.LARGE_APPEND_BYTES', 16 * 1024, [100]);

export interface PipelineDependencies {
  readonly context: PeerContext;
  readonly status: PeerStatus;
  readonly picker: UrlPicker;
  readonly scope: RequestScope;
}

/**
 * Posts messages to one member, each in its own request. Every connection starts this way, because the
 * streams, which carry most messages, exist only after the other member has connected.
 */
export class Pipeline {
  readonly #peerId: NodeId;
  readonly #context: PeerContext;
  readonly #status: PeerStatus;
  readonly #picker: UrlPicker;
  readonly #scope: RequestScope;
  #waiting: Message[] = [];
  readonly #active = new Set<Message>();
  #activeCount = 0;

  constructor(peerId: NodeId, dependencies: PipelineDependencies) {
    this.#peerId = peerId;
    this.#context = dependencies.context;
    this.#status = dependencies.status;
    this.#picker = dependencies.picker;
    this.#scope = dependencies.scope;
  }

  /** Queues `message`; returns false if too many are waiting. */
  enqueue(message: Message): boolean {
    if (this.#scope.isClosed) return false;
    if (this.#isUnderWay(message)) return true;
    if (this.#activeCount < CONCURRENT_POSTS.value) {
      this.#activeCount++;
      void this.#work(message);
      return true;
    }
    if (this.#waiting.length >= this.#context.settings.pipelineQueueLength) return false;
    this.#waiting.push(message);
    return true;
  }

  /** A leader that probes repeats its append after each heartbeat. The copies would fill a slow link. */
  #isUnderWay({ type, term, index, entries }: Message): boolean {
    if (type !== MessageType.append || entries.length === 0) return false;
    return [...this.#active, ...this.#waiting].some(
      (other) =>
        other.type === type && other.term === term && other.index === index && isLarge(other),
    );
  }

  async #work(first: Message): Promise<void> {
    for (
      let message: Message | undefined = first;
      message !== undefined && !this.#scope.isClosed;
      message = this.#waiting.shift()
    ) {
      this.#active.add(message);
      await this.#post(message);
      this.#active.delete(message);
    }
    this.#activeCount--;
  }

  /** Never rejects. */
  async #post(message: Message): Promise<void> {
    const { settings, handlers, clock } = this.#context;
    const url = this.#picker.pick();
    try {
      const body = encodeMessage(message);
      const dueMs = clock.nowMs() + body.length / SLOWEST_BYTES_PER_MS;
      const mayBeMoving = (): boolean => !this.#status.isSilent && clock.nowMs() < dueMs;
      const mayTakeLong = isLarge(message);
      const answer = await this.#scope.exchange(
        {
          url,
          method: 'POST',
          path: '/raft',
          headers: {
            ...introduction(settings, handlers.label?.()),
            'Content-Type': 'application/protobuf',
            'Content-Length': String(body.length),
          },
          // On a reused connection, a request may be sent twice, and a proposal would then be applied twice.
          // A large message needs feedback, but if a reused connection is dead, the member never sees the
          // request, and sends none.
          reuseConnection: message.type !== MessageType.propose && !mayTakeLong,
        },
        {
          connectMs: settings.dialTimeoutMs,
          idleMs: settings.ioTimeoutMs,
          mayBeMoving,
          wantsFeedback: mayTakeLong,
        },
        body,
      );
      checkPostAnswer(answer);
      this.#status.counters.sentBytes += body.length;
      // The member may refuse the streams meanwhile, because it does not know this one yet.
      this.#status.heard();
    } catch (error) {
      if (this.#scope.isClosed) return;
      this.#picker.unreachable(url);
      this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    const { handlers, reports, limitedLog } = this.#context;
    const peerId = formatNodeId(this.#peerId);
    this.#status.counters.sentFailures++;
    this.#status.deactivate('write', 'pipeline', errorText(error));
    reports.unreachable(this.#peerId);
    limitedLog.warnAbout(peerId, 'failed to post a Raft message', {
      'remote-peer-id': peerId,
      error: errorText(error),
    });
    if (isRemovedResponse(error)) handlers.removedFromCluster(this.#peerId);
  }
}

const isLarge = ({ entries }: Message): boolean =>
  entries.reduce((sum, { data }) => sum + data.length, 0) >= LARGE_APPEND_BYTES.value;
