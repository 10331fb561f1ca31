import { testSeeds } from '../lives.js';

testSeeds({ first: 1, count: 30, every: 1 });
