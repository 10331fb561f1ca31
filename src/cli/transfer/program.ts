import { kvorumProgram } from '../etcdctl/registry.js';
import { entryOf } from '../framework/command.js';
import { exportKeys, importKeys, undo } from './commands.js';

/** `kvorum` with the commands that read backups, which need the server's code. */
export const KVORUM_WITH_TRANSFER = kvorumProgram({
  undo: entryOf({ ...undo, isAddition: true }),
  export: entryOf({ ...exportKeys, isAddition: true }),
  import: entryOf({ ...importKeys, isAddition: true }),
});
