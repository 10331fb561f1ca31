/**
 * Some defaults and limits shrink with the memory. Imported before anything of src/, this makes
 * them those of a large machine, so that the reference is the same wherever it is made.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';

os.totalmem = () => 2 ** 40;
process.constrainedMemory = () => 0;
fs.readFileSync = new Proxy(fs.readFileSync, {
  apply: (read, _, args) => (args[0] === '/proc/self/cgroup' ? '' : Reflect.apply(read, fs, args)),
});
syncBuiltinESMExports();
