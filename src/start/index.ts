/**
 * How a member starts. These rules hold for every way:
 *
 * 1. **Silence is not absence.** Nothing founds or restores by itself while a member that any source
 *    names may be alive. It waits, and says for whom and which command overrides it.
 * 2. **Empty never wins over data**: not in a founding, a backup, its expiry, or a standby.
 * 3. **The last good copy stays** until its successor is durable. Any step can be killed, or lose
 *    its disk, and be repeated.
 * 4. **An order to destroy acts once**, and never within a process.
 * 5. **What has a good copy within reach repairs itself.** A check that could not be made has not
 *    passed.
 * 6. **No dead end.** Each refusal names a command that works as printed (`advice.ts`).
 * 7. **A member of another history is never counted, followed or voted for** (`identity.ts`).
 * 8. **What a member has learned is stored before it exits**: that its cluster exists
 *    (`known-cluster.ts`), that it was removed, that its data is outdated. A supervisor starts it again
 *    at a moment when nobody answers.
 * 9. **A cluster is known by its members' addresses**, in calls and in the backup. Flags may give
 *    another id. Only a new token says that a new cluster is wanted.
 * 10. **A setting that is left over or not needed never blocks a restore.** Something that exists but
 *    is not understood is never "nothing".
 *
 * As in etcd, a cluster of which nothing is known may be founded by a majority (`founders.ts`).
 *
 * Read on in the order of the steps: `inspect.ts` (the directory), `survey.ts` and
 * `cluster-search.ts` (peers, backup and witness), `plan.ts`, `prepare.ts`, `open.ts`.
 * `restarts.ts` repeats them after damage.
 * `directory/` makes a member of a store, also for `etcdutl`; `base/layout.ts` names the paths.
 */

export { GuardedServer } from './guarded-server.js';
export { openMemberData } from './open-member.js';
export { Restarts } from './restarts.js';
