import { SEEDS_PER_PROCESS, testSeeds } from '../lives.js';

testSeeds({ first: 1001, count: SEEDS_PER_PROCESS, every: 2 });
