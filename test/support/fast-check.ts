/** fast-check with the seed of the run. A failure prints it; KVORUM_TEST_SEED repeats it. */
import * as fc from 'fast-check';
import { seed } from './seed.js';

// By default, a list has at most ten elements, whatever its `maxLength`.
fc.configureGlobal({ seed, defaultSizeToMaxWhenMaxSpecified: true });

export default fc;
