/** fast-check with the seed of the run. A failure prints it; KVORUM_TEST_SEED repeats it. */
import * as fc from 'fast-check';
import { seed } from './seed.js';

fc.configureGlobal({ seed });

export default fc;
