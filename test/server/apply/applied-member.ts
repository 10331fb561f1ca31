import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { systemRandom } from '../../../src/base/random.js';
import type { WatchSink } from '../../../src/mvcc/index.js';
import { HttpPeerNetwork, NodePeerConnector } from '../../../src/peer/index.js';
import { decodeInternalRequest } from '../../../src/proto/internal-request.js';
import { EMPTY_CONF_STATE, type Entry } from '../../../src/raft/index.js';
import { ApplyLoop } from '../../../src/server/apply/apply-loop.js';
import type { ApplyResult } from '../../../src/server/kv/results.js';
import { ConfChangeApplier } from '../../../src/server/membership/index.js';
import { MemberMetrics } from '../../../src/server/metrics.js';
import { saveConfState } from '../../../src/server/raft-node.js';
import { hashBuckets } from '../../../src/server/services/corruption/backend-hash.js';
import { type MemberState, openBackend, restoreState } from '../../../src/server/state/state.js';
import { LoneNode } from '../../raft/support/lone-node.js';
import { memberOptions } from '../snapshots/support.js';

/** The upper half of the ids of requests that somebody here waits for. */
export const OWN_PREFIX = 7;

/** All that can be compared between two members that have applied the same entries. */
export interface Digest {
  readonly index: number;
  readonly revision: number;
  readonly hashKv: number;
  readonly buckets: number;
}

export interface AppliedMemberOptions {
  /** Bytes of records in memory; with very few, reads go to the disk. */
  readonly cacheBytes?: number;
}

/** The state of a member and what applies entries to it; the test plays Raft. */
export class AppliedMember {
  readonly state: MemberState;
  readonly loop: ApplyLoop;
  /** What clients were told, as `kind` or the text of the error. */
  readonly answers: string[] = [];
  readonly results: (ApplyResult | undefined)[] = [];
  eventCount = 0;

  private constructor(state: MemberState) {
    const node = new LoneNode({ voters: [1n] });
    const { backend, cluster } = state;
    this.state = state;
    this.loop = new ApplyLoop(
      { idPrefix: OWN_PREFIX, warningApplyDurationMs: 60_000 },
      {
        state,
        proposals: {
          pendingOf: (id, entry) => {
            const { kind } = decodeInternalRequest(entry);
            return {
              id,
              kind,
              entry,
              startMs: 0,
              term: 0,
              call: undefined,
              callback: () => {},
            };
          },
          applied: (_pending, error, result) => {
            this.answers.push(error === null ? (result?.kind ?? '') : error.message);
            this.results.push(result);
          },
        },
        confChanges: new ConfChangeApplier(
          { localId: 1n },
          {
            node: node.raw,
            cluster,
            logger: silentLogger,
            connections: { addPeer() {}, updatePeer() {}, removePeer() {} },
            saveConfState: (confState) => saveConfState(backend, confState),
          },
          { ...EMPTY_CONF_STATE, voters: [1n] },
        ),
        clock: systemClock,
        logger: silentLogger,
        metrics: new MemberMetrics(),
        observer: {
          entryApplied() {},
          confChangeDecided() {},
          leaderReady() {},
          spaceExceeded() {},
        },
      },
    );
  }

  static async open(dataDir: string, options: AppliedMemberOptions = {}): Promise<AppliedMember> {
    const { cacheBytes = 64 << 20 } = options;
    const serverOptions = { ...memberOptions(dataDir), backendCacheBytes: cacheBytes };
    const dependencies = {
      clock: systemClock,
      logger: silentLogger,
      random: systemRandom,
      network: new HttpPeerNetwork(new NodePeerConnector()),
      failed() {},
      onBatchWritten() {},
      onDefragmented() {},
      onExported() {},
    };
    const backend = await openBackend(serverOptions, dependencies);
    return new AppliedMember(await restoreState(serverOptions, dependencies, backend, 1n));
  }

  /** Watches all keys, with the values before. */
  watchAll(): void {
    const sink: WatchSink = {
      events: (_id, _revision, events) => {
        this.eventCount += events.length;
        return true;
      },
      progress() {},
      compacted() {},
      failed() {},
    };
    this.state.store.openWatchStream(sink).create({
      id: 0n,
      start: '\0',
      end: '\0',
      startRevision: 0,
      noPut: false,
      noDelete: false,
      prevKv: true,
      progressNotify: false,
      fragment: false,
    });
  }

  /** Applies an entry, over several turns if it takes them. */
  async apply(entry: Entry): Promise<void> {
    await this.loop.apply(entry);
  }

  async digest(): Promise<Digest> {
    const { store, backend } = this.state;
    await store.whenCompactionsDone();
    return {
      index: backend.consistentIndex,
      revision: store.revision,
      hashKv: (await store.hashByRevision(0)).hash,
      buckets: await hashBuckets(backend),
    };
  }

  /** Ends as the process of a member does, which may have failed. */
  async close(): Promise<void> {
    this.loop.stop();
    await this.state.store.close();
    await this.state.backend.close();
  }
}
