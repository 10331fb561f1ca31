import type { Scope } from '../../base/scope.js';
import type { Member } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';

/** A result is valid for this many test intervals, so that a working link stays proven while its next test runs. */
const VALID_INTERVALS = 2.5;

interface Test {
  isRunning: boolean;
  endedMs: number;
  /** Undefined if it has failed. */
  answer: { readonly canStore: boolean } | undefined;
}

/**
 * Tests whether large messages pass to other members and back. Raft's traffic does not show that for a link between
 * followers.
 */
export class LinkTests {
  readonly #intervalMs: number;
  readonly #scope: Scope;
  readonly #queries: Pick<ClusterQueries, 'testLink'>;
  readonly #tests = new Map<bigint, Test>();

  constructor(
    intervalMs: number,
    dependencies: { readonly scope: Scope; readonly queries: Pick<ClusterQueries, 'testLink'> },
  ) {
    this.#intervalMs = intervalMs;
    this.#scope = dependencies.scope;
    this.#queries = dependencies.queries;
  }

  /** Starts the tests of `members` that are due, and forgets the results of all other members. */
  run(members: readonly Member[]): void {
    for (const [id, { isRunning }] of this.#tests)
      if (!isRunning && !members.some((member) => member.id === id)) this.#tests.delete(id);
    for (const { id, peerUrls } of members) {
      const test = this.#tests.get(id) ?? {
        isRunning: false,
        endedMs: -Infinity,
        answer: undefined,
      };
      this.#tests.set(id, test);
      if (!test.isRunning && this.#ageOf(test) >= 1) void this.#test(test, peerUrls);
    }
  }

  async #test(test: Test, peerUrls: readonly string[]): Promise<void> {
    test.isRunning = true;
    test.answer = await this.#queries.testLink(peerUrls).catch(() => undefined);
    test.endedMs = this.#scope.nowMs();
    test.isRunning = false;
  }

  hasFailed(id: bigint): boolean {
    const test = this.#tests.get(id);
    return test !== undefined && test.endedMs > -Infinity && test.answer === undefined;
  }

  get results(): { reached: bigint[]; storing: bigint[] } {
    const passed = [...this.#tests].filter(
      ([, test]) => test.answer !== undefined && this.#ageOf(test) < VALID_INTERVALS,
    );
    return {
      reached: passed.map(([id]) => id),
      storing: passed.flatMap(([id, { answer }]) => (answer?.canStore ? id : [])),
    };
  }

  #ageOf({ endedMs }: Test): number {
    return (this.#scope.nowMs() - endedMs) / this.#intervalMs;
  }
}
