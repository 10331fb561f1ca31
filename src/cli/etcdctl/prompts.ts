import { isatty, ReadStream } from 'node:tty';
import type { Terminal } from '../framework/terminal.js';

/** What asking the user needs of a session. */
export interface Asker {
  readonly terminal: Terminal;
  readonly promptsLikeEtcd: boolean;
}

/**
 * Shows a question on standard error, since standard output is for data. `etcdctl` uses standard
 * output instead, because scripts expect etcd's bytes there. Even it uses standard error if the
 * operator must answer and would not see the question.
 */
export function showPrompt({ terminal, promptsLikeEtcd }: Asker, text: string): void {
  const isUnseen = terminal.stdin instanceof ReadStream && !isatty(1);
  if (promptsLikeEtcd && !isUnseen) terminal.write(text);
  else terminal.writeError(text);
}
