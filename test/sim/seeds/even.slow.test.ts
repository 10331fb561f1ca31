import { SEEDS_PER_PROCESS, testSeeds } from '../lives.js';

testSeeds({ first: 1000, count: SEEDS_PER_PROCESS, every: 2 });
