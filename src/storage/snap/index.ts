/**
 * Raft snapshots on disk: `.snap` files, and the list of members that they contain for older releases
 * (`snapshotsWithoutMembers` in `server/state/releases.ts`).
 *
 * ```ts
 * const snapshotter = new Snapshotter({ directory }, { disk: nodeDisk, logger });
 * await snapshotter.prepare();
 * await snapshotter.save({ index, term, confState, data: encodeV2Store({ members, removedIds }) });
 * const newest = await snapshotter.loadNewest(await validSnapshotEntries(disk, walDirectory));
 * ```
 */
export { Snapshotter } from './snapshotter.js';
export { decodeV2Members, decodeV2Nodes, type V2Node } from './v2members.js';
export type { V2Membership } from './v2store.js';
export { encodeV2Store } from './v2store.js';
