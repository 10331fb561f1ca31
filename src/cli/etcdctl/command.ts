/** The framework's types for etcdctl, whose commands run in a {@link Session}. */
import type * as framework from '../framework/command.js';
import type { Session } from './session.js';

export type { Invocation } from '../framework/command.js';
export type Command = framework.Command<Session>;
export type CommandGroup = framework.CommandGroup<Session>;
export type CommandEntry = framework.CommandEntry<Session>;
export type Program = framework.Program<Session>;
