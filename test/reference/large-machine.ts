/**
 * Some defaults and limits shrink with the memory. Imported before anything of src/, this makes
 * them those of a large machine, so that the reference is the same wherever it is made.
 */
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';

os.totalmem = () => 2 ** 40;
process.constrainedMemory = () => 0;
syncBuiltinESMExports();
