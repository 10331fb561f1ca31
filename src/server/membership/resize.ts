/** The client side of `ClusterSize`: prepares a cluster for another `--cluster-size`. */
import { type Clock, sleep } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { MAX_CLUSTER_SIZE, numberedMembers } from '../../base/numbered-members.js';
import { type ClusterQueries, PeerRequestError } from '../../peer/index.js';
import type { InitialMember } from '../options.js';
import { clusterIdOf } from '../state/initial-cluster.js';
import { membersBeyond } from './cluster-size.js';

/** Outlasts a DNS cache of 30 s, and the time until a connection counts as steady. */
const PATIENCE_MS = 45_000;
const RETRY_MS = 1000;

export interface ResizeOptions {
  readonly firstMembers: readonly InitialMember[];
  readonly originalMembers?: readonly InitialMember[] | undefined;
  /** The members at the present size. */
  readonly initialMembers: readonly InitialMember[];
  readonly initialClusterToken: string;
  readonly size: number;
}

interface Dependencies {
  readonly clock: Clock;
  readonly queries: Pick<ClusterQueries, 'members' | 'resize'>;
}

export class ResizeError extends Error {
  override readonly name = 'ResizeError';
}

/**
 * Resolves when the members beyond the size have left, and those within it may join. With the
 * present size it reverts an interrupted change. A revert must not block the repair of a cluster
 * that is down, so it returns its failures instead of throwing.
 * @throws ResizeError
 */
export async function resizeCluster(
  options: ResizeOptions,
  dependencies: Dependencies,
): Promise<string[]> {
  const { clock } = dependencies;
  const { size, initialMembers: present } = options;
  const endMs = clock.nowMs() + PATIENCE_MS;
  for (;;) {
    const problems = await attempt(options, dependencies);
    if (problems.length === 0 || size === present.length) return problems;
    if (clock.nowMs() >= endMs) {
      await sendSize(present, { ...options, size: present.length }, dependencies);
      const refusal = `the size stays ${present.length}, since ${size} is not safe now`;
      throw new ResizeError(`${refusal}: ${problems.join('; ')}`);
    }
    await sleep(clock, RETRY_MS);
  }
}

/** Returns the reasons for a failure; an empty list on success. */
async function attempt(options: ResizeOptions, dependencies: Dependencies): Promise<string[]> {
  const { size, initialMembers: present, firstMembers } = options;
  const { queries } = dependencies;
  const problems: string[] = [];
  const answering: InitialMember[] = [];
  let removes = size < present.length;
  // New members are not asked: a DNS cache would remember that their names do not exist.
  const asked = present.slice(0, size).map(async (member) => {
    const listed = await Promise.any(member.peerUrls.map((url) => queries.members(url))).catch(
      (all: AggregateError) => void problems.push(problemOf(member, all.errors[0])),
    );
    if (listed === undefined) return;
    checkInitialMembers(listed.clusterId, options);
    removes ||= membersBeyond(listed.members, firstMembers, size).length > 0;
    answering.push(member);
  });
  await Promise.all(asked);
  if (size >= present.length) {
    // It is enough if one member stores the size. This needs no quorum, because the returning
    // members may be needed for one.
    const failed = await sendSize(answering, options, dependencies);
    if (failed.length === answering.length) return [...problems, ...failed];
  }
  if (!removes) return [];
  for (const member of answering) {
    try {
      await queries.resize(member.peerUrls, { clusterId: clusterIdOf(options), size, removes });
      return [];
    } catch (error) {
      problems.push(problemOf(member, error));
    }
  }
  return problems;
}

/** Returns a problem for each member that has not stored the size. */
async function sendSize(
  members: readonly InitialMember[],
  options: ResizeOptions,
  { queries }: Dependencies,
): Promise<string[]> {
  const request = { clusterId: clusterIdOf(options), size: options.size, removes: false };
  const told = members.map((member) =>
    queries.resize(member.peerUrls, request).catch((error: unknown) => problemOf(member, error)),
  );
  return (await Promise.all(told)).filter((problem) => typeof problem === 'string');
}

/** It is an easy mistake to change `--initial-cluster` with the size. */
function checkInitialMembers(clusterId: bigint, options: ResizeOptions): void {
  for (let count = 1; count <= MAX_CLUSTER_SIZE; count++) {
    const firstMembers = numberedMembers(options.originalMembers ?? options.firstMembers, count);
    if (count === options.firstMembers.length) continue;
    if (clusterIdOf({ ...options, originalMembers: firstMembers }) !== clusterId) continue;
    throw new ResizeError(
      `--initial-cluster must keep the ${count} with which this cluster began: in the Helm chart, ` +
        `set initialMembers=${count}`,
    );
  }
}

function problemOf({ name }: InitialMember, error: unknown): string {
  return `${name}: ${(error instanceof PeerRequestError && error.body) || errorText(error)}`;
}
