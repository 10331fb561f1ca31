/**
 * How a member starts. docs/internals-start.md explains it, and docs/glossary.md defines the terms.
 * These rules hold for every kind of start:
 *
 * 1. **A silent member may be alive.** While any member named by the flags, the backup or the
 *    witness does not answer, this one neither bootstraps nor restores by itself. It waits, and
 *    logs for whom, and which command ends the wait.
 * 2. **An empty or older store never replaces data** that the member can see: in its backup, or in a
 *    restore that was made for it. A backup that cannot be read may have such data.
 * 3. **The last good copy stays** until its replacement is durable. Any step can be killed, or lose
 *    its disk, and be repeated.
 * 4. **A flag that discards data acts once.** It never acts when the member reopens its data within
 *    one process.
 * 5. **A member repairs itself if it can reach a good copy.** A check that could not be made counts
 *    as failed.
 * 6. **Every refusal names a command** that works as printed (`advice.ts`).
 * 7. **A member on another timeline is never counted, followed or voted for** (`identity.ts`).
 *    It is ignored and reported; `stop-reasons.ts` lists when a member stops instead.
 * 8. **A member stores what it has learned before it exits**: that its cluster exists
 *    (`known-cluster.ts`), that it was removed, that its data is outdated, that a force was
 *    refused. A supervisor may start it again when nobody answers.
 * 9. **A cluster is recognized by its members' addresses**, in incoming requests and in the backup,
 *    because edited flags may give another cluster id. Only a new `--initial-cluster-token` asks
 *    for a new cluster.
 * 10. **A leftover or unneeded setting never blocks a restore.** A file that exists but cannot be
 *     understood is never treated as absent.
 *
 * The exception to rule 1 is etcd's: if nothing shows an earlier cluster, a majority of the initial
 * members may bootstrap (`bootstrap-gate.ts`).
 *
 * `open-member.ts` runs the steps: `inspect.ts` (the data directory), `survey.ts` and
 * `cluster-search.ts` (peers, backup and witness), `plan.ts`, and `prepare.ts`.
 * `guarded-server.ts` then starts the member, and `restarts.ts` repeats all of it after damage.
 */

export { findUnusedRestores } from '../recovery/directory/neighbours.js';
export { FullDisk } from './full-disk.js';
export { GuardedServer } from './guarded-server.js';
export { Restarts } from './restarts.js';
