/**
 * The next step after an error of the server. The errors themselves have etcd's texts, because programs parse
 * them.
 */
const HINTS: readonly (readonly [answer: string, hint: string])[] = [
  [
    'can only promote a learner member which is in sync with leader',
    'The learner is still receiving data from the leader; try again later. ' +
      '`endpoint status --cluster` shows its progress.',
  ],
  [
    'mvcc: database space exceeded',
    'Delete keys that are not needed, then run: compaction, defrag --cluster, alarm disarm. ' +
      '`endpoint status` shows if memory has run out.',
  ],
  [
    'user name is empty',
    'This cluster requires authentication: use --user name:password, or --cert and --key.',
  ],
  [
    'empty password',
    'A user who logs in with a certificate is added with `user add <name> --no-password`.',
  ],
  [
    'unhealthy cluster',
    'Members can only be changed while the others are running: check `endpoint health --cluster`.',
  ],
];

/** What a user can do about a failed command; undefined if unknown. */
export function hintFor(message: string): string | undefined {
  return HINTS.find(([answer]) => message.includes(answer))?.[1];
}
