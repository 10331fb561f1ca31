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
    // The error does not say what is full, and each cause has another remedy.
    '`kvorum status --cluster` shows if the store, the memory or a disk is full, and what to do. ' +
      'Otherwise this request is too large for the space that is left, or a prefix or role has reached its quota: see `kvorum quota list`.',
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
    'This change needs more members that have been running for five seconds. ' +
      'Check `kvorum status --cluster`, and try again.',
  ],
];

/** What a user can do about a failed command; undefined if unknown. */
export function hintFor(message: string): string | undefined {
  return HINTS.find(([answer]) => message.includes(answer))?.[1];
}
